// What an agent writes about a contact, and what colleagues have written about the same caller.

import { useRef, useState } from "preact/hooks";
import { call } from "../../lib/api.js";
import { dateAndTime, duration, word } from "../../lib/format.js";
import { agentName, queueName } from "../../lib/names.js";
import { useReading } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { may, seesNumbers } from "../../lib/session.js";
import { Store, usePart } from "../../lib/store.js";
import { badge, card, html } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { OutcomeForm } from "../contacts/outcome.js";
import { works } from "./script-work.js";

/** @import { CallerHistoryReply, ContactRecord, DeskContact } from "../../../api" */
/** @import { View } from "../../lib/ui.js" */

/** @type {Store<any>} */
const NO_SCRIPT = new Store(null);

/** @param {ContactRecord} record */
const entry = ({ id, began_utc_ms, queues, agents, talked_ms, end_reason, outcome, note }) => html`
  <li key=${id}>
    <p class="row"><span class="grow strong">${dateAndTime(began_utc_ms)}</span>${outcome && badge(outcome)}</p>
    <p class="muted">${[queueName(queues.at(-1) ?? ""), ...new Set(agents.map(agentName)), talked_ms > 0 ? duration(talked_ms) : word(end_reason)].filter(Boolean).join(" · ")}</p>
    ${note && html`<p class="note">${note}</p>`}
  </li>`;

/** @param {{ shown: DeskContact, agent: string, isLive: boolean, isSuperseded: boolean, actions: View, saved: () => void }} props */
export function Notes({
  shown: { contact, outcomes, outcome, has_note },
  agent,
  isLive,
  isSuperseded,
  actions,
  saved,
}) {
  const id = contact?.id ?? "";
  // It stays known when the finished script has left the desk.
  const work = useRef(works.get(id));
  work.current = works.get(id) ?? work.current;
  const scripted = usePart(work.current ?? NO_SCRIPT, () => work.current?.outcome ?? "");
  const code = work.current?.newOutcome || outcome || scripted;
  const [saves, setSaves] = useState(0);
  const mayRead = isLive && seesNumbers() && may("Desk.CallerHistory") && contact?.direction !== "internal";
  // The node tells only of a live contact, and what it has told stays on the page after the end.
  const history = useRef(/** @type {CallerHistoryReply | undefined} */ (undefined));
  const request = { id, tenant: tenant() };
  const { data, failure } = useReading(
    mayRead ? [request, saves] : null,
    (signal) => call("Desk.CallerHistory", request, signal),
    { isAudited: true },
  );
  history.current = data ?? history.current;
  const { note = has_note || saves > 0 ? undefined : "", earlier = [], incomplete = false } = history.current ?? {};
  const isUnsure = incomplete || (failure !== undefined && !history.current);
  const save = () => {
    setSaves(saves + 1);
    saved();
  };
  return html`
    ${card(
      { title: t.desk.outcomeOf(contact?.caller || word(contact?.channel ?? "")), actions },
      html`<${OutcomeForm} id=${id} agent=${agent} codes=${outcomes} code=${code} scripted=${scripted} note=${note} saved=${save} />`,
    )}
    ${!isSuperseded && (earlier.length > 0 || isUnsure) && card({ title: t.desk.earlier, about: isUnsure ? t.desk.earlierUnsure : "" }, html`<ul class="list earlier">${earlier.map(entry)}</ul>`)}`;
}
