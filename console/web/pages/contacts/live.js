// Contacts that wait or talk now, with a supervisor's actions.

import { change } from "../../lib/api.js";
import { action, confirmed } from "../../lib/controls.js";
import { count, duration, NONE, word } from "../../lib/format.js";
import { useCall } from "../../lib/reading.js";
import { address, here, route, tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { figure, table } from "../../lib/table.js";
import { badge, empty, html, loaded } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { oversightBadges } from "./oversight.js";

/** @import { Contact } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */

const CONTACTS_READ = 200;

/** @param {string} id */
export const contactLink = (id) =>
  html`<a href=${route.value.page === "contacts" ? here({ id }) : address("contacts", { id })}>${id}</a>`;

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
  const end = { title: t.contacts.endTitle(id), about: t.contacts.endAbout, run: () => change("Contacts.End", which) };
  const callBack = {
    title: t.contacts.callBackTitle(id),
    about: t.contacts.callBackAbout,
    run: () => change("Contacts.CallBack", which),
  };
  return html`
    ${state === "queued" && action(t.contacts.toFront, () => change("Contacts.Place", which).then(() => t.contacts.isFirst(id)), "small")}
    ${state === "queued" && channel === "voice" && !callback && confirmed(t.contacts.callBack, callBack, "small")}
    ${confirmed(t.contacts.end, end, "small danger")}`;
}

/** @param {Contact[]} contacts */
const waitingFirst = (contacts) =>
  [...contacts].sort((one, other) => Number(one.state === "connected") - Number(other.state === "connected"));

/** @param {{ queue: string, isNarrow?: boolean, selected?: string }} props */
export function LiveContacts({ queue, isNarrow, selected }) {
  const list = useCall(
    "Contacts.List",
    { queue, tenant: tenant(), limit: CONTACTS_READ },
    { everyMs: 1_000, afterMs: 100 },
  );
  /** @type {(Column<Contact> | false)[]} */
  const columns = [
    { title: t.contacts.contact, cell: (contact) => contactLink(contact.id) },
    !isNarrow && { title: t.contacts.caller, cell: (contact) => contact.caller || NONE },
    !isNarrow && {
      title: t.contacts.channel,
      cell: ({ channel, direction }) => word(direction === "incoming" ? channel : direction),
    },
    !isNarrow && { title: t.common.queue, cell: (contact) => contact.queue, sort: (contact) => contact.queue },
    { title: t.common.state, cell: contactState },
    !isNarrow && { title: t.common.agent, cell: (contact) => contact.agent || NONE },
    !isNarrow && { title: t.common.site, cell: (contact) => contact.serving_site },
    figure(t.contacts.waited, (contact) => contact.waited_ms, duration),
    !isNarrow && figure(t.contacts.talked, (contact) => contact.talked_ms || undefined, duration),
    may("Contacts.Place") && { title: t.common.actions, kind: "actions", cell: contactActions },
  ];
  return loaded(
    list,
    ({ contacts, more }) => html`
    ${table({ label: t.contacts.live, columns, rows: waitingFirst(contacts), id: (contact) => contact.id, none: empty(t.contacts.noneLive), selected })}
    ${more && html`<p class="more muted">${t.common.firstOnly(count(CONTACTS_READ))}</p>`}`,
  );
}
