// The sites and their links as a picture, and beside it how calls and waits have gone since the page was opened.

import { useRef } from "preact/hooks";
import { center, longestWaitMs } from "../lib/center.js";
import { chart } from "../lib/charts.js";
import { count, duration, timeOfDay, word } from "../lib/format.js";
import { useCall } from "../lib/reading.js";
import { useStore } from "../lib/store.js";
import { card, html, loading } from "../lib/ui.js";
import { t } from "../texts.js";

/** @import { LinksReply, Node, Site } from "../../api" */
/** @import { Center } from "../lib/center.js" */
/** @typedef {{ x: number, y: number }} Point */

const [WIDTH, HEIGHT, BOX_WIDTH, BOX_HEIGHT] = [560, 340, 156, 66];
const SAMPLE_EVERY_MS = 1_000;
const SAMPLES_MAX = 180;

/**
 * The sites stand on an ellipse, the first at the top.
 * @param {number} at
 * @param {number} all
 * @returns {Point}
 */
function placeOf(at, all) {
  if (all === 1) return { x: WIDTH / 2, y: HEIGHT / 2 };
  const angleOf = (/** @type {number} */ nth) => (2 * Math.PI * nth) / all - (all === 2 ? Math.PI / 2 : 0);
  const lowest = Math.max(0.01, ...Array.from({ length: all }, (_, nth) => -Math.cos(angleOf(nth))));
  const down = all === 2 ? 0.5 : (1 - Math.cos(angleOf(at))) / (1 + lowest);
  return {
    x: WIDTH / 2 + (Math.sin(angleOf(at)) * (WIDTH - BOX_WIDTH - 8)) / 2,
    y: 4 + BOX_HEIGHT / 2 + down * (HEIGHT - BOX_HEIGHT - 8),
  };
}

/**
 * @param {Site[]} sites
 * @param {Node[]} nodes
 * @param {LinksReply | undefined} links
 */
function map(sites, nodes, links) {
  const nodesOf = (/** @type {Site} */ site) => nodes.filter((node) => node.site === site.name);
  const isUp = (/** @type {Site} */ site) => nodesOf(site).some((node) => node.state === "up");
  /** @type {(one: Site, other: Site, from: Point, to: Point) => import("../lib/ui.js").View} */
  const link = (one, other, from, to) => {
    const [here, there] = [one, other].map((site) => nodesOf(site).flatMap((node) => [node.name, node.relay]));
    const joins = (/** @type {{ from: string, to: string }} */ own) =>
      [here, there].every((end) => end?.includes(own.from) || end?.includes(own.to));
    const [trips, relays] = [links?.nodes.filter(joins) ?? [], links?.relays.filter(joins) ?? []];
    const tripUs = trips.find((trip) => trip.round_trip_us !== undefined)?.round_trip_us;
    const isDown = !isUp(one) || !isUp(other) || (trips.length > 0 && tripUs === undefined);
    const calls = isDown ? 0 : Math.max(0, ...relays.map((relay) => relay.calls));
    const trip = tripUs === undefined ? "" : t.units.milliseconds(count(Math.max(1, tripUs / 1_000)));
    const label = isDown
      ? t.cluster.linkDown
      : [trip, calls > 0 && t.cluster.crossing(calls)].filter(Boolean).join(" · ");
    return html`<g key="${one.name} ${other.name}" class="link ${isDown ? "down" : calls > 0 ? "used" : ""}">
      <path d="M${from.x} ${from.y}L${to.x} ${to.y}" stroke-width=${1.5 + Math.log2(1 + calls) / 2} />
      <text x=${(from.x + to.x) / 2} y=${(from.y + to.y) / 2 + 4} text-anchor="middle">${label}</text>
    </g>`;
  };
  const placed = sites.map((site, at) => ({ site, point: placeOf(at, sites.length) }));
  const box = (/** @type {(typeof placed)[0]} */ { site, point }) => {
    const leads = nodesOf(site).some((node) => node.role === "leader");
    const state = isUp(site) ? (site.state === "open" ? "" : word(site.state)) : t.cluster.linkDown;
    return html`<g key=${site.name} class="place ${isUp(site) ? (leads ? "leads" : "") : "down"}" transform="translate(${point.x - BOX_WIDTH / 2} ${point.y - BOX_HEIGHT / 2})">
      <rect width=${BOX_WIDTH} height=${BOX_HEIGHT} rx="8" />
      <text class="name" x="12" y="21">${site.name}</text>
      <text class="state" x=${BOX_WIDTH - 12} y="21" text-anchor="end">${state || (leads ? word("leader") : "")}</text>
      <text x="12" y="39">${t.drills.callers(count(site.talking), count(site.waiting))}</text>
      <text x="12" y="55">${t.cluster.callersHere(site.callers)}</text>
    </g>`;
  };
  return html`
    <svg class="sites-map" viewBox="0 0 ${WIDTH} ${HEIGHT}" role="img" aria-label=${t.cluster.picture}>
      ${placed.flatMap((one, at) => placed.slice(at + 1).map((other) => link(one.site, other.site, one.point, other.point)))}
      ${placed.map(box)}
    </svg>`;
}

/** @param {Center | null} shown */
function useSamples(shown) {
  const samples = useRef(/** @type {{ atMs: number, talking: number, waiting: number, waitS: number }[]} */ ([]));
  if (shown && Date.now() - (samples.current.at(-1)?.atMs ?? 0) >= SAMPLE_EVERY_MS) {
    const { talking, waiting } = shown.totals;
    const sample = { atMs: Date.now(), talking, waiting, waitS: longestWaitMs(shown.totals, shown.nowMs) / 1_000 };
    samples.current = [...samples.current, sample].slice(-SAMPLES_MAX);
  }
  return samples.current;
}

export function ClusterPicture() {
  const shown = useStore(center);
  const links = useCall("Cluster.Links", {}, { everyMs: 2_000 }).data;
  const samples = useSamples(shown);
  // A lone node does not know how the other sites are.
  if (shown?.loneNode) return null;
  const periods = samples.map(({ atMs }) => timeOfDay(atMs));
  /** @type {(name: string, look: "accent" | "warn", key: "talking" | "waiting" | "waitS") => import("../lib/charts.js").Series} */
  const series = (name, look, key) => ({ name, look, values: samples.map((sample) => sample[key]) });
  const calls = [series(t.figures.talking, "accent", "talking"), series(t.figures.waiting, "warn", "waiting")];
  return html`<div class="columns live">
    ${card({ title: t.cluster.picture, about: t.cluster.pictureAbout }, shown?.cluster ? map(shown.cluster.sites, shown.cluster.nodes, links) : loading())}
    ${card(
      { title: t.cluster.lately },
      html`
        ${chart({ label: t.contacts.title, periods, series: calls, show: count, asLines: true, height: 150 })}
        ${chart({ label: t.figures.longestWait, periods, series: [series(t.figures.longestWait, "warn", "waitS")], show: (s) => duration(1_000 * s), asLines: true, height: 150 })}`,
    )}
  </div>`;
}
