// The dialog that brings a file of leads into a campaign. It also makes the campaign, if that is new.

import { h } from "preact";
import { useState } from "preact/hooks";
import { forPeople } from "../../lib/advice.js";
import { asPairs } from "../../lib/answers.js";
import { call, change, once } from "../../lib/api.js";
import {
  button,
  cancel,
  checkbox,
  close,
  closeDialog,
  field,
  form,
  input,
  optionsOf,
  select,
} from "../../lib/controls.js";
import { saveCsv } from "../../lib/files.js";
import { count, OWN_ZONE } from "../../lib/format.js";
import {
  datesField,
  howToRead,
  isUnknown,
  Plan,
  regionField,
  useFocusAtFirst,
  usePlan,
} from "../../lib/import-plan.js";
import { isName, nameFrom } from "../../lib/naming.js";
import { picker } from "../../lib/pickers.js";
import { useCall } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { asking, useTableFile } from "../../lib/table-file.js";
import { html, verdict } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { LeadRemark, LeadsReply } from "../../../api" */
/** @typedef {{ name: string, queue: string, mode: string, hours: string, any_time: string, shown_number: string, flow: string }} Settings */

const LINES_SHOWN = 5;
const MODES = ["preview", "progressive", "predictive", "agentless"];
const WORDS = {
  roles: t.campaigns.roles,
  meanings: t.campaigns.meanings,
  fixed: t.campaigns.meanings,
  kinds: [
    ["unknown", "consent", "no-consent", "refusal"],
    ["unknown-mark", "do-not-call", "may-be-called", "left-out"],
  ],
  valuesTitle: t.campaigns.valuesRead,
};

/**
 * @param {Settings} settings
 * @param {(settings: Settings) => void} setAll
 * @param {string} made The campaign's name, once it exists.
 */
function settingFields(settings, setAll, made) {
  const set = (/** @type {keyof Settings} */ key) => (/** @type {string} */ value) =>
    setAll({ ...settings, [key]: value });
  const modes = optionsOf(MODES, undefined, (mode) => t.settings.values[mode] ?? mode);
  return html`<div class="form">
    ${field(t.common.name, input(made || settings.name, set("name"), { required: true, readonly: made !== "" }))}
    ${field(t.common.queue, picker("queue", settings.queue, set("queue"), { required: true }))}
    <div class="whole">${field(t.campaigns.mode, select(settings.mode, set("mode"), modes), t.campaigns.modeHints[settings.mode])}</div>
    ${settings.mode === "agentless" && html`<div class="whole">${field(t.words.flow, picker("flow", settings.flow, set("flow"), { required: true }))}</div>`}
    ${field(t.campaigns.hours, picker("calendar", settings.hours, set("hours")))}
    ${field(t.calling.shownNumber, picker("number", settings.shown_number, set("shown_number"), { placeholder: t.campaigns.queuesNumber }))}
    ${!settings.hours && html`<div class="whole">${checkbox(t.campaigns.anyHour, settings.any_time !== "", (isOn) => set("any_time")(isOn ? "true" : ""))}</div>`}
  </div>`;
}

/**
 * @param {string} name
 * @param {Settings} settings
 */
function saveSettings(name, { queue, mode, hours, any_time, shown_number, flow }) {
  const all = Object.entries({ queue, mode, hours, shown_number, flow: mode === "agentless" ? flow : "" });
  // A cluster whose upgrade is held refuses this key, even for a reset.
  if (any_time && !hours) all.push(["any_time", any_time]);
  const changes = all.map(([key, value]) => (value.trim() ? { key, set: value.trim() } : { key, reset: true }));
  return change("Settings.Change", { kind: "campaign", name, changes, create: true, tenant: tenant() });
}

/**
 * A name that no campaign has. `Settings.Change` would change the one that has it.
 * @param {string} typed
 */
async function newName(typed) {
  const name = isName(typed) ? typed : nameFrom(typed) || typed;
  const { campaigns } = await call("Campaigns.List", { tenant: tenant(), consistency: "CONSISTENCY_LINEARIZABLE" });
  if (campaigns.some((one) => one.name === name)) throw new Error(t.configuration.exists(name));
  return name;
}

/** @param {LeadsReply} reply */
function remarksByReason({ left_out, remarks }) {
  const line = (/** @type {LeadRemark} */ remark) =>
    html`<li>${t.configuration.line(remark.line)} ${remark.question ? asking(remark.question) : `${forPeople(remark.text)}.`}</li>`;
  const group = (/** @type {string} */ reason) => {
    const own = remarks.filter((remark) => remark.reason === reason);
    const [all, shown] = [left_out[reason] ?? own.length, own.slice(0, LINES_SHOWN)];
    if (all === 0) return null;
    const title = reason ? t.campaigns.leftOutAs(t.campaigns.reasons[reason] ?? reason) : t.campaigns.remarked;
    return html`<div class="remarks" key=${reason}>
      <h3>${title} (${count(all)})</h3>
      <ul>${shown.map(line)}${all > shown.length && html`<li>${t.common.andMore(all - shown.length)}</li>`}</ul>
    </div>`;
  };
  return [...Object.keys(left_out).sort(), ""].map(group);
}

