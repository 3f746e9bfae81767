// Fields that offer the names that exist, so that nobody types one from memory.

import { h } from "preact";
import { useEffect, useId, useState } from "preact/hooks";
import { t } from "../texts.js";
import { call } from "./api.js";
import { checkbox, field, input } from "./controls.js";
import { agentName, queueName } from "./names.js";
import { isName, nameFrom } from "./naming.js";
import { useReading } from "./reading.js";
import { ask, asked, tenant } from "./route.js";
import { may } from "./session.js";
import { teamName } from "./teams.js";
import { html } from "./ui.js";

/** @import { Calls } from "../../api" */
/** @import { Attributes } from "./controls.js" */

const OFFERED_MAX = 100;
/** A longer list of check boxes scrolls. */
const BOXES_SHOWN = 8;

/** @param {{ name: string }[]} rows */
const names = (rows) => rows.map((row) => row.name);
const own = () => ({ tenant: tenant() });
const formsFor = (/** @type {string} */ purpose) => async () =>
  names((await call("Forms.List", { purpose, ...own() })).forms);

/**
 * For each kind, the call that lists it and how its names are read. Only agents are too many to read them all.
 * @type {Record<string, [keyof Calls, (search: string) => Promise<string[]>]>}
 */
const LISTS = {
  agent: [
    "Agents.List",
    async (search) => names((await call("Agents.List", { search, page_size: OFFERED_MAX, ...own() })).agents),
  ],
  calendar: ["Calendars.List", async () => names((await call("Calendars.List", own())).calendars)],
  flow: ["Flows.List", async () => names((await call("Flows.List", own())).flows)],
  list: ["Callers.List", async () => names((await call("Callers.List", own())).lists)],
  number: [
    "Queues.ListNumbers",
    async () => (await call("Queues.ListNumbers", own())).numbers.map((row) => row.number),
  ],
  prompt: [
    "Prompts.List",
    async () => [
      ...new Set(
        names(
          (await call("Prompts.List", own())).prompts.toSorted((a, b) => Number(a.first_set) - Number(b.first_set)),
        ),
      ),
    ],
  ],
  queue: ["Queues.List", async () => (await call("Queues.List", own())).queues.map((row) => row.queue?.name ?? "")],
  script: ["Forms.List", formsFor("script")],
  site: ["Sites.List", async () => names((await call("Sites.List", {})).sites)],
  survey: ["Forms.List", formsFor("survey")],
  team: ["Teams.List", async () => names((await call("Teams.List", own())).teams)],
  trunk: ["Trunks.List", async () => names((await call("Trunks.List", {})).trunks)],
};

/**
 * A form may have many fields of one kind, and they share one reading while it is under way.
 * @type {Map<string, Promise<string[]>>}
 */
const underWay = new Map();

/**
 * The names of one kind; `undefined` until they are read, and for a user who may not list them.
 * @param {string} kind
 */
export function useNames(kind, search = "") {
  const [needs, list] = LISTS[kind] ?? [];
  const sent = kind === "agent" ? search.trim() : "";
  const key = JSON.stringify([tenant(), kind, sent]);
  const read = async () => {
    if (list && !underWay.has(key))
      underWay.set(
        key,
        list(sent).finally(() => underWay.delete(key)),
      );
    return underWay.get(key);
  };
  return useReading(needs && may(needs) ? key : null, read, { afterMs: sent ? 200 : 0 }).data;
}

/** @type {(kind: string, name: string) => string} */
export const displayName = (kind, name) =>
  kind === "queue" ? queueName(name) : kind === "agent" ? agentName(name) : kind === "team" ? teamName(name) : name;

/** @param {{ kind: string, value: string, set: (value: string) => void, more: Attributes }} props */
function Picker({ kind, value, set, more }) {
  const [list, all] = [useId(), useNames(kind, value)];
  const option = (/** @type {string} */ name) => {
    const shown = displayName(kind, name);
    return html`<option key=${name} value=${name} label=${shown === name ? "" : shown} />`;
  };
  const typed = value.trim().toLowerCase();
  const fitting = all?.filter(
    (name) => kind === "agent" || `${name} ${displayName(kind, name)}`.toLowerCase().includes(typed),
  );
  // People type what pages show. It becomes the name only once they have finished.
  const takeName = () => {
    const [named, ...others] = all?.filter((name) => displayName(kind, name).toLowerCase() === typed) ?? [];
    if (named && others.length === 0 && !all?.includes(value.trim())) set(named);
  };
  return html`${input(value, set, { ...more, list, onChange: takeName })}<datalist id=${list}>${fitting?.slice(0, OFFERED_MAX).map(option)}</datalist>`;
}

/**
 * @param {string} kind
 * @param {string} value
 * @param {(value: string) => void} set
 * @param {Attributes} [more]
 */
export const picker = (kind, value, set, more = {}) => h(Picker, { kind, value, set, more });

/** @param {{ kind: "queue" | "agent" }} props */
function NameFilter({ kind }) {
  const [typed, setTyped] = useState(/** @type {string | undefined} */ (undefined));
  const sought = typed?.trim() ?? "";
  const all = useNames(kind, sought) ?? [];
  const isSought = (/** @type {string} */ text) => text.toLowerCase() === sought.toLowerCase();
  const found = sought && (all.find(isSought) ?? all.find((one) => isSought(displayName(kind, one))));
  // What is no name finds nothing, and is not refused.
  const name = found ?? (isName(sought) ? sought : nameFrom(sought) || "-");
  useEffect(() => {
    if (typed !== undefined) ask({ [kind]: name });
  }, [name, typed === undefined]);
  // A link has changed the filter.
  useEffect(() => {
    if (asked(kind) !== name) setTyped(undefined);
  }, [asked(kind)]);
  return field(t.common[kind], picker(kind, typed ?? asked(kind), setTyped));
}

/**
 * A filter by the name or the display name of a queue or an agent.
 * @param {"queue" | "agent"} kind
 */
export const nameFilter = (kind) => h(NameFilter, { kind });

/** @param {{ kind: string, legend: string, chosen: string[], set: (chosen: string[]) => void }} props */
function Several({ kind, legend, chosen, set }) {
  // A name that is gone stays in the list, so that it can be taken out.
  const all = [...new Set([...(useNames(kind) ?? []), ...chosen])];
  const box = (/** @type {string} */ name) =>
    checkbox(displayName(kind, name), chosen.includes(name), (isOn) =>
      set([...chosen.filter((other) => other !== name), ...(isOn ? [name] : [])]),
    );
  return (
    all.length > 0 &&
    html`<fieldset><legend>${legend}</legend><div class="boxes ${all.length > BOXES_SHOWN ? "many" : ""}">${all.map(box)}</div></fieldset>`
  );
}

/**
 * A check box for each name of a kind.
 * @param {"queue" | "team"} kind
 * @param {string} legend
 * @param {string[]} chosen
 * @param {(chosen: string[]) => void} set
 */
export const several = (kind, legend, chosen, set) => h(Several, { kind, legend, chosen, set });
