// The dialog that brings a file of leads into a campaign. It also makes the campaign, if that is new.

import { useEffect, useRef, useState } from "preact/hooks";
import { forPeople, sentence } from "../../lib/advice.js";
import { call, change, Failure, once } from "../../lib/api.js";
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
import { isName, nameFrom } from "../../lib/naming.js";
import { picker } from "../../lib/pickers.js";
import { useCall } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { useTableFile } from "../../lib/table-file.js";
import { facts, html, verdict } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { ColumnValue, LeadRemark, LeadsReply } from "../../../api" */
/** @typedef {{ name: string, queue: string, mode: string, hours: string, any_time: string, shown_number: string, flow: string }} Settings */
/** @typedef {{ title: string, role: string }} Column */
/** @typedef {{ dial_region: string, dates: string, columns: Column[], values: Record<string, string> }} Hints What a file does not say itself. */

const FILE_BYTES_MAX = 16 * 1024 * 1024;
const LINES_SHOWN = 5;
const MEANINGS = ["consent", "no-consent", "refusal"];
const MODES = ["preview", "progressive", "predictive", "agentless"];
/** The node asks for a hint in a last clause, which names an option of the command line. */
const QUESTION = /; [^;"]*--(dial-region|dates|column)\b[^"]*$/;

/** @param {string} text */
const askedOption = (text) => QUESTION.exec(text)?.[1] ?? "";

/**
 * The node's text, with the dialog's own field in place of the option.
 * @param {string} text
 */
function withOwnAdvice(text) {
  const option = askedOption(text);
  return option ? `${text.replace(QUESTION, "")}. ${t.campaigns.advice[option]}` : `${forPeople(text)}.`;
}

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
 * @param {Hints} hints
 * @param {(hints: Hints) => void} set
 */
function hintFields(hints, set) {
  const { dial_region, dates, columns } = hints;
  const row = (/** @type {Column} */ column, /** @type {number} */ at) => {
    const put = (/** @type {Partial<Column>} */ part) =>
      set({ ...hints, columns: columns.with(at, { ...column, ...part }) });
    const label = t.campaigns.column(at + 1);
    const remove = () => set({ ...hints, columns: columns.toSpliced(at, 1) });
    return html`<div class="row nowrap entry">
      ${input(column.title, (title) => put({ title }), { "aria-label": label, placeholder: t.campaigns.columnHint, name: "column" })}
      ${select(column.role, (role) => put({ role }), Object.entries(t.campaigns.roles), { "aria-label": t.configuration.valueOf(label) })}
      ${button("×", remove, "", { "aria-label": t.common.removeThis(label) })}
    </div>`;
  };
  const region = input(dial_region, (typed) => set({ ...hints, dial_region: typed }), {
    name: "dial-region",
    maxlength: 2,
  });
  const order = select(dates, (chosen) => set({ ...hints, dates: chosen }), Object.entries(t.planning.dateOrders), {
    name: "dates",
  });
  return html`
    <div class="form">${field(t.campaigns.region, region, t.campaigns.regionHint)}${field(t.planning.dates, order)}</div>
    ${columns.map(row)}
    <p>${button(t.campaigns.nameColumn, () => set(withColumn(hints)), "small")}</p>`;
}

/** @param {Hints} hints */
const withColumn = (hints) => ({ ...hints, columns: [...hints.columns, { title: "", role: "number" }] });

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

/** @param {Hints} hints */
const hintsAsRequest = ({ dial_region, dates, columns, values }) => ({
  dial_region: dial_region.trim().toUpperCase(),
  dates,
  columns: columns.filter(({ title }) => title.trim()).map(({ title, role }) => `${role}=${title}`),
  values: Object.entries(values).flatMap(([text, meaning]) => (meaning ? [`${meaning}=${text}`] : [])),
  time_zone: OWN_ZONE,
  tenant: tenant(),
});

