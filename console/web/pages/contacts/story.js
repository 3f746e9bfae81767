// One contact's story: a timeline, and why it went where it went.

import { call } from "../../lib/api.js";
import { player } from "../../lib/controls.js";
import { duration, isPlaced, timeOfDay, word } from "../../lib/format.js";
import { agentName, queueName } from "../../lib/names.js";
import { qualityWords } from "../../lib/quality.js";
import { useCall } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { may, seesNumbers } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { card, facts, html, loaded, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { Judging } from "./judging.js";
import { contactActions, contactState } from "./live.js";
import { OutcomeForm } from "./outcome.js";
import { RecordingIfAny } from "./recording.js";
import { Supervise } from "./supervise.js";

/** @import { Event, Explanation } from "../../../api" */
/** @typedef {"menu" | "dial" | "wait" | "offer" | "talk" | "hold" | "consultation"} Stage */
/** @typedef {{ stage: Stage, who: string, fromMs: number, toMs: number }} Stretch */

/** What the node says in place of a note. */
const HIDDEN = "…";

const OVER = ["contact-left", "contact-completed", "callback-ended", "outgoing-ended"];

/**
 * The events that begin and end each stage.
 * @type {[Stage, string[], string[]][]}
 */
const STAGES = [
  ["menu", ["flow-entered"], ["flow-left"]],
  ["dial", ["outgoing-begun"], ["outgoing-answered", "contact-entered", ...OVER]],
  [
    "wait",
    ["contact-entered", "contact-overflowed", "contact-requeued", "contact-transferred"],
    ["contact-connected", "contact-overflowed", ...OVER],
  ],
  ["offer", ["offer-made", "callback-begun"], ["offer-ended", "callback-failed", "contact-connected", ...OVER]],
  [
    "talk",
    ["contact-connected", "contact-transferred", "outgoing-answered"],
    ["contact-requeued", "contact-transferred", ...OVER],
  ],
  ["hold", ["hold-begun"], ["hold-ended", ...OVER]],
  ["consultation", ["consultation-begun"], ["consultation-ended", ...OVER]],
];

/**
 * With whom or where a stage is; `undefined` if the event does not begin it after all.
 * @param {Stage} stage
 * @param {Event} event
 */
function whoOf(stage, { kind, flow, queue, to_queue, agent, to_agent, direction }) {
  // A promised callback has the events of any other callback as well.
  if (direction === "promised") return undefined;
  const isTransfer = kind === "contact-transferred";
  if (stage === "wait") return isTransfer && to_agent ? undefined : queueName(to_queue || queue);
  if (stage === "talk") return isTransfer ? agentName(to_agent) || undefined : agentName(agent);
  const consulted = agentName(to_agent) || queueName(to_queue);
  return { menu: flow, dial: agentName(agent), offer: agentName(agent), hold: "", consultation: consulted }[stage];
}

/**
 * @param {Event[]} events
 * @param {number} untilMs
 */
function stretches(events, untilMs) {
  /** @type {Stretch[]} */
  const all = [];
  for (const event of events) {
    for (const [stage, begins, ends] of STAGES) {
      const open = all.filter((one) => one.stage === stage && one.toMs === Infinity);
      // Of several phones that ring at once, one may stop alone.
      for (const one of open) {
        if (ends.includes(event.kind) && (event.kind !== "offer-ended" || one.who === agentName(event.agent)))
          one.toMs = event.cluster_time_ms;
      }
      const who = begins.includes(event.kind) ? whoOf(stage, event) : undefined;
      if (who !== undefined) all.push({ stage, who, fromMs: event.cluster_time_ms, toMs: Infinity });
    }
  }
  return all.map((one) => ({ ...one, toMs: one.toMs === Infinity ? Math.max(untilMs, one.fromMs) : one.toMs }));
}

/** @param {Explanation} story */
function timeline({ story, contact, as_of }) {
  const [first, last] = [story[0], story.at(-1)];
  if (!first || !last) return html`<p class="muted">${t.story.noEvents}</p>`;
  // The log's time stands still between two entries, and the contact's own times do not.
  const lived =
    (contact?.waited_ms ?? 0) +
    (contact?.talked_ms ?? 0) +
    (story.find((event) => event.kind === "contact-entered") ?? first).cluster_time_ms;
  const endMs = Math.max(
    last.cluster_time_ms,
    contact?.state === "ended" ? 0 : Math.max(lived, as_of?.cluster_time_ms ?? 0),
  );
  const share = (/** @type {number} */ ms) => `${(100 * ms) / Math.max(1, endMs - first.cluster_time_ms)}%`;
  return html`
    <ol class="timeline">${stretches(story, endMs).map(
      ({ stage, who, fromMs, toMs }) => html`
      <li>
        <span>${t.story.stages[stage]} <span class="muted">${who}</span></span>
        <span class="track" aria-hidden="true"><i class=${stage} style=${{ left: share(fromMs - first.cluster_time_ms), width: share(toMs - fromMs) }} /></span>
        <span class="number">${duration(toMs - fromMs)}</span>
      </li>`,
    )}
    </ol>
    <details>
      <summary>${t.story.allEvents(story.length)}</summary>
      <ol class="events">${story.map(
        (event) => html`
        <li><span class="muted">${timeOfDay(event.utc_ms)}</span> ${event.kind} <span class="muted">${[event.queue, event.agent, event.to_queue, event.to_agent, event.to_site, event.reason].filter(Boolean).join(" · ")}</span></li>`,
      )}
      </ol>
    </details>`;
}

/** @param {Explanation} story */
function why({ contact, decision, failed_offers, agents, ahead }) {
  const columns = [
    { title: t.common.agent, cell: (/** @type {Explanation["agents"][0]} */ row) => agentName(row.name) },
    {
      title: t.story.reason,
      kind: /** @type {const} */ ("wide"),
      cell: (/** @type {Explanation["agents"][0]} */ row) => row.detail || word(row.why),
    },
  ];
  const isUndecided = !decision && contact?.state === "ended";
  return html`
    ${contact?.state === "queued" && html`<p>${t.story.ahead(ahead)}</p>`}
    ${decision && html`<p>${t.story.decision({ ...decision, agent: agentName(decision.agent), next_agent: agentName(decision.next_agent), strategy: word(decision.strategy) }, duration(decision.idle_ms))}</p>`}
    ${failed_offers.map((offer) => html`<p>${t.story.failedOffer(agentName(offer.agent), word(offer.how))}</p>`)}
    ${isUndecided && html`<p>${contact.agent ? t.story.noDecision : t.story.neverOffered}</p>`}
    ${!isUndecided && agents.length > 0 && html`<details><summary>${t.story.eachAgent}</summary>${table({ label: t.story.eachAgent, columns, rows: agents, id: (row) => `${agents.indexOf(row)}`, none: "" })}</details>`}`;
}

/** @param {{ id: string, queue: string, code: string, note: string }} props */
function Outcome({ id, queue, code, note }) {
  const settings = useCall(
    "Settings.Show",
    may("Settings.Show") ? { kind: "queue", name: queue, tenant: tenant() } : null,
  );
  // Who is limited to teams or queues gets the settings only with the list of those queues.
  const own = useCall("Queues.List", may("Settings.Show") ? null : { tenant: tenant() }).data?.queues;
  const listed = own?.find((row) => row.queue?.name === queue)?.queue?.settings.outcomes;
  const codes = JSON.parse(settings.data?.json ?? "{}").outcomes ?? listed?.match(/[\w.+-]+/g) ?? [];
  const text = useNote(id, note);
  return html`<${OutcomeForm} id=${id} codes=${codes} code=${code} note=${text === HIDDEN ? undefined : text} mayRewrite />`;
}

/**
 * The audit records each reading of a note, so it is not read as often as the story.
 * @param {string} id
 * @param {string} note As the story has it.
 */
function useNote(id, note) {
  const request = note === HIDDEN && seesNumbers() ? { id, tenant: tenant(), limit: 1, with_note: true } : null;
  return useCall("Contacts.Explain", request).data?.note ?? note;
}

/** @param {{ id: string, note: string }} props */
const Note = ({ id, note }) => useNote(id, note);

/** @param {{ id: string }} props */
export function Story({ id }) {
  return loaded(useCall("Contacts.Explain", { id, tenant: tenant(), limit: 50 }, { everyMs: 3_000 }), (story) => {
    const { contact, trail, outcome, note } = story;
    if (!contact) return null;
    const isLive = !["ended", "in-flow"].includes(contact.state);
    const mayJudge = may("Contacts.SetOutcome") && contact.queue !== "";
    const hasVoicemail = contact.visit?.voicemail_ms !== undefined && may("Contacts.GetVoicemail");
    const mayBeRecorded = contact.channel === "voice" && (!isLive || contact.oversight?.recording);
    const hasEnded = contact.state === "ended";
    return html`
      ${facts([
        [t.common.state, hasEnded ? word(contact.end_reason) : contactState(contact)],
        [t.contacts.channel, word(contact.channel)],
        [t.contacts.direction, word(contact.direction)],
        [t.contacts.caller, contact.caller],
        [t.contacts.called, contact.called],
        [t.common.queue, [...contact.visited, contact.queue].map(queueName).join(" → ")],
        [t.common.agent, agentName(contact.agent)],
        [t.contacts.waited, hasEnded ? duration(contact.waited_ms) : ""],
        [t.contacts.talked, hasEnded && contact.talked_ms > 0 ? duration(contact.talked_ms) : ""],
        [t.story.cameIn, contact.ingress_site],
        [
          t.story.encryption,
          contact.legs
            .filter((leg) => leg.transport)
            .map(t.story.legEncryption)
            .join("; "),
        ],
        [t.story.asksFor, contact.requirement],
        ...Object.entries(contact.visit?.attributes ?? {}),
        [
          t.desk.voicemail,
          hasVoicemail
            ? player(id, t.desk.voicemail, () => call("Contacts.GetVoicemail", { id, tenant: tenant() }))
            : "",
        ],
        [t.contacts.id, html`<code>${id}</code>`],
        [t.contacts.outcome, mayJudge ? "" : outcome],
        [
          t.phone.lines,
          story.lines.map((line) => `${agentName(line.agent) || line.relay}: ${qualityWords(line)}`).join("; "),
        ],
        [t.contacts.note, mayJudge || !note ? "" : html`<${Note} id=${id} note=${note} />`],
      ])}
      ${isLive && may("Contacts.Place") && html`<p class="row">${contactActions(contact)}</p>`}
      <${Supervise} contact=${contact} />
      ${mayBeRecorded && may("Recordings.Show") && html`<${RecordingIfAny} story=${story} />`}
      <${Judging} story=${story} />
      ${card({ title: t.story.timeline }, html`${story.story_is_cut && notice(t.story.isCut, "warn")}${timeline(story)}`)}
      ${contact.queue && (!isPlaced(contact.direction) || contact.offers > 0) && card({ title: t.story.why }, why(story))}
      ${trail.length > 0 && card({ title: t.story.trail }, html`<ol class="events">${trail.map((mark) => html`<li><span class="muted">${duration(mark.at_ms)}</span> ${mark.text}</li>`)}</ol>`)}
      ${mayJudge && card({ title: t.contacts.outcome }, html`<${Outcome} id=${id} queue=${contact.queue} code=${outcome} note=${note} />`)}`;
  });
}
