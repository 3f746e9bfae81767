// Alerts in words, and the colours that they give to figures.

import { t } from "../texts.js";
import { center } from "./center.js";
import { count, duration } from "./format.js";
import { agentName, queueName } from "./names.js";
import { html } from "./ui.js";

/** @import { Alert } from "../../api" */
/** @import { Tone, View } from "./ui.js" */

/** @param {string} measure */
export const unitOf = (measure) =>
  measure === "waiting" ? "contacts" : measure === "service-level" ? "percent" : "seconds";

/** @type {(measure: string, amount: number) => string} */
export const amountText = (measure, amount) =>
  ({ contacts: count(amount), percent: t.units.percent(amount), seconds: duration(amount * 1_000) })[unitOf(measure)];

/** @type {(level: string) => Tone} */
export const toneOf = (level) => (level === "red" ? "bad" : level === "amber" ? "warn" : "");

/** @param {Alert} alert */
export const subjectOf = ({ agent, queue }) => (agent ? agentName(agent) : queueName(queue));

/** @param {Alert} alert */
export const alertId = ({ rule, agent, queue }) => `${rule} ${agent || queue}`;

/**
 * A figure in the colour of a level. It also gets a sign and a word, for those who cannot tell colours apart.
 * @param {View} figure
 * @param {string} [level]
 */
export const atLevel = (figure, level) =>
  level
    ? html`<span class="alerted ${toneOf(level)}" title=${t.alerts.levels[level]}><span class="unseen">${t.alerts.levels[level]}: </span>${figure}</span>`
    : figure;

/**
 * A figure in the colour of the worst alert that has these fields. The node sends the red ones first.
 * @param {View} figure
 * @param {{ measure?: string, queue?: string, agent?: string }} fields
 */
export function alerted(figure, { measure, queue, agent }) {
  const fits = (/** @type {Alert} */ alert) =>
    (measure ?? alert.measure) === alert.measure &&
    (queue ?? alert.queue) === alert.queue &&
    (agent ?? "") === alert.agent;
  return atLevel(figure, center.value?.alerts.find(fits)?.level);
}
