// Finds a colleague or a queue, or takes a number.

import { useState } from "preact/hooks";
import { field, input } from "../../lib/controls.js";
import { count } from "../../lib/format.js";
import { queueName } from "../../lib/names.js";
import { useCall } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { empty, html, loaded } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { View } from "../../lib/ui.js" */
/** @typedef {{ agent?: string, queue?: string, number?: string }} Target */
/** @typedef {(name: string, target: Target) => View} Actions The buttons of one entry. */

/** @param {{ agent: string, actions: Actions }} props */
export function Directory({ agent, actions }) {
  const [search, setSearch] = useState("");
  const found = useCall("Desk.Directory", { agent, search, tenant: tenant() }, { afterMs: 150, everyMs: 3_000 });
  /** @type {(name: string, about: View, target: Target) => View} */
  const entry = (name, about, target) => html`
    <li class="row nowrap" key=${JSON.stringify(target)}>
      <span class="grow">${name} <span class="muted">${about}</span></span>
      ${actions(name, target)}
    </li>`;
  const number =
    /^[+\d][\d ()/-]*$/.test(search.trim()) && entry(search.trim(), t.desk.number, { number: search.trim() });
  return html`
    ${field(t.desk.whom, input(search, setSearch, { type: "search" }))}
    ${loaded(found, ({ agents, queues }) =>
      agents.length + queues.length === 0 && !number
        ? empty(t.common.nothingFits)
        : html`<ul class="list directory">
            ${number}
            ${queues.map(({ name, waiting }) => entry(queueName(name), t.desk.queueWith(count(waiting)), { queue: name }))}
            ${agents.map(({ name, display_name, site, free }) => entry(display_name || name, `${site} · ${free ? t.desk.free : t.desk.notFree}`, { agent: name }))}
          </ul>`,
    )}`;
}
