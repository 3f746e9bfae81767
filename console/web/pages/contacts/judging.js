// On a contact's page: the answers of its scripts and its survey, and its reviews.

import { useState } from "preact/hooks";
import { call } from "../../lib/api.js";
import { action, button, dialogForm, field, openDialog, optionsOf, select } from "../../lib/controls.js";
import { answerList, formTitle, scoreView } from "../../lib/filled.js";
import { agentName } from "../../lib/names.js";
import { useCall } from "../../lib/reading.js";
import { address, tenant } from "../../lib/route.js";
import { may, seesNumbers } from "../../lib/session.js";
import { badge, card, html } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { causeText, newScorecard, scorecardOptions, stateBadge, useScorecards } from "../reviews/shared.js";

/** @import { Explanation, FilledForm, Form } from "../../../api" */
/** @typedef {{ contact: string, agent: string, form: string, calibration: boolean }} Wish */

/** @param {Explanation} story */
function agentsWhoTalked({ story, contact }) {
  const named = story.map(({ kind, agent, to_agent }) => {
    if (kind === "contact-transferred") return to_agent;
    return ["contact-connected", "outgoing-answered"].includes(kind) ? agent : "";
  });
  return [...new Set([...named, contact?.talked_ms ? contact.agent : ""])].filter(Boolean);
}

/** @param {{ id: string }} props */
function Answers({ id }) {
  // The audit records each reading, so it is repeated only when the contact's state changes.
  const { data } = useCall("Scripts.Open", { id, tenant: tenant() }, { isAudited: true });
  const shown = (/** @type {FilledForm} */ filled) =>
    card(
      {
        title: t.scripts.answersOf(formTitle(filled)),
        actions: filled.purpose === "script" && filled.next_page && badge(t.scripts.unfinished),
      },
      answerList(filled),
    );
  return [...(data?.scripts ?? []), ...(data?.survey ? [data.survey] : [])].map(shown);
}

/** @param {Wish} wish */
async function open(wish) {
  const { id } = await call("Reviews.Open", { ...wish, tenant: tenant() });
  location.hash = address("reviews", { id });
}

/** @param {{ first: Wish, agents: string[], scorecards: Form[], submit: string }} props */
function Choice({ first, agents, scorecards, submit }) {
  const [wish, setWish] = useState(first);
  const setAgent = (/** @type {string} */ agent) => setWish({ ...wish, agent });
  const setForm = (/** @type {string} */ form) => setWish({ ...wish, form });
  return dialogForm(
    { submit, run: () => open(wish) },
    html`
      ${wish.calibration && html`<p>${t.reviews.calibrationAbout}</p>`}
      ${field(t.common.agent, select(wish.agent, setAgent, optionsOf(agents, undefined, agentName)))}
      ${field(t.reviews.scorecard, select(wish.form, setForm, scorecardOptions(scorecards)))}`,
  );
}

/** @param {{ contact: string, agents: string[] }} props */
function Reviews({ contact, agents }) {
  const scorecards = useScorecards();
  const reviews = useCall("Reviews.List", { contact, tenant: tenant() }).data?.reviews ?? [];
  if (!scorecards) return null;
  const first = { contact, agent: agents[0] ?? "", form: scorecards[0]?.name ?? "", calibration: false };
  const asking = (/** @type {string} */ label, /** @type {Wish} */ wish) =>
    button(label, () =>
      openDialog(label, html`<${Choice} first=${wish} agents=${agents} scorecards=${scorecards} submit=${label} />`),
    );
  const isPlain = agents.length === 1 && scorecards.length === 1;
  const buttons = html`
    ${isPlain ? action(t.reviews.reviewThis, () => open(first)) : asking(t.reviews.reviewThis, first)}
    ${asking(t.reviews.calibrate, { ...first, calibration: true })}`;
  return card(
    { title: t.reviews.title, about: scorecards.length === 0 ? t.reviews.needsScorecard : "" },
    html`
      ${
        reviews.length > 0 &&
        html`<ul class="list">${reviews.map(
          (review) => html`<li class="row" key=${review.id}>
            <span class="grow"><a class="strong" href=${address("reviews", { id: review.id })}>${t.reviews.of(agentName(review.agent))}</a> <span class="muted">${causeText(review)}</span></span>
            ${review.score && scoreView(review.score)}${stateBadge(review)}
          </li>`,
        )}</ul>`
      }
      <div class="row">${scorecards.length === 0 ? newScorecard() : buttons}</div>`,
  );
}

/**
 * The reviews of a contact that was found by its recording.
 * @param {{ id: string }} props
 */
export function JudgingOfRecording({ id }) {
  const recording = useCall("Recordings.Show", { id, tenant: tenant() }).data;
  // Agents of other teams and tenants stand there as a phrase.
  const agents = [...new Set(recording?.agents)].filter((agent) => !agent.includes(" "));
  const canBeReviewed = agents.length > 0 && recording?.state !== "recording" && may("Reviews.Open");
  return canBeReviewed && html`<${Reviews} key=${id} contact=${id} agents=${agents} />`;
}

/** @param {{ story: Explanation }} props */
export function Judging({ story }) {
  const [{ id = "", state = "" } = {}, agents] = [story.contact, agentsWhoTalked(story)];
  if (agents.length === 0) return null;
  return html`
    ${state === "ended" && may("Reviews.Open") && html`<${Reviews} contact=${id} agents=${agents} />`}
    ${may("Scripts.Open") && seesNumbers() && html`<${Answers} key=${state} id=${id} />`}`;
}
