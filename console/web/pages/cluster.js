// Nodes, what more may fail, the links between sites, and trunks.

import { forPeople } from "../lib/advice.js";
import { call, once } from "../lib/api.js";
import { action, confirmed, openDialog } from "../lib/controls.js";
import { count, NONE, word } from "../lib/format.js";
import { useCall } from "../lib/reading.js";
import { may } from "../lib/session.js";
import { figure, table } from "../lib/table.js";
import { badge, card, empty, html, loaded, notice, page, verdict } from "../lib/ui.js";
import { t } from "../texts.js";
import { awayText } from "./center.js";
import { ClusterPicture } from "./cluster-picture.js";

/** @import { Node, NodeLink, RelayLink, StatusReply, Trunk } from "../../api" */
/** @import { Column } from "../lib/table.js" */
/** @import { View } from "../lib/ui.js" */

const PACE = { everyMs: 2_000 };
/** Below this estimate, many listeners are dissatisfied (ITU-T G.109). */
const MOS_MIN = 3.6;

/** @param {StatusReply} status */
function verdictOf({ as_of, quorum, nodes, version, clock_offset_ms }) {
  if (!quorum) return null;
  const leader = nodes.find((node) => node.role === "leader")?.name;
  const detail = [
    leader ? t.cluster.leads(leader) : t.cluster.noLeader,
    t.cluster.version(version),
    clock_offset_ms ? t.cluster.clockOff : "",
  ].join(" ");
  if (as_of?.alone) return verdict(t.alone.nodesUnknown, "", t.cluster.version(version));
  if (quorum.cut_off || quorum.up < quorum.majority) return verdict(t.center.noMajority, "bad", detail);
  const isWhole = quorum.up === quorum.voters && quorum.spare > 0 && quorum.regions_needed.length === 0;
  return verdict(t.cluster.tolerates(quorum), isWhole ? "good" : "warn", detail);
}

/** @param {Node} node */
function nodeActions({ id, name, role, state, takes_calls_why }) {
  if (state !== "up") return null;
  const lead = {
    title: t.cluster.leadTitle(name),
    about: t.cluster.leadAbout,
    run: () => once("Cluster.TransferLeader", { to: id }),
  };
  const drain = {
    title: t.cluster.drainTitle(name),
    about: t.cluster.drainAbout,
    run: () => call("Cluster.Drain", { node: id, duty: "DUTY_DRAINING" }),
  };
  return html`
    ${role === "voter" && confirmed(t.cluster.lead, lead, "small")}
    ${takes_calls_why === "draining" ? action(t.cluster.serve, () => call("Cluster.Drain", { node: id, duty: "DUTY_SERVING" }), "small") : confirmed(t.cluster.drain, drain, "small")}`;
}

/** @returns {(Column<Node> | false)[]} */
const nodeColumns = () => [
  { title: t.cluster.node, cell: (node) => html`<span class="strong">${node.name}</span>` },
  { title: t.common.site, cell: (node) => html`${node.site} <span class="muted">${node.region}</span>` },
  {
    title: t.cluster.role,
    cell: (node) => (node.role === "leader" ? badge(word(node.role), "accent") : word(node.role)),
  },
  { title: t.common.state, cell: (node) => (node.state === "up" ? word(node.state) : badge(word(node.state), "bad")) },
  {
    title: t.cluster.takesCalls,
    cell: ({ takes_calls, takes_calls_why: why }) =>
      why ? badge(`${word(takes_calls)}: ${word(why)}`, "warn") : word(takes_calls),
  },
  figure(t.cluster.legs, (node) => node.legs),
  figure(t.cluster.sync, (node) => node.fitness?.sync_us, milliseconds),
  figure(
    t.cluster.freeDisk,
    (node) => node.fitness?.free_bytes,
    (bytes) => (bytes === undefined ? NONE : t.units.gigabytes(count(bytes / 1e9))),
  ),
  may("Cluster.Drain") && { title: t.common.actions, kind: "actions", cell: nodeActions },
];

/** @param {number | undefined} us */
const milliseconds = (us) =>
  us === undefined
    ? NONE
    : t.units.milliseconds(
        (us / 1_000).toLocaleString(undefined, { maximumFractionDigits: 1, minimumFractionDigits: 1 }),
      );

/**
 * From each to each.
 * @template {{ from: string, to: string }} T
 * @param {string} label
 * @param {T[]} links
 * @param {(link: T) => View} show
 */
function matrix(label, links, show) {
  const names = [...new Set(links.flatMap((link) => [link.from, link.to]))].sort();
  /** @type {(to: string) => Column<string>} */
  const column = (to) => ({
    title: to,
    kind: "number",
    cell: (from) => {
      const link = links.find((one) => one.from === from && one.to === to);
      return link ? show(link) : html`<span class="muted">${from === to ? "·" : t.cluster.unknown}</span>`;
    },
  });
  const columns = [{ title: t.cluster.fromTo, cell: (/** @type {string} */ from) => from }, ...names.map(column)];
  return table({ label, columns, rows: names, id: (name) => name, none: empty(t.cluster.noLinks) });
}

