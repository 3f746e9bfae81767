// What the pages of reviews share.

import { filter, optionsOf, select } from "../../lib/controls.js";
import { formTitle } from "../../lib/filled.js";
import { useCall } from "../../lib/reading.js";
import { address, tenant } from "../../lib/route.js";
import { may, ownAgent } from "../../lib/session.js";
import { badge, html } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { Form } from "../../../api" */
/** @import { Tone } from "../../lib/ui.js" */

/** @type {Record<string, Tone>} */
const TONES = { open: "accent", disputed: "warn", agreed: "good", settled: "good" };

/** @param {{ state: string }} review */
export const stateBadge = ({ state }) => badge(t.reviews.states[state] ?? state, TONES[state]);

/** @param {{ cause: string }} review */
export const causeText = ({ cause }) => t.reviews.causes[cause] ?? cause;

/** @param {string} id */
export const which = (id) => ({ id, agent: ownAgent(), tenant: tenant() });

/** `undefined` until they are read, and for an agent. */
export const useScorecards = () =>
  useCall("Forms.List", may("Forms.List") ? { purpose: "scorecard", tenant: tenant() } : null).data?.forms;

/**
 * @param {Form[] | undefined} scorecards
 * @param {string} name
 */
export const scorecardTitle = (scorecards, name) =>
  formTitle(scorecards?.find((form) => form.name === name) ?? { title: name });

/**
 * @param {Form[]} scorecards
 * @param {string} [none]
 */
export const scorecardOptions = (scorecards, none) =>
  optionsOf(
    scorecards.map(({ name }) => name),
    none,
    (name) => scorecardTitle(scorecards, name),
  );

/** @param {Form[] | undefined} scorecards */
export const scorecardFilter = (scorecards) =>
  !!scorecards?.length &&
  filter(t.reviews.scorecard, "form", (value, set) => select(value, set, scorecardOptions(scorecards, t.common.all)));

export const newScorecard = () =>
  may("Forms.Put") &&
  html`<a class="button" href=${address("forms", { new: "scorecard" })}>${t.forms.create.scorecard}</a>`;

/** An agent has no sidebar. */
export const toDesk = () => ownAgent() && html`<a class="button" href=${address("desk")}>${t.reviews.toDesk}</a>`;
