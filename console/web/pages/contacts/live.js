// Contacts that wait or talk now, with a supervisor's actions.

import { alerted } from "../../lib/alerts.js";
import { change } from "../../lib/api.js";
import { action, confirmed } from "../../lib/controls.js";
import { count, duration, NONE, word } from "../../lib/format.js";
import { agentName, queueName } from "../../lib/names.js";
import { useCall } from "../../lib/reading.js";
import { address, here, route, tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { askedOrder, figure, table } from "../../lib/table.js";
import { narrowing } from "../../lib/teams.js";
import { badge, empty, html, loaded } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { oversightBadges } from "./oversight.js";
import { superviseButtons } from "./supervise.js";

/** @import { Contact } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */

const CONTACTS_READ = 200;

/**
 * A contact is shown as what it is and who it is with, as "Call …23".
 * @param {string} id
 * @param {{ channel?: string, direction?: string, caller: string }} contact
 */
export function contactLink(id, { channel = "voice", direction = "incoming", caller }) {
  const whom = direction === "internal" ? agentName(caller) : caller === "…" ? "" : caller;
  const text = `${word(direction === "incoming" ? channel : direction)} ${whom}`;
  return html`<a href=${route.value.page === "contacts" ? here({ id }) : address("contacts", { id })}>${text}</a>`;
}

/** @param {Contact} contact */
function stateBadge({ state, held_too_long, on_hold_ms, callback }) {
  if (on_hold_ms !== undefined) return badge(t.desk.onHold(duration(on_hold_ms)), held_too_long ? "warn" : "");
  return badge(
    callback && state === "queued" ? t.contacts.callback : word(state),
    state === "connected" ? "accent" : "",
  );
}

/** @param {Contact} contact */
export const contactState = (contact) => html`${stateBadge(contact)} ${oversightBadges(contact)}`;

/** @param {Contact} contact */
export function contactActions({ id, state, channel, callback }) {
  const which = { id, tenant: tenant() };
  const end = { title: t.contacts.endTitle, about: t.contacts.endAbout, run: () => change("Contacts.End", which) };
  const callBack = {
    title: t.contacts.callBackTitle,
    about: t.contacts.callBackAbout,
    run: () => change("Contacts.CallBack", which),
  };
  return html`
    ${state === "queued" && action(t.contacts.toFront, () => change("Contacts.Place", which).then(() => t.contacts.isFirst), "small")}
    ${state === "queued" && channel === "voice" && !callback && confirmed(t.contacts.callBack, callBack, "small")}
    ${confirmed(t.contacts.end, end, "small danger")}`;
}

/** @param {Contact[]} contacts */
const waitingFirst = (contacts) =>
  [...contacts].sort((one, other) => Number(one.state === "connected") - Number(other.state === "connected"));

/** @param {Contact} contact */
const rowActions = (contact) => html`
  ${contact.state === "connected" && contact.channel === "voice" && superviseButtons(contact.id, ["listen"])}
  ${contactActions(contact)}`;

/** @param {{ queue: string, caller?: string, isNarrow?: boolean, selected?: string }} props */
export function LiveContacts({ queue, caller = "", isNarrow, selected }) {
  /** @type {(Column<Contact> | false)[]} */
  const columns = [
    { title: t.contacts.contact, cell: (contact) => contactLink(contact.id, contact) },
    !isNarrow && { title: t.common.queue, cell: (contact) => queueName(contact.queue), sortBy: "queue" },
    { title: t.common.state, cell: contactState },
    !isNarrow && { title: t.common.agent, cell: (contact) => agentName(contact.agent) || NONE },
    !isNarrow && { title: t.common.site, cell: (contact) => contact.serving_site },
    { ...figure(t.contacts.waited, (/** @type {Contact} */ contact) => contact.waited_ms, duration), sortBy: "waited" },
    !isNarrow && {
      ...figure(t.contacts.talked, (/** @type {Contact} */ contact) => contact.talked_ms || undefined, duration),
      cell: ({ talked_ms, agent }) => alerted(duration(talked_ms || undefined), { measure: "talk", agent }),
      sortBy: "talked",
    },
    may("Contacts.Place") && { title: t.common.actions, kind: "actions", cell: isNarrow ? contactActions : rowActions },
  ];
  const order = askedOrder(columns);
  // The audit records each search for a caller, so that one is not repeated.
  const pace = caller ? { afterMs: 800 } : { everyMs: 1_000, afterMs: 100 };
  const list = useCall("Contacts.List", { queue, caller, ...order, ...narrowing(), limit: CONTACTS_READ }, pace);
  const none = caller ? empty(t.common.nothingFits, t.contacts.callerHint) : empty(t.contacts.noneLive);
  return loaded(list, ({ contacts, more, total }) => {
    const first = total
      ? t.common.firstOf(count(contacts.length), count(total))
      : t.common.firstOnly(count(contacts.length));
    return html`
      ${table({ label: t.contacts.live, columns, rows: order.sort_by ? contacts : waitingFirst(contacts), id: (contact) => contact.id, none, selected })}
      ${more && html`<p class="more muted">${first}</p>`}`;
  });
}
