// How well a browser's line has carried a call.

import { t } from "../texts.js";

/** @import { LineQuality } from "../../api" */

/** From here on, people notice it. */
const POOR = { loss_percent: 3, jitter_ms: 30, round_trip_ms: 300 };

const number = new Intl.NumberFormat(document.documentElement.lang, { maximumFractionDigits: 1 });

/** @param {LineQuality} line */
export const qualityWords = ({ loss_percent, jitter_ms, round_trip_ms }) =>
  t.phone.quality(
    number.format(loss_percent),
    number.format(Math.round(jitter_ms)),
    round_trip_ms === undefined ? "" : number.format(Math.round(round_trip_ms)),
  );

/** @param {LineQuality} line */
export const isPoor = ({ loss_percent, jitter_ms, round_trip_ms = 0 }) =>
  loss_percent >= POOR.loss_percent || jitter_ms >= POOR.jitter_ms || round_trip_ms >= POOR.round_trip_ms;
