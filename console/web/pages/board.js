// A supervisor's board: a tile for each agent at work.

import { useRef } from "preact/hooks";
import { atLevel, toneOf } from "../lib/alerts.js";
import { change } from "../lib/api.js";
import { center } from "../lib/center.js";
import { action } from "../lib/controls.js";
import { command, count, duration, reasonWords, word } from "../lib/format.js";
import { queueName } from "../lib/names.js";
import { isPoor, qualityWords } from "../lib/quality.js";
import { useCall } from "../lib/reading.js";
import { address, tenant } from "../lib/route.js";
import { may } from "../lib/session.js";
import { useStore } from "../lib/store.js";
import { chosenQueues, chosenTeam, narrowing } from "../lib/teams.js";
import { badge, card, empty, html, loaded, page } from "../lib/ui.js";
import { t } from "../texts.js";
import { EmergencyCalls, keyFigures, shortcuts } from "./center.js";
import { ownPhone, superviseButtons } from "./contacts/supervise.js";
import { PhoneOffer } from "./phone/offer.js";

/** @import { BoardReply, Tile } from "../../api" */

const RESTING = ["not-ready", "paused", "wrap-up"];
const STATES = ["ready", "offered", "busy", "asked", "serving", ...RESTING, "logged-out"];

/** @param {Tile} tile */
function stateOf({ work, reason, on_hold_ms, lacks_phone, asks_for_help }) {
  if (asks_for_help) return badge(t.board.asksForHelp, "warn");
  if (on_hold_ms !== undefined) return badge(t.desk.onHold(duration(on_hold_ms)));
  if (work === "ready") return lacks_phone ? badge(t.agents.noPhone, "warn") : badge(word(work), "good");
  return badge(reason ? reasonWords(reason) : word(work), RESTING.includes(work) ? "" : "accent");
}

/** @param {Tile} tile */
const actionsOf = ({ agent, work, contact }) => html`
  ${work === "busy" && contact && superviseButtons(contact, ["listen", "whisper"])}
  ${RESTING.includes(work) && may("Agents.Release") && action(t.agents.makeReady, () => change("Agents.SetReady", { name: agent, tenant: tenant() }), "small")}`;

/** @param {{ tiles: Tile[], isWall?: boolean }} props */
export function Tiles({ tiles, isWall }) {
  const [own, order] = [useRef(/** @type {HTMLElement | null} */ (null)), useRef(/** @type {string[]} */ ([]))];
  const places = new Map(order.current.map((agent, at) => [agent, at]));
  const placeOf = (/** @type {Tile} */ tile) => places.get(tile.agent) ?? places.size;
  // Somebody is about to click, so every tile keeps its place.
  const isHeld = !isWall && own.current?.matches(":hover, :has(:focus-visible)");
  const shown = isHeld ? tiles.toSorted((one, other) => placeOf(one) - placeOf(other)) : tiles;
  order.current = shown.map((tile) => tile.agent);
  const draw = (/** @type {Tile} */ tile) => {
    const name = tile.display_name || tile.agent;
    return html`
      <li key=${tile.agent} data-id=${tile.agent} class="person ${tile.work} ${toneOf(tile.level) || (tile.asks_for_help ? "warn" : "")}">
        <p class="row nowrap">
          <span class="grow strong" title=${name}>${isWall ? name : html`<a href=${address("agents", { agent: tile.agent })}>${name}</a>`}</span>
          ${atLevel(duration(tile.in_state_ms), tile.level)}
        </p>
        <p class="row nowrap">${stateOf(tile)}<span class="grow muted">${queueName(tile.queue)}</span>${tile.then && html`<span class="muted" title=${t.agents.afterwards}>→ ${word(tile.then)}</span>`}</p>
        ${tile.line && !isWall && html`<p class="hint" title=${t.phone.lines}>${isPoor(tile.line) ? badge(qualityWords(tile.line), "warn") : qualityWords(tile.line)}</p>`}
        ${!isWall && may("Agents.Release") && html`<p class="row doing">${actionsOf(tile)}</p>`}
      </li>`;
  };
  return html`<ul class="people live" ref=${own} aria-label=${t.agents.title}>${shown.map(draw)}</ul>`;
}

export const useBoard = () => useCall("Teams.Board", { ...narrowing(), queues: chosenQueues() }, { everyMs: 1_000 });

/** @param {BoardReply} board */
export const stateCounts = ({ states }) => html`
  <p class="row counts">${STATES.map((state) => states[state] && html`<span><span class="strong">${count(states[state])}</span> <span class="muted">${word(state)}</span></span>`)}</p>`;

export function BoardPage() {
  const shown = useStore(center);
  const tiles = loaded(useBoard(), (board) => {
    if (board.tiles.length === 0) return card({}, empty(t.board.nobody, t.board.nobodyAdvice));
    const atWork = Object.entries(board.states).reduce(
      (sum, [state, amount]) => sum + (state === "logged-out" ? 0 : amount),
      0,
    );
    return html`
      ${stateCounts(board)}
      <${Tiles} tiles=${board.tiles} />
      ${atWork > board.tiles.length && html`<p class="hint">${t.board.someOf(count(board.tiles.length), count(atWork))}</p>`}`;
  });
  return page(
    {
      title: t.board.title,
      command: command("agent list", { team: chosenTeam() }),
      actions: html`${may("Conversations.Supervise") && html`<${PhoneOffer} agent=${ownPhone()} />`}${shortcuts()}`,
    },
    html`<${EmergencyCalls} />${shown && keyFigures(shown)}${tiles}`,
  );
}
