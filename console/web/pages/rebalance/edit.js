// The levers of a plan: the sites' weights, and agents' queues. A site is drained and reopened here too.

import { h } from "preact";
import { useState } from "preact/hooks";
import { change } from "../../lib/api.js";
import { center } from "../../lib/center.js";
import { button, dialogForm, field, input, numberInput, openDialog, select } from "../../lib/controls.js";
import { count, percent } from "../../lib/format.js";
import { useCall } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { Store } from "../../lib/store.js";
import { html, loaded, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { siteState } from "../center.js";

/** @import { MembershipChange, Site } from "../../../api" */

/** The moves with which another page opens this one. */
export const handedOver = new Store(/** @type {MembershipChange[]} */ ([]));

const WEIGHT_MAX = 100;

/** @param {{ site: Site, state: string, label: string }} props */
function SiteChange({ site, state, label }) {
  const wanted = { site: site.name, state };
  const preview = useCall("Queues.PreviewChange", { set_site_state: wanted, tenant: tenant() });
  const run = async () => t.rebalance.siteChanged((await change("Sites.SetState", wanted)).moved);
  return dialogForm(
    { submit: label, run, isDisabled: !preview.data },
    html`
      <p>${state === "open" ? t.rebalance.reopenAbout : t.rebalance.drainAbout(count(site.waiting), count(site.talking))}</p>
      ${loaded(preview, ({ warnings }) => warnings.map((warning) => notice(warning, "warn")))}`,
  );
}

/**
 * @param {Site[]} sites
 * @param {Record<string, number>} wanted
 * @param {(wanted: Record<string, number>) => void} setWanted
 */
export function siteWeights(sites, wanted, setWanted) {
  const weightOf = (/** @type {Site} */ site) =>
    (Object.hasOwn(wanted, site.name) ? wanted[site.name] : undefined) ?? site.weight;
  const sum = sites.filter((site) => site.state === "open").reduce((all, site) => all + weightOf(site), 0);
  return sites.map((site) => {
    const set = (/** @type {string} */ text) =>
      setWanted({ ...wanted, [site.name]: Math.max(0, Math.min(WEIGHT_MAX, Math.round(Number(text)))) });
    const [state, label] =
      site.state === "open" ? ["draining", t.rebalance.drain(site.name)] : ["open", t.rebalance.reopen(site.name)];
    const range = { min: 0, max: WEIGHT_MAX, "aria-label": t.rebalance.weightOf(site.name) };
    const share = site.state === "open" && sum > 0 ? (1e6 * weightOf(site)) / sum + 5_000 : 0;
    return html`
      <div class="weight" key=${site.name}>
        <div class="row">
          <span class="strong">${site.name}</span>
          ${(site.state !== "open" || site.nodes.length === 0) && siteState(site)}
          <span class="muted grow">${t.rebalance.siteNow(count(site.agents_ready), count(site.agents_logged_in))}</span>
          ${may("Sites.SetState") && button(label, () => openDialog(label, h(SiteChange, { site, state, label })), "small")}
        </div>
        <div class="row">
          ${input(String(weightOf(site)), set, { ...range, type: "range", class: "grow" })}
          ${numberInput(String(weightOf(site)), set, range)}
          <span class="share ${weightOf(site) === site.weight ? "muted" : "strong"}" title=${t.rebalance.share}>${percent(share)}</span>
        </div>
      </div>`;
  });
}

/** @param {{ moves: MembershipChange[], setMoves: (moves: MembershipChange[]) => void }} props */
function AgentMoves({ moves, setMoves }) {
  const [agent, setAgent] = useState("");
  const [way, setWay] = useState("join");
  const [queue, setQueue] = useState("");
  const found =
    useCall("Agents.List", { search: agent, tenant: tenant(), page_size: 20 }, { afterMs: 150 }).data?.agents ?? [];
  const queues = (way === "leave" && found.find((row) => row.name === agent)?.queues) || [
    ...(center.value?.queues.keys() ?? []),
  ];
  /** @param {Event} event */
  const add = (event) => {
    event.preventDefault();
    const [who, where] = [agent.trim(), queue.trim()];
    const others = moves.filter((move) => move.agent !== who || ![...move.join, ...move.leave].includes(where));
    setMoves([...others, { agent: who, join: way === "join" ? [where] : [], leave: way === "leave" ? [where] : [] }]);
    setAgent("");
  };
  const chip = (/** @type {MembershipChange} */ move) => {
    const text = t.rebalance.move(move);
    return html`<li class="chip">${text}${button("×", () => setMoves(moves.filter((other) => other !== move)), "", { "aria-label": t.common.removeThis(text) })}</li>`;
  };
  return html`
    <form class="filters narrow" onSubmit=${add}>
      ${field(t.common.agent, input(agent, setAgent, { list: "agent-names", required: true }))}
      ${field(
        t.rebalance.way,
        select(way, setWay, [
          ["join", t.rebalance.joins],
          ["leave", t.rebalance.leaves],
        ]),
      )}
      ${field(t.common.queue, input(queue, setQueue, { list: "queue-names", required: true }))}
      <button type="submit">${t.common.add}</button>
      <datalist id="agent-names">${found.map((row) => html`<option value=${row.name}>${row.site}: ${row.queues.join(", ")}</option>`)}</datalist>
      <datalist id="queue-names">${queues.map((name) => html`<option value=${name} />`)}</datalist>
    </form>
    ${moves.length > 0 && html`<ul class="row">${moves.map(chip)}</ul>`}`;
}

/**
 * @param {MembershipChange[]} moves
 * @param {(moves: MembershipChange[]) => void} setMoves
 */
export const agentMoves = (moves, setMoves) => h(AgentMoves, { moves, setMoves });