/** @param {LeadsReply} reply */
function remarksByReason({ left_out, remarks }) {
  const line = (/** @type {LeadRemark} */ remark) =>
    html`<li>${t.configuration.line(remark.line)} ${withOwnAdvice(remark.text)}</li>`;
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

/** The button that had the focus has gone with its form. */
function useFocusAtFirst() {
  const own = useRef(/** @type {HTMLElement | null} */ (null));
  useEffect(() => own.current?.focus(), []);
  return own;
}

/**
 * How the file is read, and what an import would do. Values that the node does not know are given their meanings here.
 * @param {{ plan: LeadsReply, named: Hints["values"], name: (text: string, meaning: string) => void, isOutdated: boolean,
 *   run: () => Promise<void>, back: () => void }} props
 */
function Plan({ plan, named, name, isOutdated, run, back }) {
  const own = useFocusAtFirst();
  const columns = plan.notes.map((note) => {
    const [role = "", ...titles] = note.split(": ");
    return /** @type {[string, string]} */ ([t.campaigns.roles[role] ?? role, titles.join(": ")]);
  });
  const wordOf = (/** @type {string} */ meaning) => t.campaigns.meanings[meaning] ?? meaning;
  const value = (/** @type {ColumnValue} */ { title, text, count: times, meaning }) => {
    const label = `${title}: ${text} (${count(times)})`;
    if (meaning !== "unknown" && !Object.hasOwn(named, text)) return html`<p>${label}: <b>${wordOf(meaning)}</b></p>`;
    const choices = optionsOf(MEANINGS, wordOf("unknown"), wordOf);
    const chosen = Object.hasOwn(named, text) ? (named[text] ?? "") : "";
    return field(
      label,
      select(chosen, (next) => name(text, next), choices, { required: true }),
    );
  };
  const hasDoubt = plan.values.some(({ meaning }) => meaning === "unknown");
  const optOuts = plan.opted_out > 0 && t.campaigns.wouldOptOut(plan.opted_out);
  return form(
    {
      submit: hasDoubt || isOutdated ? t.campaigns.review : t.campaigns.import,
      run,
      beside: button(t.campaigns.back, back),
    },
    html`
    <div class="stack report" ref=${own} tabindex="-1">
      ${hasDoubt ? verdict(t.campaigns.nameValues, "warn", false) : verdict(t.campaigns.wouldAdd(plan.added), toneOf(plan), optOuts)}
      ${changesOfEarlier(plan)}
      <h3>${t.campaigns.columnsRead}</h3>
      ${facts(columns)}
      ${plan.values.length > 0 && html`<h3>${t.campaigns.valuesRead}</h3>${plan.values.map(value)}`}
      ${remarksByReason(plan)}
    </div>`,
  );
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
  const { file, fields, asRequest } = useTableFile(t.campaigns.file, { hint: t.campaigns.fileHint });
  const [hints, setHints] = useState(/** @type {Hints} */ ({ dial_region: "", dates: "", columns: [], values: {} }));
  // The plan keeps its hints, so that nothing else is imported than what it has shown.
  const [planned, setPlanned] = useState(/** @type {{ plan: LeadsReply, hints: Hints } | undefined} */ (undefined));
  const [reply, setReply] = useState(/** @type {LeadsReply | undefined} */ (undefined));
  // A new object for each question, so that a repeated one moves the focus again.
  const [asked, setAsked] = useState({ option: "" });
  const folded = useRef(/** @type {HTMLDetailsElement | null} */ (null));
  useEffect(() => {
    if (!asked.option || !folded.current) return;
    folded.current.open = true;
    const control = folded.current.querySelector(`[name=${asked.option}]`);
    if (control instanceof HTMLElement) control.focus();
  }, [asked]);

  const requestFor = async (/** @type {string} */ name) => {
    if (!file) throw new Error(t.planning.chooseFile);
    return { campaign: name, ...(await asRequest(file)), ...hintsAsRequest(hints) };
  };
  const makePlan = async () => {
    if (!file) throw new Error(t.planning.chooseFile);
    if (file.size > FILE_BYTES_MAX) throw new Error(t.campaigns.tooLarge);
    const name = campaign || (await newName(settings.name.trim()));
    if (!existing) await saveSettings(name, settings);
    setCampaign(name);
    try {
      setPlanned({ plan: await call("Campaigns.PlanLeads", await requestFor(name)), hints });
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      // The node says last how many leads it had added by then.
      const text = error.original.replace(/; 0 leads were added$/, "");
      const option = askedOption(text);
      if (!option) throw error;
      if (option === "column" && hints.columns.length === 0) setHints(withColumn(hints));
      setAsked({ option });
      throw new Error(sentence(withOwnAdvice(text)));
    }
  };
  const isOutdated = planned?.hints !== hints;
  const goOn = async () => {
    if (isOutdated) return makePlan();
    // A silent second try would report the leads of the first as doubles.
    setReply(await once("Campaigns.ImportLeads", await requestFor(campaign)));
  };
  const again = () => {
    const remarks = (reply ?? planned?.plan)?.remarks ?? [];
    setAsked({ option: remarks.map(({ text }) => askedOption(text)).find(Boolean) ?? "dial-region" });
    setPlanned(undefined);
    setReply(undefined);
  };
  const name = (/** @type {string} */ text, /** @type {string} */ meaning) =>
    setHints({ ...hints, values: { ...hints.values, [text]: meaning } });
  // The form is only hidden, because a field that is drawn anew has lost its file.
  return html`
    <div hidden=${!!planned}>
      ${form(
        {
          submit: campaign ? t.campaigns.review : t.campaigns.createAndReview,
          run: makePlan,
          beside: campaign && !existing ? close() : cancel(),
        },
        html`
        ${!existing && settingFields(settings, setSettings, campaign)}
        ${fields}
        <details class="hints" ref=${folded}><summary>${t.campaigns.howToRead}</summary><div class="stack">${hintFields(hints, setHints)}</div></details>
        ${campaign && html`<p class="hint">${!existing && t.campaigns.isMade(campaign)} ${t.campaigns.knownStay}</p>`}`,
      )}
    </div>
    ${planned && !reply && html`<${Plan} plan=${planned.plan} named=${hints.values} name=${name} isOutdated=${isOutdated} run=${goOn} back=${again} />`}
    ${reply && html`<${Report} campaign=${campaign} reply=${reply} again=${again} />`}`;
}
