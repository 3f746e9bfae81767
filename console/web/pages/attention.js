// Calls that need a supervisor now. They stand above every page, and each new one makes a sound.

import { useEffect, useRef } from "preact/hooks";
import { center } from "../lib/center.js";
import { duration } from "../lib/format.js";
import { agentName, queueName } from "../lib/names.js";
import { address } from "../lib/route.js";
import { may } from "../lib/session.js";
import { chime } from "../lib/sound.js";
import { useStore } from "../lib/store.js";
import { html } from "../lib/ui.js";
import { t } from "../texts.js";
import { superviseButtons } from "./contacts/supervise.js";

/** @import { Attention as Call } from "../../api" */

const CALLS_ON_THE_WALL = 3;

/** @param {Call} call */
const keyOf = ({ kind, contact }) => `${kind} ${contact}`;

/** @param {{ isWall: boolean }} props */
export function Attention({ isWall }) {
  const calls = useStore(center)?.attention ?? [];
  const heard = useRef(/** @type {string[]} */ ([]));
  useEffect(() => {
    const urgent = calls.filter((call) => call.kind !== "hold").map(keyOf);
    if (urgent.some((key) => !heard.current.includes(key)) && may("Conversations.Supervise")) chime();
    heard.current = urgent;
  });
  /** @param {Call} call */
  const line = (call) => {
    const { kind, contact, agent, queue, for_ms } = call;
    const to = kind === "emergency" ? address("center") : address("contacts", { id: contact });
    const text = t.attention[kind]?.(agentName(agent));
    return html`
      <li key=${keyOf(call)} class="notice row ${kind === "emergency" ? "bad" : "warn"}">
        <span class="grow">${isWall ? text : html`<a class="strong" href=${to}>${text}</a>`} <span aria-live="off">${[queueName(queue), duration(for_ms)].filter(Boolean).join(" · ")}</span></span>
        ${kind === "help" && !isWall && superviseButtons(contact, ["listen", "whisper", "join"])}
      </li>`;
  };
  const unfolded = isWall ? CALLS_ON_THE_WALL : 1;
  const folded = calls.slice(unfolded);
  return html`
    <div id="attention" class="live" role="status">${
      calls.length > 0 &&
      html`<ul>${calls.slice(0, unfolded).map(line)}</ul>
        ${folded.length > 0 && html`<details><summary>${t.common.andMore(folded.length)}</summary><ul>${folded.map(line)}</ul></details>`}`
    }</div>`;
}