/** @param {NodeLink} link */
const roundTrip = (link) =>
  link.round_trip_us === undefined ? badge(t.cluster.noAnswer, "bad") : milliseconds(link.round_trip_us);

/** @param {RelayLink} link */
function quality({ up, through, mos = 0, lost, sent }) {
  if (through) return badge(t.cluster.through(through), "warn");
  if (!up) return badge(t.cluster.linkDown, "bad");
  const text = t.cluster.quality(mos.toFixed(1), ((100 * lost) / Math.max(1, sent)).toFixed(1));
  return mos < MOS_MIN ? badge(text, "warn") : text;
}

/** @param {string} name */
export async function testTrunk(name) {
  const { findings } = await call("Trunks.Test", { name });
  const tones = /** @type {Record<string, "bad" | "warn">} */ ({ failed: "bad", warning: "warn" });
  const list = findings.map(
    (one) =>
      html`<li>${badge(word(one.verdict), tones[one.verdict])} <span class="muted">${one.node}</span> ${forPeople(one.text)}</li>`,
  );
  openDialog(
    t.cluster.testOf(name),
    html`<ol class="events">${list}</ol><form method="dialog"><button type="submit">${t.common.close}</button></form>`,
  );
}

/** @returns {(Column<Trunk> | false)[]} */
const trunkColumns = () => [
  { title: t.cluster.trunk, cell: (trunk) => html`<span class="strong">${trunk.name}</span>` },
  {
    title: t.cluster.registration,
    cell: ({ registration }) =>
      ["", "registered"].includes(registration) ? word(registration) || NONE : badge(word(registration), "warn"),
  },
  {
    title: t.cluster.reachedBy,
    cell: (trunk) =>
      html`${trunk.reached_by.join(", ")} ${trunk.unreached_by.length > 0 && badge(t.cluster.notBy(trunk.unreached_by.join(", ")), "bad")}`,
  },
  figure(t.cluster.calls, (trunk) => trunk.calls),
  may("Trunks.Test") && {
    title: t.common.actions,
    kind: "actions",
    cell: (trunk) => action(t.cluster.test, () => testTrunk(trunk.name), "small"),
  },
];

export function ClusterPage() {
  const status = useCall("Cluster.Status", {}, PACE);
  // Only the leader knows the disks of all nodes, and asking it needs a majority.
  const hasMajority = status.data?.quorum?.cut_off === false;
  const health = useCall("Cluster.Status", hasMajority ? { consistency: "CONSISTENCY_LINEARIZABLE" } : null, {
    everyMs: 10_000,
  });
  const links = useCall("Cluster.Links", {}, PACE);
  const trunks = useCall("Trunks.List", {}, PACE);
  const backUp = async () => t.cluster.backedUp((await once("Cluster.Backup", {})).directory);
  const nodes = loaded(status, (now) => {
    const withHealth = (/** @type {Node} */ node) => ({
      ...node,
      fitness: health.data?.nodes.find((other) => other.id === node.id)?.fitness,
    });
    const rows = now.nodes.filter((node) => node.state !== "removed").map(withHealth);
    const warnings = now.warnings?.map(({ node, message }) =>
      notice(`${node && `${node}: `}${forPeople(message)}`, "warn"),
    );
    const away = now.away_sites?.map((site) => notice(awayText(site), "warn"));
    return html`${verdictOf(now)}${away}${warnings}<${ClusterPicture} />${card({ title: t.cluster.nodes, isFlush: true }, table({ label: t.cluster.nodes, columns: nodeColumns(), rows, id: (node) => node.name, none: "" }))}`;
  });
  return page(
    {
      title: t.cluster.title,
      command: "tandem cluster status",
      actions: may("Cluster.Backup") && action(t.cluster.backUp, backUp),
    },
    html`
      ${nodes}
      <div class="columns">
        ${card(
          { title: t.cluster.roundTrips, about: t.cluster.roundTripsAbout, isFlush: true },
          loaded(links, (all) => matrix(t.cluster.roundTrips, all.nodes, roundTrip)),
        )}
        ${card(
          { title: t.cluster.audio, about: t.cluster.audioAbout, isFlush: true },
          loaded(links, (all) => matrix(t.cluster.audio, all.relays, quality)),
        )}
      </div>
      ${card(
        { title: t.cluster.trunks, isFlush: true },
        loaded(trunks, (all) =>
          table({
            label: t.cluster.trunks,
            columns: trunkColumns(),
            rows: all.trunks,
            id: (trunk) => trunk.name,
            none: empty(t.cluster.noTrunks, t.cluster.noTrunksAdvice),
          }),
        ),
      )}`,
  );
}
