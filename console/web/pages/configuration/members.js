// The agents of one team. A team is a setting of each agent, so its own form does not have them.

import { useState } from "preact/hooks";
import { button, cancel, checkbox, field, form, input, openDialog } from "../../lib/controls.js";
import { count } from "../../lib/format.js";
import { agentName, displayNames } from "../../lib/names.js";
import { useCall } from "../../lib/reading.js";
import { address, tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { useStore } from "../../lib/store.js";
import { table } from "../../lib/table.js";
import { teamName } from "../../lib/teams.js";
import { card, empty, html, loaded } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { planSettings } from "../agents/many.js";
import { AGENTS_LISTED } from "./kinds.js";

/** @import { Agent } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */

/** @param {{ search?: string, team?: string }} filter */
const useAgents = (filter) =>
  useCall("Agents.List", { ...filter, sort_by: "name", page_size: AGENTS_LISTED, tenant: tenant() }, { afterMs: 100 });

/** @param {{ agents: Agent[], total: number }} list */
const cutNote = ({ agents, total }) =>
  total > agents.length && html`<p class="more muted">${t.common.firstOf(count(agents.length), count(total))}</p>`;

/** @param {{ team: string }} props */
function JoinForm({ team }) {
  useStore(displayNames);
  const [search, setSearch] = useState("");
  const [chosen, setChosen] = useState(/** @type {string[]} */ ([]));
  const box = (/** @type {Agent} */ { name, team: present }) =>
    checkbox([agentName(name), teamName(present)].filter(Boolean).join(" · "), chosen.includes(name), (isOn) =>
      setChosen([...chosen.filter((other) => other !== name), ...(isOn ? [name] : [])]),
    );
  const boxes = loaded(useAgents({ search: search.trim() }), (list) => {
    const others = list.agents.filter((agent) => agent.team !== team);
    return html`
      ${others.length > 0 ? html`<div class="boxes many long">${others.map(box)}</div>` : empty(t.teams.noOthers)}
      ${cutNote(list)}`;
  });
  const run = () => planSettings(chosen, { what: "team", name: team, level: "" });
  return form(
    { submit: t.many.toPlan, run, isDisabled: chosen.length === 0, beside: cancel() },
    html`
      ${field(t.common.search, input(search, setSearch, { type: "search" }), t.teams.joinHint)}
      ${boxes}
      <p class="muted">${t.many.chosen(count(chosen.length))}</p>`,
  );
}

/** @type {Column<Agent>[]} */
const COLUMNS = [
  {
    title: t.common.agent,
    cell: ({ name }) => html`<a href=${address("configuration", { kind: "agent", name })}>${agentName(name)}</a>`,
  },
  { title: t.words.team, cell: (agent) => teamName(agent.team) },
  { title: t.common.site, cell: (agent) => agent.site },
];

/** @param {{ team: string }} props */
export function Members({ team }) {
  const none = empty(t.teams.noMembers);
  const rows = loaded(
    useAgents({ team }),
    (list) => html`
      ${table({ label: t.agents.title, columns: COLUMNS, rows: list.agents, id: (agent) => agent.name, none })}
      ${cutNote(list)}`,
  );
  const join = () => openDialog(t.teams.join.replace("…", ""), html`<${JoinForm} team=${team} />`);
  return card(
    { title: t.agents.title, actions: may("Config.Apply") && button(t.teams.join, join), isFlush: true },
    rows,
  );
}
