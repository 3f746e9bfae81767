// Agents with their states, and what a supervisor does for one of them.

import { useState } from "preact/hooks";
import { alerted } from "../../lib/alerts.js";
import { change } from "../../lib/api.js";
import { center } from "../../lib/center.js";
import { action, button, confirmed, field, input, optionsOf, select } from "../../lib/controls.js";
import { command, count, duration, isReserved, NONE, reasonWords, word } from "../../lib/format.js";
import { agentName, queueName } from "../../lib/names.js";
import { nameFilter } from "../../lib/pickers.js";
import { useCall } from "../../lib/reading.js";
import { address, ask, asked, here, tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { usePart } from "../../lib/store.js";
import { askedOrder, figure, table } from "../../lib/table.js";
import { chosenTeam, narrowing, teamName, teams } from "../../lib/teams.js";
import { badge, card, empty, facts, html, loaded, page, panel } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { superviseButtons } from "../contacts/supervise.js";
import { openPersonForm } from "../people/person.js";
import { manyActions, selectColumn } from "./many.js";

/** @import { Agent } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */

const AGENTS_READ = 200;
const PACE = { everyMs: 1_000, afterMs: 100 };
const STATES = ["logged-in", "ready", "busy", "serving", "wrap-up", "not-ready", "paused", "logged-out"];

/** @param {Agent} agent */
export function agentState(agent) {
  if (agent.login === "logged-out") return html`<span class="muted">${word(agent.login)}</span>`;
  if (agent.work === "ready" && agent.capacity.voice && agent.device !== "registered")
    return badge(t.agents.noPhone, "warn");
  if (isReserved(agent)) return badge(t.campaigns.reserved, "accent");
  const text = agent.reason ? `${word(agent.work)}: ${reasonWords(agent.reason)}` : word(agent.work);
  return badge(
    text,
    agent.work === "ready" ? "good" : ["not-ready", "paused", "wrap-up"].includes(agent.work) ? "" : "accent",
  );
}

/** @param {Agent} agent */
const atWork = (agent) => (agent.login === "logged-in" ? agent : undefined);

/** @type {(Column<Agent> | false)[]} */
const COLUMNS = [
  {
    title: t.common.agent,
    cell: ({ name, settings: { display_name } }) =>
      html`<a href=${here({ agent: name })}>${display_name || name}</a> <span class="muted">${display_name && name}</span>`,
    sortBy: "name",
  },
  { title: t.common.site, cell: (agent) => agent.site, sortBy: "site" },
  {
    title: t.common.state,
    cell: (agent) => html`${agentState(agent)} ${agent.then && html`<span class="muted">→ ${word(agent.then)}</span>`}`,
    sortBy: "state",
  },
  {
    ...figure(t.agents.inState, (/** @type {Agent} */ agent) => atWork(agent)?.in_state_ms, duration),
    cell: (agent) => alerted(duration(atWork(agent)?.in_state_ms), { agent: agent.name }),
    sortBy: "in-state",
  },
  { ...figure(t.figures.handled, (/** @type {Agent} */ agent) => atWork(agent)?.tally?.contacts), sortBy: "handled" },
  { title: t.queues.title, kind: "wide", cell: (agent) => agent.queues.map(queueName).join(", ") || NONE },
];

/** @type {Column<Agent>} */
const TEAM = { title: t.words.team, cell: (agent) => teamName(agent.team) || NONE };

/**
 * Beside each conversation, so that hearing the longest one takes two clicks.
 * @type {Column<Agent>}
 */
const LISTEN = {
  title: t.common.actions,
  kind: "actions",
  cell: ({ work, contact }) => work === "busy" && contact && superviseButtons(contact, ["listen", "whisper"]),
};

/** @param {Agent} agent */
function actions({ name, login, work, then }) {
  const who = { name, tenant: tenant() };
  const later = (/** @type {{ after_contact: boolean }} */ reply) =>
    reply.after_contact ? t.agents.afterContact : undefined;
  if (login === "logged-out") return action(t.agents.logIn, () => change("Agents.LogIn", { ...who, ready: true }));
  const release = {
    title: t.agents.releaseTitle(agentName(name)),
    about: t.agents.releaseAbout,
    run: () => change("Agents.Release", who),
  };
  return html`
    ${(["not-ready", "paused", "wrap-up"].includes(work) || then === "not-ready") && action(t.agents.makeReady, () => change("Agents.SetReady", who))}
    ${work !== "not-ready" && then !== "not-ready" && action(t.agents.makeNotReady, () => change("Agents.SetNotReady", who).then(later))}
    ${action(t.agents.logOut, () => change("Agents.LogOut", who).then(later))}
    ${confirmed(t.agents.release, release, "danger")}`;
}

/** @param {{ name: string }} props */
function Details({ name }) {
  return loaded(useCall("Agents.List", { name, tenant: tenant() }, PACE), ({ agents }) =>
    agents.map((agent) => {
      const contacts = [agent.contact, ...agent.at_hand.map((item) => item.contact)].filter((id) => id !== "");
      return html`
        ${facts([
          [t.agents.userName, name],
          [t.common.state, agentState(agent)],
          [t.agents.inState, duration(atWork(agent)?.in_state_ms)],
          [t.agents.afterwards, word(agent.then)],
          [t.words.team, teamName(agent.team)],
          [t.common.site, agent.site],
          [t.agents.phone, word(agent.device)],
          [t.queues.title, agent.queues.map(queueName).join(", ")],
          [
            t.agents.skills,
            Object.entries(agent.skills)
              .map(([skill, level]) => `${skill} ${level}`)
              .join(", "),
          ],
          [
            t.contacts.title,
            contacts.length > 0
              ? contacts.map(
                  (id) =>
                    html`<a href=${address("contacts", { id })}>${word(agent.at_hand.find((item) => item.contact === id)?.channel ?? "voice")}</a> `,
                )
              : "",
          ],
        ])}
        ${may("Agents.Release") && html`<p class="row">${actions(agent)}</p>`}
        <p class="row">
          ${may("Desk.Watch") && html`<a class="button" href=${address("desk", { agent: name })}>${t.agents.theirDesk}</a>`}
          <a class="button" href=${address("reports", { subject: "agent", name })}>${t.queues.itsReport}</a>
          ${may("Config.Export") && html`<a class="button" href=${address("configuration", { kind: "agent", name })}>${t.queues.itsSettings}</a>`}
        </p>`;
    }),
  );
}

export function AgentsPage() {
  const filter = { search: asked("search"), queue: asked("queue").trim(), site: asked("site"), state: asked("state") };
  const [chosen, setChosen] = useState(/** @type {string[]} */ ([]));
  const columns = [
    may("Agents.SetStates") && selectColumn(chosen, setChosen),
    ...COLUMNS.toSpliced(1, 0, teams.value.length > 0 && TEAM),
    may("Conversations.Supervise") && LISTEN,
  ];
  const list = useCall(
    "Agents.List",
    { ...filter, ...askedOrder(columns, "name"), ...narrowing(), page_size: AGENTS_READ },
    PACE,
  );
  const sites = usePart(center, (shown) => shown?.cluster?.sites.map((site) => site.name).join(" "))?.split(" ");
  const selected = asked("agent");
  const toSheet =
    may("Agents.ReadSheet") && html`<a href=${address("configuration", { tab: "sheet" })}>${t.agents.import}</a>`;
  const none = [...Object.values(filter), chosenTeam()].some((value) => value !== "")
    ? empty(t.common.nothingFits)
    : empty(t.agents.none, toSheet);
  const rows = loaded(
    list,
    ({ agents, total }) => html`
    ${table({ label: t.agents.title, columns, rows: agents, id: (agent) => agent.name, none, selected })}
    ${total > agents.length && html`<p class="more muted">${t.common.firstOf(count(agents.length), count(total))}</p>`}`,
  );
  return page(
    {
      title: t.agents.title,
      command: selected ? command("agent show", { "": selected }) : command("agent list", { team: chosenTeam() }),
      actions: may("Config.Apply") && button(t.people.add, openPersonForm),
    },
    html`
      <div class="filters">
        ${field(
          t.common.search,
          input(filter.search, (search) => ask({ search }), { type: "search" }),
        )}
        ${field(
          t.common.state,
          select(filter.state, (state) => ask({ state }), optionsOf(STATES, t.common.all, word)),
        )}
        ${
          sites &&
          field(
            t.common.site,
            select(filter.site, (site) => ask({ site }), optionsOf(sites, t.common.all)),
          )
        }
        ${nameFilter("queue")}
      </div>
      ${may("Agents.SetStates") && manyActions(list.data?.agents ?? [], chosen, setChosen)}
      ${card({ isFlush: true }, rows)}
      ${selected && panel(agentName(selected), "agent", html`<${Details} name=${selected} />`)}`,
  );
}
