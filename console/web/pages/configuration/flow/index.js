// The flow editor: the graph with live counts, a side panel, and a draft that is published through its plan.

import { useEffect, useRef, useState } from "preact/hooks";
import { forPeople } from "../../../lib/advice.js";
import { change } from "../../../lib/api.js";
import { action, button, confirmed, field, input, optionsOf, select } from "../../../lib/controls.js";
import { drafts, hasDraft, useDraft } from "../../../lib/draft.js";
import { nameFrom, unusedName } from "../../../lib/naming.js";
import { useCall } from "../../../lib/reading.js";
import { address, ask, asked, tenant } from "../../../lib/route.js";
import { may } from "../../../lib/session.js";
import { useStore } from "../../../lib/store.js";
import { badge, card, empty, html, loaded, loading, notice } from "../../../lib/ui.js";
import { t } from "../../../texts.js";
import { documentOf, draftOf, fieldsOf, itemsOf, settingAt } from "../draft.js";
import { titled } from "../editor.js";
import { planDocument } from "../plan.js";
import { graph } from "./graph.js";
import { actionCards, StepFields } from "./step.js";
import { actionOf, END, inserted, isUnfinished, newSteps, removed, START } from "./steps.js";
import { Trial } from "./trial.js";

/** @import { ConfigProblem, SettingDefinition as Definition } from "../../../../api" */
/** @import { Arrow, Step } from "./steps.js" */
/** @typedef {{ name: string, steps: Step[], of: string }} Edit `of` is the flow as it was when the draft was begun. */
/** @typedef {{ step: string } | { arrow: Arrow } | "test" | undefined} Side What the side panel shows. */

const UNDOS_MAX = 100;
const CHECK_AFTER_MS = 500;

/**
 * Problems by the names of their steps. Those of the whole flow stand under the empty name.
 * @param {ConfigProblem[]} found
 * @param {string} text Their document.
 * @param {Step[]} steps
 */
function byStep(found, text, steps) {
  /** @type {Record<string, string[]>} */
  const problems = Object.create(null);
  for (const { line, message } of found) {
    const { key, item } = settingAt(text, line);
    const name = (key === "step" && steps[item]?.name) || "";
    problems[name] = [...(problems[name] ?? []), forPeople(message.replace(/^flow \S+, step \S+: /, ""))];
  }
  for (const step of steps.filter(isUnfinished)) problems[step.name] = [t.flow.unfinished];
  return problems;
}

/**
 * `name` and `json` are empty for a new flow.
 * @param {{ definition: Definition, name: string, json: string, others: string[] }} props
 */
