// The plan of a change, which is seen before it is applied.

import { h } from "preact";
import { useState } from "preact/hooks";
import { forPeople } from "../../lib/advice.js";
import { call, change } from "../../lib/api.js";
import { cancel, dialogForm, field, input, openDialog } from "../../lib/controls.js";
import { NONE, word } from "../../lib/format.js";
import { tenant } from "../../lib/route.js";
import { badge, html, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { ConfigApplied, ConfigChange, ConfigPlan, ConfigProblem } from "../../../api" */

const CHANGES_SHOWN = 100;

/** @param {ConfigChange[]} changes */
export const changeList = (changes) => html`
  <ul class="list changes" tabindex="0" aria-label=${t.rebalance.changes}>
    ${changes.slice(0, CHANGES_SHOWN).map(
      ({ kind, name, action, fields }) => html`
      <li>
        <p>${badge(word(action), action === "remove" ? "bad" : action === "add" ? "accent" : "")} ${word(kind)} <span class="strong">${name}</span></p>
        ${fields.map(({ key, before, after }) => html`<p class="diff"><code>${key}</code>${before !== undefined && html` <del>${before}</del> →`} <ins>${after ?? NONE}</ins></p>`)}
      </li>`,
    )}
    ${changes.length > CHANGES_SHOWN && html`<li class="muted">${t.common.andMore(changes.length - CHANGES_SHOWN)}</li>`}
  </ul>`;

/**
 * @param {ConfigProblem[]} problems
 * @param {"bad" | "warn"} tone
 */
export const problemList = (problems, tone) =>
  problems.length > 0 &&
  notice(
    problems
      .slice(0, CHANGES_SHOWN)
      .map(({ line, message }) => html`<p>${line > 0 && `${t.configuration.line(line)} `}${forPeople(message)}</p>`),
    tone,
  );

/** @param {{ plans: ConfigPlan[], apply: (comment: string) => Promise<ConfigApplied> }} props */
function Confirmation({ plans, apply }) {
  const [comment, setComment] = useState("");
  const [problems, changes] = [plans.flatMap((plan) => plan.problems), plans.flatMap((plan) => plan.changes)];
  if (problems.length > 0)
    return html`<p>${t.configuration.correctFirst}</p>${problemList(problems, "bad")}<p>${cancel()}</p>`;
  if (changes.length === 0) return html`<p>${t.configuration.nothingChanges}</p><p>${cancel()}</p>`;
  const warnings = plans.flatMap((plan) => plan.warnings);
  // These come with every plan until a carrier takes emergency calls, and would bury the others.
  const standing = warnings.filter((warning) => warning.lacks_emergency_trunk);
  const skills = [...new Set(plans.flatMap((plan) => plan.new_skills))];
  const effects = plans.flatMap(({ impact, flows }) => [
    ...(impact ? t.configuration.impact(impact) : []),
    ...flows.filter((flow) => flow.fate !== "goes-on").map(t.configuration.flowImpact),
  ]);
  return dialogForm(
    {
      submit: t.configuration.apply(changes.length),
      run: async () => t.configuration.applied((await apply(comment)).version),
    },
    html`
      ${changeList(changes)}
      ${problemList(
        warnings.filter((one) => !standing.includes(one)),
        "warn",
      )}
      ${skills.length > 0 && notice(t.configuration.newSkills(skills.join(", ")))}
      ${standing.length > 0 && html`<details class="notice warn"><summary>${t.emergencies.outOfReach}</summary>${standing.map(({ message }) => html`<p>${forPeople(message)}</p>`)}</details>`}
      <p class="muted">${effects.join(" ") || t.configuration.noImpact}</p>
      ${field(t.configuration.comment, input(comment, setComment, { maxlength: 120, spellcheck: true }))}`,
  );
}

/**
 * Shows plans, and applies them if the user says so.
 * @param {ConfigPlan[]} plans
 * @param {(comment: string) => Promise<ConfigApplied>} apply
 */
export const confirmPlans = (plans, apply) => openDialog(t.configuration.plan, h(Confirmation, { plans, apply }));

/**
 * Plans one document. It is refused if the configuration changes between the plan and the confirmation.
 * @param {string} text
 * @param {object} how
 * @param {boolean} [how.prune]
 * @param {boolean} [how.isNew]
 * @param {() => void} [how.applied]
 * @param {(problems: ConfigProblem[]) => void} [how.mark] Of a form, which shows the problems at its fields.
 */
export async function planDocument(text, { prune = false, isNew = false, applied, mark }) {
  const request = { documents: [{ name: "console", text }], prune, tenant: tenant() };
  const plan = await call("Config.Plan", request);
  const taken = isNew && plan.changes.find(({ action }) => action !== "add");
  if (taken) throw new Error(t.configuration.exists(taken.name));
  mark?.(plan.problems);
  if (mark && plan.problems.length > 0) return;
  // The user of a form has never seen the lines of its document.
  for (const warning of mark ? plan.warnings : []) warning.line = 0;
  confirmPlans([plan], async (comment) => {
    const reply = await change("Config.Apply", { ...request, comment, base_version: plan.base_version });
    applied?.();
    return reply;
  });
}
