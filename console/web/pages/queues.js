// All queues, live, and who waits in one of them.

import { center, worstFirst } from "../lib/center.js";
import { field, input } from "../lib/controls.js";
import { command, count, duration, percent, word } from "../lib/format.js";
import { queueName } from "../lib/names.js";
import { address, ask, asked, here } from "../lib/route.js";
import { may } from "../lib/session.js";
import { useStore } from "../lib/store.js";
import { table } from "../lib/table.js";
import { card, empty, facts, html, loading, page, panel } from "../lib/ui.js";
import { t } from "../texts.js";
import { noQueues, queueColumns, queueState } from "./center.js";
import { LiveContacts } from "./contacts/live.js";

/** @import { Load } from "../../api" */

/** @param {Load} load */
const details = (load) => html`
  ${facts([
    [t.common.state, queueState(load)],
    [t.queues.target, duration(load.answer_within_ms)],
    [t.figures.waiting, count(load.waiting)],
    [t.figures.callbacks, count(load.callbacks)],
    [t.figures.serviceLevel, percent(load.service_level_ppm)],
    [t.figures.speedOfAnswer, duration(load.speed_of_answer_ms)],
  ])}
  <p class="row">
    <a class="button" href=${address("agents", { queue: load.queue })}>${t.queues.itsAgents}</a>
    <a class="button" href=${address("reports", { name: load.queue })}>${t.queues.itsReport}</a>
    ${may("Config.Export") && html`<a class="button" href=${address("configuration", { kind: "queue", name: load.queue })}>${t.queues.itsSettings}</a>`}
  </p>
  ${card({ title: t.queues.line, isFlush: true }, html`<${LiveContacts} queue=${load.queue} isNarrow />`)}`;

export function QueuesPage() {
  const shown = useStore(center);
  const [search, selected] = [asked("search").trim().toLowerCase(), asked("queue")];
  const head = {
    title: t.queues.title,
    about: t.queues.about,
    command: selected ? command("contact list", { queue: selected }) : "tandem queue list",
    actions:
      may("Config.Apply") &&
      html`<a class="button" href=${address("configuration", { kind: "queue", new: "yes" })}>${t.configuration.create(word("queue"))}</a>`,
  };
  if (!shown) return page(head, loading());
  const rows = worstFirst(shown).filter(
    (load) => search === "" || `${load.queue} ${queueName(load.queue)}`.toLowerCase().includes(search),
  );
  const name = {
    title: t.common.queue,
    cell: (/** @type {Load} */ load) => html`<a href=${here({ queue: load.queue })}>${queueName(load.queue)}</a>`,
    sort: (/** @type {Load} */ load) => queueName(load.queue),
  };
  const columns = queueColumns(shown.nowMs).with(0, name);
  const load = shown.queues.get(selected);
  const none = shown.totals.queues === 0 ? noQueues() : empty(t.common.nothingFits);
  return page(
    head,
    html`
      <div class="filters">${field(
        t.common.search,
        input(asked("search"), (search) => ask({ search }), { type: "search" }),
      )}</div>
      <div class="live">${card({ isFlush: true }, table({ label: t.queues.title, columns, rows, id: (row) => row.queue, none, selected }))}</div>
      ${selected && panel(queueName(selected), "queue", load ? details(load) : shown.queues.size < shown.totals.queues ? loading() : empty(t.queues.missing))}`,
  );
}