function Editor({ definition, name, json, others }) {
  const [edit, setEdit] = /** @type {typeof useDraft<Edit>} */ (useDraft)(`flow ${name}`);
  const published = json ? /** @type {Step[]} */ (itemsOf(fieldsOf(draftOf(definition, JSON.parse(json))).step)) : [];
  const shown = edit ?? { name: name || unusedName("main", others), steps: published, of: json };
  const { steps } = shown;
  const history = useRef({
    undos: /** @type {(Edit | undefined)[]} */ ([]),
    redos: /** @type {(Edit | undefined)[]} */ ([]),
  }).current;
  const [side, setSide] = useState(
    /** @type {Side} */ (steps.length === 0 ? { arrow: { from: START, to: END } } : undefined),
  );
  const [path, setPath] = useState(/** @type {string[]} */ ([]));
  const mayEdit = may("Config.Apply");

  const record = (/** @type {Edit | undefined} */ next) => {
    history.undos = [...history.undos, edit].slice(-UNDOS_MAX);
    history.redos = [];
    setEdit(next);
  };
  /** @type {import("./step.js").Change} */
  const changeSteps = (next, selected) => {
    record({ ...shown, steps: next });
    if (selected !== undefined) setSide(selected ? { step: selected } : undefined);
  };
  /** @type {(from: (Edit | undefined)[], to: (Edit | undefined)[]) => void} */
  const travel = (from, to) => {
    if (from.length === 0) return;
    to.push(edit);
    setEdit(from.pop());
  };

  const text = documentOf(definition, { name: shown.name, step: steps });
  const isFinished = steps.length > 0 && !steps.some(isUnfinished);
  const request = { documents: [{ name: "console", text }], tenant: tenant() };
  const plan = useCall("Config.Plan", edit && isFinished && mayEdit ? request : null, {
    afterMs: CHECK_AFTER_MS,
    isPreview: true,
  });
  const ofDraft = (plan.isCurrent ? [...(plan.data?.problems ?? []), ...(plan.data?.warnings ?? [])] : []).filter(
    ({ line }) => line > 0,
  );
  const problems = byStep(ofDraft, text, steps);
  const live = useCall("Flows.List", name ? { name, tenant: tenant() } : null, { everyMs: 1_000 }).data?.flows[0];
  const since = { flow: name, tenant: tenant(), from_utc_ms: new Date().setHours(0, 0, 0, 0) };
  const sums = useCall("Statistics.Steps", name ? since : null, { everyMs: 5_000 }).data?.steps;
  const callersOf = (/** @type {string} */ step) => {
    const now = live?.steps.find((one) => one.name === step)?.callers ?? 0;
    return { now, today: Math.max(now, sums?.find((row) => row.step === step)?.entered ?? 0) };
  };

  const publish = async () => {
    const unfinished = steps.find(isUnfinished);
    if (unfinished) return setSide({ step: unfinished.name });
    const applied = () => {
      Object.assign(history, { undos: [], redos: [] });
      setEdit(undefined);
      ask({ name: shown.name, new: "" });
    };
    const mark = (/** @type {ConfigProblem[]} */ found) => {
      const [[step, [message] = []] = []] = Object.entries(byStep(found, text, steps));
      if (step) setSide({ step });
      if (message) throw new Error(t.flow.notPublished(message));
    };
    await planDocument(text, { isNew: !name, applied, mark });
  };

  const panel = useRef(/** @type {HTMLElement | null} */ (null));
  useEffect(() => panel.current?.focus({ preventScroll: true }), [JSON.stringify(side)]);
  const step = typeof side === "object" && "step" in side ? steps.find((one) => one.name === side.step) : undefined;
  const arrow = typeof side === "object" && "arrow" in side ? side.arrow : undefined;
  const add = (/** @type {string} */ chosen) => {
    const added = newSteps(chosen, arrow?.to ?? END, steps);
    if (arrow) changeSteps(inserted(steps, arrow, added), added[0].name);
  };
  const fields = definition.inner.find(({ key }) => key === "step")?.inner[0]?.inner ?? [];
  const [title, content] = step
    ? [
        `${t.flow.actions[actionOf(step)]?.[0]}: ${step.name}`,
        html`<fieldset key=${step.name} class="stack" disabled=${!mayEdit}>
          <${StepFields} fields=${fields} steps=${steps} step=${step} problems=${problems[step.name] ?? []} change=${changeSteps} />
          ${mayEdit && html`<p>${button(t.flow.removeStep, () => changeSteps(removed(steps, step.name), ""), "small danger")}</p>`}
        </fieldset>`,
      ]
    : arrow
      ? [t.flow.whatHappens, actionCards(add)]
      : side === "test"
        ? [
            t.flow.testCall,
            isFinished
              ? html`<${Trial} flow=${shown.name} numbers=${live?.numbers ?? []} draft=${edit ? text : ""} steps=${steps} lightUp=${setPath} />`
              : html`<p>${t.flow.finishFirst}</p>`,
          ]
        : [];

  const removal = {
    title: t.common.removeThis(name),
    about: t.configuration.removeAbout,
    run: () => change("Flows.Remove", { name, tenant: tenant() }).then(() => setEdit(undefined) ?? ask({ name: "" })),
  };
  const actions = html`<span class="row">
    ${edit && badge(t.configuration.draft, "accent")}
    ${mayEdit && button(t.flow.undo, () => travel(history.undos, history.redos), "", { disabled: history.undos.length === 0 })}
    ${mayEdit && button(t.flow.redo, () => travel(history.redos, history.undos), "", { disabled: history.redos.length === 0 })}
    ${edit ? button(t.configuration.discard, () => record(undefined)) : mayEdit && name && confirmed(t.flow.remove, removal, "danger")}
    ${may("Flows.Test") && button(t.cluster.test, () => setSide("test"))}
    ${mayEdit && action(t.flow.publish, publish, "primary", { disabled: !edit || steps.length === 0 })}
  </span>`;
  const reachedBy = [...(live?.numbers ?? []), ...(live?.exit_queues ?? [])];
  const drawn = graph({
    steps,
    selected: step?.name ?? "",
    problems,
    path,
    callersOf,
    select: (own) => setSide({ step: own }),
    insert: mayEdit ? (own) => setSide({ arrow: own }) : undefined,
  });
  const onKeyDown = (/** @type {KeyboardEvent} */ event) => {
    if (document.querySelector("dialog[open]")) return;
    if (event.key === "Escape") setSide(undefined);
    // In a field, the browser takes back the letters.
    if (
      event.key.toLowerCase() !== "z" ||
      !(event.ctrlKey || event.metaKey) ||
      event.target instanceof HTMLInputElement
    )
      return;
    if (event.shiftKey) travel(history.redos, history.undos);
    else travel(history.undos, history.redos);
  };
  // The focus may be nowhere, as after the removal of a step.
  useEffect(() => {
    addEventListener("keydown", onKeyDown);
    return () => removeEventListener("keydown", onKeyDown);
  });
  return html`
    <div class="flow-editor">
      ${card(
        { title: name || t.flow.create, about: name ? t.configuration.reachedBy(reachedBy) : "", actions },
        html`
          ${
            !name &&
            html`<div class="filters">${field(
              t.common.name,
              input(shown.name, (typed) =>
                setEdit({ ...shown, name: typed.replace(/[^\w.+-]/g, (sign) => nameFrom(sign) || "-") }),
              ),
            )}</div>`
          }
          ${live && reachedBy.length === 0 && mayEdit && notice(html`<a href=${address("configuration", { kind: "number" })}>${t.flow.leadNumber}</a>`)}
          ${edit && name && edit.of !== json && notice(t.configuration.changedMeanwhile, "warn")}
          ${
            problems[""] &&
            notice(
              problems[""].map((message) => html`<p>${message}</p>`),
              "warn",
            )
          }
          ${drawn}`,
      )}
      ${title && html`<div class="side" ref=${panel} tabindex="-1" role="region" aria-label=${title}>${card({ title, actions: button(t.common.close, () => setSide(undefined), "small") }, content)}</div>`}
    </div>`;
}

