// The list of reviews. An agent has those of their own work.

import { useState } from "preact/hooks";
import { call, pages } from "../../lib/api.js";
import { button, dateInput, dialogForm, field, filter, openDialog, optionsOf, select } from "../../lib/controls.js";
import { scoreView } from "../../lib/filled.js";
import { command, count, dateAndTime, midnight, NONE } from "../../lib/format.js";
import { agentName, queueName } from "../../lib/names.js";
import { nameFilter } from "../../lib/pickers.js";
import { useCall, useReading } from "../../lib/reading.js";
import { address, asked, here, tenant } from "../../lib/route.js";
import { may, ownAgent, personOf } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { narrowing } from "../../lib/teams.js";
import { card, empty, html, loaded, notice, page } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { ReviewPage } from "./review.js";
import {
  causeText,
  newScorecard,
  scorecardFilter,
  scorecardOptions,
  scorecardTitle,
  stateBadge,
  toDesk,
  useScorecards,
} from "./shared.js";

/** @import { Form, Review } from "../../../api" */
/** @import { Request } from "../../lib/api.js" */
/** @import { Column } from "../../lib/table.js" */

const REVIEWS_READ = 500;
const WEEK_MS = 7 * 86_400_000;
const FILTERS = ["agent", "form", "state", "cause", "from", "to"];

/**
 * @param {Request<"Reviews.List">} request
 * @param {AbortSignal} signal
 */
export async function readReviews(request, signal) {
  const found = { reviews: /** @type {Review[]} */ ([]), isIncomplete: false };
  const take = (/** @type {{ reviews: Review[], incomplete: boolean }} */ { reviews, incomplete }) => {
    found.reviews.push(...reviews);
    found.isIncomplete ||= incomplete;
    return found.reviews.length < REVIEWS_READ;
  };
  const hasMore = await pages("Reviews.List", request, take, signal);
  return { ...found, hasMore };
}

/** @param {{ scorecards: Form[] }} props */
function Draw({ scorecards }) {
  const [form, setForm] = useState(asked("form") || (scorecards[0]?.name ?? ""));
  const [week, setWeek] = useState("0");
  const json = useCall("Forms.Show", { name: form, tenant: tenant() }).data?.json;
  const lacksSample = !!json && !JSON.parse(json).sample_per_week;
  const toEditor = html`<a href=${address("forms", { name: form })}>${t.reviews.openScorecard}</a>`;
  const run = async () => {
    const week_utc_ms = week === "0" ? 0 : Date.now() - WEEK_MS;
    const { opened, calls } = await call("Reviews.Draw", { form, week_utc_ms, tenant: tenant() });
    return opened > 0 ? t.reviews.drawn(opened) : t.reviews.noneDrawn(calls);
  };
  const weeks = optionsOf(["0", "1"], undefined, (ago) => (ago === "0" ? t.reviews.thisWeek : t.reviews.lastWeek));
  return dialogForm(
    { submit: t.reviews.draw, run, isDisabled: lacksSample },
    html`
      <p>${t.reviews.drawAbout}</p>
      ${field(t.reviews.scorecard, select(form, setForm, scorecardOptions(scorecards)))}
      ${field(t.words.week, select(week, setWeek, weeks))}
      ${lacksSample && notice(html`${t.reviews.lacksSample} ${toEditor}`, "warn")}`,
  );
}

/**
 * @param {string} label
 * @param {string} name
 * @param {Record<string, string>} titles
 */
const choice = (label, name, titles) =>
  filter(label, name, (value, set) =>
    select(
      value,
      set,
      optionsOf(Object.keys(titles), t.common.all, (one) => titles[one] ?? one),
    ),
  );

function List() {
  const scorecards = useScorecards();
  const isOwn = ownAgent() !== "";
  const chosen = { agent: ownAgent() || asked("agent").trim(), form: asked("form"), state: asked("state") };
  const time = { from_utc_ms: midnight(asked("from")), to_utc_ms: midnight(asked("to"), 1) };
  const request = { ...chosen, cause: asked("cause"), ...narrowing(), ...time };
  const found = useReading(request, (signal) => readReviews(request, signal), { afterMs: 150 });
  /** @type {(Column<Review> | false)[]} */
  const columns = [
    {
      title: t.contacts.contact,
      cell: ({ id, began_utc_ms }) => html`<a href=${here({ id })}>${dateAndTime(began_utc_ms)}</a>`,
      sort: (row) => row.began_utc_ms,
    },
    !isOwn && { title: t.common.agent, cell: (row) => agentName(row.agent), sort: (row) => agentName(row.agent) },
    { title: t.common.state, cell: stateBadge, sort: (row) => row.state },
    {
      title: t.reviews.score,
      kind: "number",
      cell: (row) => scoreView(row.score),
      sort: (row) => row.score?.hundredths ?? -1,
    },
    { title: t.common.queue, cell: (row) => queueName(row.queue) },
    { title: t.reviews.scorecard, cell: (row) => scorecardTitle(scorecards, row.form) },
    { title: t.reviews.cause, cell: causeText },
    { title: t.reviews.reviewers, cell: (row) => row.reviewers.map(personOf).join(", ") || NONE },
  ];
  const lacksScorecard = scorecards?.length === 0;
  const advice = lacksScorecard ? t.reviews.needsScorecard : !isOwn && t.reviews.noneAdvice;
  const none = FILTERS.some(asked) ? empty(t.common.nothingFits) : empty(t.reviews.none, advice);
  const draw = () => openDialog(t.reviews.drawTitle, html`<${Draw} scorecards=${scorecards} />`);
  const actions = isOwn
    ? html`<a class="button" href=${address("quality")}>${t.quality.own}</a>${toDesk()}`
    : lacksScorecard
      ? newScorecard()
      : html`
        <a class="button" href=${address("forms")}>${t.forms.lists.scorecard?.[0]}</a>
        ${scorecards && may("Reviews.Draw") && button(t.reviews.draw, draw)}
        <a class="button" href=${address("contacts", { tab: "ended" })}>${t.reviews.choose}</a>`;
  const list = loaded(
    found,
    ({ reviews, isIncomplete, hasMore }) => html`
      ${isIncomplete && notice(t.common.incomplete, "warn")}
      ${table({ label: t.reviews.title, columns, rows: reviews, id: (row) => row.id, none })}
      ${hasMore && html`<p class="more muted">${t.common.firstOnly(count(reviews.length))}</p>`}`,
  );
  return page(
    { title: isOwn ? t.reviews.own : t.reviews.title, actions, command: command("review list", chosen) },
    html`
      <div class="filters">
        ${choice(t.common.state, "state", t.reviews.states)}
        ${!isOwn && html`${nameFilter("agent")}${scorecardFilter(scorecards)}${choice(t.reviews.cause, "cause", t.reviews.causes)}`}
        ${filter(t.common.from, "from", dateInput)}${filter(t.common.to, "to", dateInput)}
      </div>
      ${card({ isFlush: true }, list)}`,
  );
}

export const ReviewsPage = () =>
  asked("id") ? html`<${ReviewPage} key=${asked("id")} id=${asked("id")} />` : html`<${List} />`;
