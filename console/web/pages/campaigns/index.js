// Campaigns: how far each has come, how it paces its calls, and how near it is to its limit.

import { forPeople, sentence } from "../../lib/advice.js";
import { change } from "../../lib/api.js";
import { bar } from "../../lib/charts.js";
import { action, button, confirmed, openDialog } from "../../lib/controls.js";
import { count, duration, NONE, percent } from "../../lib/format.js";
import { queueName } from "../../lib/names.js";
import { useCall } from "../../lib/reading.js";
import { address, tenant } from "../../lib/route.js";
import { may, seesNumbers } from "../../lib/session.js";
import { badge, card, empty, html, loaded, notice, page } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { ExportForm } from "./attempts.js";
import { Importing } from "./importing.js";
import { Leads } from "./leads.js";

/** @import { Campaign } from "../../../api" */
/** @import { Tone, View } from "../../lib/ui.js" */

const PACE = { everyMs: 1_000 };

/** @type {Record<string, Tone>} */
const TONES = { running: "good", finished: "accent" };

/**
 * One figure, and those that explain it.
 * @param {string} title
 * @param {string} value
 * @param {View} detail
 */
const part = (title, value, detail) =>
  html`<div><h3 class="name">${title}</h3><p class="value">${value}</p>${detail}</div>`;

/** @param {([string, string] | false)[]} pairs */
const lines = (pairs) =>
  html`<dl>${pairs.map((pair) => pair && html`<div key=${pair[0]}><dt>${pair[0]}</dt><dd>${pair[1]}</dd></div>`)}</dl>`;

/** @param {Campaign} campaign */
function progress({ leads, fresh, waiting, previewed, ringing, talking }) {
  const done = Math.max(0, leads - fresh - waiting - previewed - ringing - talking);
  return part(
    t.campaigns.done,
    leads > 0 ? percent((1e6 * done) / leads) : NONE,
    html`<p class="meter">${bar(done, leads, "accent")}${t.common.shownOf(count(done), count(leads))}</p>
      ${lines([
        [t.campaigns.fresh, count(fresh)],
        [t.campaigns.waiting, count(waiting)],
      ])}`,
  );
}

/** @param {Campaign} campaign */
const callsNow = ({ mode, previewed, ringing, talking }) =>
  part(
    t.campaigns.callsNow,
    count(ringing + talking),
    lines([
      [t.campaigns.ringing, count(ringing)],
      [t.campaigns.talking, count(talking)],
      (mode === "preview" || previewed > 0) && [t.campaigns.previewed, count(previewed)],
    ]),
  );

/** @param {Campaign} campaign */
const pace = ({ mode, results, answer_rate_ppm, mean_talk_ms, agents, automatic_agents }) =>
  part(
    t.campaigns.answerRate,
    answer_rate_ppm > 0 || results["not-answered"] ? percent(answer_rate_ppm) : NONE,
    lines([
      [t.campaigns.meanTalk, duration(mean_talk_ms || undefined)],
      mode !== "agentless" && [t.campaigns.agents, count(agents)],
      mode !== "agentless" && [t.campaigns.automatic, count(automatic_agents)],
    ]),
  );

/** @param {Campaign} campaign */
function abandonedCalls({ mode, answered, abandoned, abandoned_percent_max: limit, allowance, counted_since_utc_ms }) {
  // Rounded up, so that a share above the limit never looks like the limit.
  const share = answered > 0 ? Math.ceil((1_000 * abandoned) / answered) / 10 : 0;
  const isOver = 100 * abandoned > limit * answered;
  const since = new Date(counted_since_utc_ms).toLocaleDateString(undefined, { dateStyle: "medium" });
  const limitText = (isOver ? t.campaigns.overLimit : t.campaigns.limit)(t.units.percent(limit));
  return part(
    t.campaigns.abandoned,
    answered > 0 ? t.campaigns.share(share.toLocaleString()) : NONE,
    html`<p class="meter">${bar(share, limit, isOver ? "bad" : "accent")}${isOver ? badge(limitText, "bad") : limitText}</p>
      ${lines([
        [t.campaigns.ofAnswered, t.common.shownOf(count(abandoned), count(answered))],
        counted_since_utc_ms > 0 && [t.campaigns.countedSince, since],
        mode === "predictive" && [t.campaigns.allowance, count(Math.max(0, allowance))],
      ])}`,
  );
}