/** @param {LeadsReply} reply */
const countLeftOut = (reply) => Object.values(reply.left_out).reduce((sum, lines) => sum + lines, 0);

/** @param {LeadsReply} reply */
const toneOf = (reply) => (reply.added + reply.corrected === 0 ? "bad" : countLeftOut(reply) > 0 ? "warn" : "good");

/** @param {LeadsReply} reply */
const changesOfEarlier = ({ corrected, closed }) =>
  corrected + closed > 0 && html`<p>${t.campaigns.earlierChanged(count(corrected), count(closed))}</p>`;

/** @param {LeadsReply} plan */
function summaryOf(plan) {
  if (plan.values.some(isUnknown)) return verdict(t.campaigns.nameValues, "warn");
  const optOuts = plan.opted_out > 0 && t.campaigns.wouldOptOut(plan.opted_out);
  return html`${verdict(t.campaigns.wouldAdd(plan.added), toneOf(plan), optOuts)}${changesOfEarlier(plan)}`;
}

/** @param {{ campaign: string, reply: LeadsReply, again: () => void }} props */
function Report({ campaign, reply, again }) {
  const which = { campaign, tenant: tenant() };
  const now = useCall("Campaigns.List", which).data?.campaigns[0];
  const own = useFocusAtFirst();
  const leftOut = countLeftOut(reply);
  const saveRemarks = () =>
    saveCsv(`${campaign}-left-out.csv`, [
      ["line", "reason", "text"],
      ...reply.remarks.map(({ line, reason, text }) => [line, reason, text]),
    ]);

  const content = html`
    <div class="stack report" ref=${own} tabindex="-1">
      ${verdict(t.campaigns.added(reply.added), toneOf(reply), leftOut > 0 && t.campaigns.leftOut(leftOut))}
      ${changesOfEarlier(reply)}
      ${remarksByReason(reply)}
    </div>`;
  const others = html`
    ${button(t.campaigns.importAgain, again)}
    ${reply.remarks.length > 0 && button(t.campaigns.saveRemarks, saveRemarks)}
    ${close()}`;
  if (now?.state !== "paused" || now.leads === 0) return html`${content}<div class="row">${others}</div>`;
  const run = () => change("Campaigns.Start", which).then(closeDialog);
  return form({ submit: t.campaigns.start, run, beside: others }, content);
}

/** @param {{ existing: string }} props Without the name of an existing campaign, it makes a new one. */
export function Importing({ existing }) {
  const [settings, setSettings] = useState({
    name: "",
    queue: "",
    mode: "progressive",
    hours: "",
    any_time: "",
    shown_number: "",
    flow: "",
  });
  const [campaign, setCampaign] = useState(existing);
  const [by_reference, setByReference] = useState(false);
  const [reply, setReply] = useState(/** @type {LeadsReply | undefined} */ (undefined));
  const { file: label, fileHint: hint, tooLarge } = t.campaigns;
  const file = useTableFile({ kind: "leads", campaign, label, hint, tooLarge });
  const { answers } = file;
  const { planned, review, drop } = usePlan(file, async (fields) => {
    const name = campaign || (await newName(settings.name.trim()));
    if (!existing) await saveSettings(name, settings);
    setCampaign(name);
    const request = {
      ...fields,
      campaign: name,
      by_reference,
      dial_region: answers.dial_region.trim().toUpperCase(),
      dates: answers.dates,
      columns: asPairs(answers.columns),
      values: asPairs(answers.values),
      time_zone: OWN_ZONE,
      tenant: tenant(),
    };
    return { request, plan: await call("Campaigns.PlanLeads", request) };
  });
  const run = async () => {
    if (!planned) return;
    // A silent second try would report the leads of the first as doubles.
    setReply(await once("Campaigns.ImportLeads", planned.request));
    file.remember();
  };
  const again = () => {
    const remark = (reply ?? planned?.plan)?.remarks.find(({ question }) => question);
    file.setQuestion(
      remark?.question && {
        ...remark.question,
        cause: `${t.configuration.line(remark.line)} ${remark.question.cause}`,
      },
    );
    drop();
    setReply(undefined);
  };
  // The form is only hidden, because a field that is drawn anew has lost its file.
  return html`
    <div hidden=${!!planned}>
      ${form(
        {
          submit: campaign ? t.files.review : t.campaigns.createAndReview,
          run: review,
          beside: campaign && !existing ? close() : cancel(),
        },
        html`
        ${!existing && settingFields(settings, setSettings, campaign)}
        ${file.fields}
        ${campaign && html`<div>${checkbox(t.campaigns.byReference, by_reference, setByReference)}<p class="hint">${t.campaigns.knownStay}</p></div>`}
        ${howToRead(file, WORDS, html`${regionField(file)}${datesField(file)}`)}
        ${campaign && !existing && html`<p class="hint">${t.campaigns.isMade(campaign)}</p>`}`,
      )}
    </div>
    ${planned && !reply && h(Plan, { file, words: WORDS, planned, summary: summaryOf(planned.plan), remarks: remarksByReason(planned.plan), review, run, back: again })}
    ${reply && html`<${Report} campaign=${campaign} reply=${reply} again=${again} />`}`;
}
