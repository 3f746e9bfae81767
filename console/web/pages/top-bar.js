// What stands in the top bar of every page: the choice of a team, and the bell.

import { useEffect, useRef } from "preact/hooks";
import { alertId, amountText, subjectOf, toneOf } from "../lib/alerts.js";
import { center } from "../lib/center.js";
import { optionsOf, select } from "../lib/controls.js";
import { count, duration } from "../lib/format.js";
import { agentName } from "../lib/names.js";
import { useCall } from "../lib/reading.js";
import { address, route, tenant } from "../lib/route.js";
import { may, ownPurview } from "../lib/session.js";
import { chime } from "../lib/sound.js";
import { useStore } from "../lib/store.js";
import { chooseTeam, chosenTeam, rememberedTeam, teamName, teams } from "../lib/teams.js";
import { badge, html } from "../lib/ui.js";
import { t } from "../texts.js";

/** @import { Alert, Attention } from "../../api" */

export const BELL = "M3 11.5h10L11.75 9.5V6a3.75 3.75 0 0 0-7.5 0v3.5zM6.5 13.75h3";
const ALERTS_SHOWN = 12;
const TEAMS_EVERY_MS = 60_000;

/** Keeps the list of teams, and forgets a choice that the user can no longer make. */
export function useTeams() {
  const { data, isCurrent } = useCall("Teams.List", may("Teams.List") ? { tenant: tenant() } : null, {
    everyMs: TEAMS_EVERY_MS,
  });
  useEffect(() => {
    const listed = (isCurrent && data?.teams) || [];
    teams.set(listed);
    if (isCurrent && data && rememberedTeam() && !listed.some((team) => team.name === rememberedTeam())) chooseTeam("");
  }, [data, isCurrent]);
  useStore(teams);
}

export function TeamChoice() {
  const [names, chosen] = [useStore(teams).map((team) => team.name), chosenTeam()];
  const isLimited = ownPurview().teams.length > 0;
  if (!chosen && isLimited && names.length === 1) return html`<span class="strong">${teamName(names[0] ?? "")}</span>`;
  const offered = [...new Set([...names, chosen])].filter(Boolean);
  const options = optionsOf(offered, isLimited ? t.teams.allOwn : t.teams.all, teamName);
  return offered.length > 0 && select(chosen, chooseTeam, options, { "aria-label": t.teams.title, class: "team" });
}

/** @param {Alert} alert */
export const alertLink = (alert) =>
  html`<a href=${alert.agent ? address("agents", { agent: alert.agent }) : address("queues", { queue: alert.queue })}>${subjectOf(alert)}</a>`;

/** @param {Alert} alert */
export const alertBadge = ({ level }) => badge(t.alerts.levels[level] ?? level, toneOf(level));

/**
 * Each alert makes a sound when it begins, and when it is first red. Those that a page finds at its start make none.
 * @param {Alert[] | undefined} alerts
 */
function useChime(alerts) {
  const heard = useRef(/** @type {Map<string, string> | undefined} */ (undefined));
  useEffect(() => {
    const before = heard.current;
    const highest = (/** @type {Alert} */ alert) => (before?.get(alertId(alert)) === "red" ? "red" : alert.level);
    heard.current = alerts && new Map(alerts.map((alert) => [alertId(alert), highest(alert)]));
    const isNew = (/** @type {Alert} */ alert) => before && before.get(alertId(alert)) !== highest(alert);
    if (alerts?.some(isNew) && may("Alerts.PutRule")) chime();
  }, [alerts]);
}

export function Bell() {
  const [shown, own] = [useStore(center), useRef(/** @type {HTMLDetailsElement | null} */ (null))];
  const { alerts = [], attention = [], alertsTotal = 0, nowMs = 0 } = shown ?? {};
  useChime(shown?.alerts);
  const close = () => own.current?.removeAttribute("open");
  useEffect(close, [route.value]);
  useEffect(() => {
    const outside = (/** @type {Event} */ { target }) => own.current?.contains(/** @type {Node} */ (target)) || close();
    addEventListener("pointerdown", outside);
    return () => removeEventListener("pointerdown", outside);
  }, []);
  const total = alertsTotal + attention.length;
  const isRed = alerts[0]?.level === "red" || attention.some((call) => call.kind === "emergency");
  // Two rules may warn of the same thing. The node sends the worse alert first.
  const isFirstOfItsKind = (/** @type {Alert} */ alert) =>
    alert ===
    alerts.find(
      (other) => other.measure === alert.measure && other.agent === alert.agent && other.queue === alert.queue,
    );
  const listed = alerts.filter(isFirstOfItsKind).slice(0, ALERTS_SHOWN);
  /** @param {Attention} call */
  const ofCall = ({ kind, contact, agent, for_ms }) => html`
    <li key="${kind} ${contact}" class="row nowrap">
      <a class="grow" href=${kind === "emergency" ? address("center") : address("contacts", { id: contact })}>${t.attention[kind]?.(agentName(agent))}</a>
      <span class="muted">${duration(for_ms)}</span>
    </li>`;
  const ofAlert = (/** @type {Alert} */ alert) => html`
    <li key=${alertId(alert)} class="row nowrap">
      ${alertBadge(alert)}
      <span class="grow">${alertLink(alert)} <span class="muted">${t.alerts.measures[alert.measure]} ${amountText(alert.measure, alert.amount)}</span></span>
      <span class="muted">${t.common.ago(duration(Math.max(0, nowMs - alert.since_ms)))}</span>
    </li>`;
  return html`
    <details class="bell" ref=${own} onKeyDown=${(/** @type {KeyboardEvent} */ event) => event.key === "Escape" && close()}>
      <summary aria-label=${t.alerts.bell(count(total))}>
        <svg viewBox="0 0 16 16" aria-hidden="true"><path d=${BELL} /></svg>${total > 0 && badge(count(total), isRed ? "bad" : "warn")}
      </summary>
      <div class="card"><div class="body">
        <ul class="list">
          ${attention.map(ofCall)}${listed.map(ofAlert)}
          ${total === 0 && html`<li class="muted">${t.alerts.quiet}</li>`}
          <li class="row">
            <a class="grow" href=${address("alerts")}>${t.alerts.toRules}</a>
            ${alertsTotal > listed.length && html`<span class="muted">${t.common.andMore(alertsTotal - listed.length)}</span>`}
          </li>
        </ul>
      </div></div>
    </details>`;
}