/** @param {Campaign} campaign */
function resultList({ results }) {
  // A newer node may know further results.
  const all = [...new Set([...Object.keys(t.campaigns.results), ...Object.keys(results)])];
  const met = all.filter((result) => results[result]);
  const entry = (/** @type {string} */ result) =>
    html`<li key=${result}><span class="muted">${t.campaigns.results[result] ?? result}</span> <span class="strong">${count(results[result])}</span></li>`;
  return met.length > 0 && html`<ul class="row counts" aria-label=${t.campaigns.resultsTitle}>${met.map(entry)}</ul>`;
}

/** @param {Campaign} campaign */
function actionsOf({ name, state, leads }) {
  const which = { campaign: name, tenant: tenant() };
  const named = (/** @type {string} */ label) => ({ "aria-label": `${label}: ${name}` });
  /** @type {(label: string, content: View) => View} */
  const opening = (label, content) => button(label, () => openDialog(`${label}: ${name}`, content), "", named(label));
  const removal = {
    title: t.common.removeThis(name),
    about: t.campaigns.removeAbout,
    run: () => change("Campaigns.Remove", which),
  };
  const [start, pause] = [t.campaigns.start, t.campaigns.pause];
  return html`
    ${state === "paused" && leads > 0 && may("Campaigns.Start") && action(start, () => change("Campaigns.Start", which), "primary", named(start))}
    ${state === "running" && may("Campaigns.Pause") && action(pause, () => change("Campaigns.Pause", which), "", named(pause))}
    ${may("Campaigns.ImportLeads") && opening(t.campaigns.importLeads, html`<${Importing} existing=${name} />`)}
    ${leads > 0 && may("Campaigns.ListLeads") && seesNumbers() && opening(t.campaigns.leads, html`<${Leads} campaign=${name} />`)}
    ${may("Campaigns.ListAttempts") && seesNumbers() && opening(t.campaigns.exportAttempts, html`<${ExportForm} campaign=${name} />`)}
    ${may("Config.Export") && html`<a class="button" ...${named(t.campaigns.settings)} href=${address("configuration", { kind: "campaign", name })}>${t.campaigns.settings}</a>`}
    ${state !== "running" && may("Campaigns.Remove") && confirmed(t.common.remove, removal, "danger")}`;
}

/** @param {Campaign} campaign */
function campaignCard(campaign) {
  const { name, state, mode, queue, description, leads } = campaign;
  const why = leads === 0 ? t.campaigns.noLeads : campaign.notice && sentence(forPeople(campaign.notice));
  return html`
    <section class="card campaign" key=${name} aria-label=${name}>
      <header>
        <div>
          <div class="row"><h2>${name}</h2>${badge(t.campaigns.states[state] ?? state, TONES[state])}</div>
          <p class="muted">${[t.settings.values[mode] ?? mode, queueName(queue), description].filter(Boolean).join(" · ")}</p>
        </div>
        <div class="row">${actionsOf(campaign)}</div>
      </header>
      <div class="body stack">
        ${why && notice(why)}
        ${leads > 0 && html`<div class="parts">${progress(campaign)}${callsNow(campaign)}${pace(campaign)}${abandonedCalls(campaign)}</div>`}
        ${resultList(campaign)}
      </div>
    </section>`;
}

export function CampaignsPage() {
  const list = useCall("Campaigns.List", { tenant: tenant() }, PACE);
  const mayCreate = may("Settings.Change") && may("Campaigns.Remove");
  const create = () => openDialog(t.campaigns.create, html`<${Importing} existing="" />`);
  return page(
    {
      title: t.campaigns.title,
      command: "tandem campaign list",
      actions: mayCreate && button(t.campaigns.create, create, "primary"),
    },
    loaded(list, ({ campaigns }) =>
      campaigns.length > 0 ? campaigns.map(campaignCard) : card({}, empty(t.campaigns.none, t.campaigns.about)),
    ),
  );
}