/** @param {{ definition: Definition, name: string }} props */
function Existing({ definition, name }) {
  const settings = useCall("Settings.Show", {
    kind: "flow",
    name,
    tenant: tenant(),
    consistency: "CONSISTENCY_LINEARIZABLE",
  });
  return loaded(
    settings,
    ({ json }) => html`<${Editor} definition=${definition} name=${name} json=${json} others=${[]} />`,
  );
}

export function Flows() {
  useStore(drafts);
  const described = useCall("Settings.Describe", {}).data?.kinds.find((kind) => kind.key === "flow");
  const isNew = asked("new") !== "" && may("Config.Apply");
  const create =
    may("Config.Apply") &&
    html`<a class="button" href=${address("configuration", { tab: "flows", new: "yes" })}>${t.flow.create}</a> ${hasDraft("flow ") && !isNew && badge(t.configuration.draft, "accent")}`;
  return loaded(useCall("Flows.List", { tenant: tenant() }), ({ flows }) => {
    if (!described) return loading();
    const [definition, names] = [titled(described), flows.map((flow) => flow.name)];
    const name = isNew ? "" : asked("name") || names[0];
    if (name === undefined) return card({}, empty(t.configuration.noFlows, html`${t.flow.about}<br /><br />${create}`));
    const title = (/** @type {string} */ one) => (hasDraft(`flow ${one}`) ? `${one} (${t.configuration.draft})` : one);
    return html`
      ${
        names.length > 0 &&
        html`<div class="filters">${field(
          t.words.flow,
          select(
            name,
            (chosen) => ask({ name: chosen, new: "" }),
            optionsOf(names, isNew ? t.flow.create : undefined, title),
          ),
        )}${!isNew && create}</div>`
      }
      ${name ? html`<${Existing} key=${name} definition=${definition} name=${name} />` : html`<${Editor} definition=${definition} name="" json="" others=${names} />`}`;
  });
}
