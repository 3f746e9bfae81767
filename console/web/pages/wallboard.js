// The wallboard: the center for a screen that is read from across a room.

import { useEffect, useState } from "preact/hooks";
import { once } from "../lib/api.js";
import { center, worstFirst } from "../lib/center.js";
import { button, dialogForm, field, form, input, openDialog, Secret } from "../lib/controls.js";
import { count, timeOfDay, word } from "../lib/format.js";
import { queueName } from "../lib/names.js";
import { nameFrom } from "../lib/naming.js";
import { several } from "../lib/pickers.js";
import { ask, tenant } from "../lib/route.js";
import { may, ownPurview, wallToken } from "../lib/session.js";
import { useStore } from "../lib/store.js";
import { table } from "../lib/table.js";
import { chosenQueues, chosenTeam, teamName } from "../lib/teams.js";
import { card, html, loading, notice } from "../lib/ui.js";
import { t } from "../texts.js";
import { stateCounts, Tiles, useBoard } from "./board.js";
import { keyFigures, noQueues, queueColumns, verdictOf } from "./center.js";

/** @import { BoardReply, Load, Tile } from "../../api" */

const QUEUES_SHOWN = 5;
/** A wall has no scroll bar. Those who need attention come first. */
const TILES_SHOWN = 30;
const LINK_LASTS_MS = 3_650 * 86_400_000;

/** @param {string} token */
export const wallLink = (token) => `${location.origin}/#/wallboard?${new URLSearchParams({ token })}`;

function Clock() {
  const [nowMs, setNowMs] = useState(Date.now());
  useEffect(() => {
    const timer = setInterval(() => setNowMs(Date.now()), 1_000);
    return () => clearInterval(timer);
  }, []);
  return html`<time class="clock">${timeOfDay(nowMs, "short")}</time>`;
}

function SetUp() {
  const [queues, setQueues] = useState(chosenQueues() ?? []);
  const [screen, setScreen] = useState("");
  const createLink = async () => {
    if (!nameFrom(screen)) throw new Error(t.wall.needsName);
    const grant = { role: "wallboard", teams: chosenTeam() ? [chosenTeam()] : [], queues };
    const { token } = await once("Tokens.Create", {
      name: nameFrom(screen),
      grant,
      lasts_ms: LINK_LASTS_MS,
      tenant: tenant(),
    });
    openDialog(screen, html`${notice(t.wall.onlyOnce, "warn")}<${Secret} text=${wallLink(token)} />`);
  };
  // A form of its own, so that Enter in the screen's name creates the link.
  const forScreen = form(
    { submit: t.wall.createLink, run: createLink, look: "" },
    field(t.wall.screen, input(screen, setScreen), t.wall.screenHint),
  );
  return html`
    <p class="muted">${t.wall.about}</p>
    ${several("queue", t.queues.title, queues, setQueues)}
    ${may("Tokens.Create") && html`<div class="item">${forScreen}</div>`}
    ${dialogForm({ submit: t.wall.showHere, run: async () => ask({ queues: queues.join(",") }) }, null)}`;
}

/**
 * The agents of the wall's queues also serve others, and the figures of the queues leave those conversations out. The node
 * names no queue on such a tile.
 * @param {Tile} tile
 */
const isElsewhere = (tile) => tile.work === "busy" && tile.queue === "";

/**
 * The tiles, and how many agents are in each state.
 * @param {BoardReply} board
 * @param {boolean} isOfSomeQueues
 */
function people(board, isOfSomeQueues) {
  const elsewhere = isOfSomeQueues ? board.tiles.filter(isElsewhere) : [];
  const tiles = board.tiles
    .slice(0, TILES_SHOWN)
    .map((tile) => (elsewhere.includes(tile) ? { ...tile, work: "elsewhere" } : tile));
  const { busy = 0, ...others } = board.states;
  const states = busy > elsewhere.length ? { ...others, busy: busy - elsewhere.length } : others;
  return {
    tiles: html`<${Tiles} tiles=${tiles} isWall />`,
    counts: html`
      ${stateCounts({ ...board, states })}
      ${elsewhere.length > 0 && html`<p class="counts"><span class="strong">${count(elsewhere.length)}</span> <span class="muted">${word("elsewhere")}</span></p>`}`,
  };
}

export function Wallboard() {
  const [shown, board] = [useStore(center), useBoard().data];
  // A screen's link names its queues and teams only in its token.
  const queues = chosenQueues() ?? ownPurview().queues;
  const teams = chosenTeam() ? [chosenTeam()] : ownPurview().teams;
  const title = [...teams.map(teamName), ...queues.map(queueName)].join(" · ");
  const head = html`<h1 class=${title ? "" : "unseen"}>${title || t.center.wallboard}</h1>`;
  if (!shown) return html`${head}${loading()}`;
  const name = {
    title: t.common.queue,
    cell: (/** @type {Load} */ load) => html`<span class="strong">${queueName(load.queue)}</span>`,
  };
  const columns = queueColumns(shown.nowMs)
    .with(0, name)
    .map(({ sort: _, ...column }) => column);
  const rows = worstFirst(shown).slice(0, QUEUES_SHOWN);
  const agents = board && people(board, queues.length > 0);
  return html`<div class="stack">
    <div class="row nowrap">${head}<div class="live grow" data-index=${shown.index}>${verdictOf(shown)}</div><${Clock} /></div>
    ${keyFigures(shown)}
    <div class="live">${card({ isFlush: true }, table({ label: t.queues.title, columns, rows, id: (load) => load.queue, none: noQueues() }))}</div>
    ${agents?.tiles}
    <div class="row nowrap">
      <div class="grow live row counts">${agents?.counts}</div>
      ${!wallToken && button(t.wall.setUp, () => openDialog(t.center.wallboard, html`<${SetUp} />`))}
    </div>
  </div>`;
}
