// Texts of the pages for supervisors and agents.

import { andOthers, listed, some } from "./phrases.js";

/** @import { Decision, Leg } from "../../../api" */
/** @import { Amount, Text, Text2 } from "./phrases.js" */

export const figures = {
  abandoned: "Abandoned",
  answered: "Answered",
  atWork: "At work",
  busy: "Busy",
  callbacks: "Callbacks",
  cancelled: "Cancelled",
  failed: "Failed",
  freeAgents: "Free agents",
  handled: "Contacts",
  handleTime: "Handling time",
  internalCalls: "Internal calls",
  internalTalk: "Internal talk",
  longestWait: "Longest wait",
  missed: "Missed",
  refused: "Refused",
  notAnswered: "Not answered",
  notReady: "Not ready",
  occupancy: "Occupancy",
  offered: "Offered",
  outsideCalls: "Outside calls",
  reached: "Answered",
  ready: "Ready",
  serviceLevel: "Service level",
  serviceLevelOfAll: "Service level of all",
  speedOfAnswer: "Mean wait",
  talk: "Talk",
  talking: "Talking",
  waiting: "Waiting",
  wrapUp: "Wrap-up",
  wrongNumber: "Wrong number",
};

export const definitions = {
  abandoned: "Callers who hung up while they waited, however short the wait.",
  answered: "Contacts that an agent took. One that is transferred to a queue is answered again there.",
  busy: "Outside calls whose other party was busy, or declined.",
  cancelled: "Outside calls in which the agent hung up first, or did not answer their own phone.",
  failed: "Outside calls that a carrier, a node or a phone could not carry out.",
  handleTime: "Talk, hold and wrap-up, divided by the conversations that ended (AHT).",
  internalCalls: "Calls to colleagues and queues.",
  internalTalk: "The time of all internal calls.",
  longestWait: "The longest wait of a contact that was answered.",
  missed: "Offers that the agent or their phone did not take.",
  refused: "Calls that the site could not take, as in an outage. The carrier may have tried another site.",
  notAnswered: "Outside calls that rang in vain.",
  notReady: "The time that agents were logged in and on a break.",
  occupancy: "Talk and wrap-up, as a share of those and of the time spent ready.",
  offered: "Contacts that entered the queue. Each figure counts in the period in which it happened.",
  outsideCalls: "Calls that agents placed to outside numbers. Each counts in the period in which it ended.",
  reached: "Outside calls that the other party answered.",
  ready: "The time that agents waited for a contact.",
  serviceLevel: "Contacts answered within the queue's target, as a share of all that were answered.",
  serviceLevelOfAll:
    "Contacts that were answered or gave up within the queue's target, as a share of all that came (SL2).",
  speedOfAnswer: "The waits of answered contacts, divided by their number (ASA).",
  talk: "The time of all conversations, with holding.",
  wrapUp: "The time of all work after a contact.",
  wrongNumber: "Outside calls to a number that does not exist.",
};

export const center = {
  title: "Center",
  /** @type {Text} */ allQueues: (amount) => `All ${amount} queues`,
  /** @type {Text2} */ busyOf: (busy, all) => `${busy} contacts, ${all} agents at work`,
  carriersFail: "The carriers do not answer, so no call may get through. Tell whoever runs the cluster.",
  inAllQueues: "in all queues",
  /** @type {Amount} */ inQueues: (amount) => `in ${some(amount, "queue")}`,
  inTime: "All is well: nobody is waiting longer than their queue's target.",
  isNew: "The cluster runs, and has no queue yet.",
  isNewAdvice: "Once it has a queue, a number and agents, this page shows them live.",
  lastHour: "in the last hour",
  /** @type {(queue: string, wait: string, others: number) => string} */
  late: (queue, wait, others) => `Callers wait too long in ${queue} (up to ${wait})${andOthers(others)}.`,
  longestCalls: "Longest calls",
  nobodyAtWork: "Nobody is at work, and nobody waits.",
  nobodyWaits: "All is well: nobody waits.",
  /** @type {(nodes: string[], spare: number) => string} */
  nodesDown: (nodes, spare) =>
    `${listed(nodes)} ${nodes.length === 1 ? "is" : "are"} down. Calls go on, and ${spare > 0 ? `${some(spare, "more node")} may` : "no other node may"} fail.`,
  noMajority: "This node hears no majority. No new caller is taken in here.",
  noNode: "No node is up",
  noSiteServes: "Every site is drained, closed or has the weight 0, so no agent gets a contact.",
  now: "on the line now",
  /** @type {Text} */ ofAtWork: (all) => `of ${all} at work`,
  /** @type {Text} */ ofOffered: (all) => `of ${all} in the last hour`,
  /** @type {Text2} */ summary: (talking, agents) => `Conversations: ${talking}. Agents at work: ${agents}.`,
  /** @type {(queue: string, others: number) => string} */
  unstaffed: (queue, others) => `Contacts wait in ${queue}${andOthers(others)}, and nobody at work can take them.`,
  sitesOfAll: "The sites count all tenants. All else on this page is of the chosen one.",
  /** @type {(trunk: string, fault: string, time: string) => string} */
  trunkFails: (trunk, fault, time) =>
    `The trunk ${trunk} has ${{ refused: "refused our registration", unanswered: "not answered our registration" }[fault] ?? "not answered"} since ${time}.`,
  wallboard: "Wallboard",
  /** @type {Amount} */ withoutPhone: (amount) =>
    amount === 1
      ? "1 agent is ready, but their phone is not registered."
      : `${some(amount, "agent")} are ready, but their phones are not registered.`,
  /** @type {(nodes: string[]) => string} */
  withoutRelay: (nodes) => `No new call is taken at ${listed(nodes)}, because the relay does not answer.`,
  /** @type {Amount} */ withCallbacks: (amount) => `with ${some(amount, "callback")}`,
  worstFirst: "Queues, the worst first",
};

/** @type {Record<string, Text>} */
export const attention = {
  emergency: (who) => `${who} is in an emergency call`,
  help: (agent) => `${agent} asks for help`,
  hold: (agent) => `${agent} has kept a caller on hold too long`,
};

export const emergencies = {
  title: "Emergency calls of the last 24 hours",
  outOfReach: "Not every phone can call for help",
  /** @type {Record<string, string>} */ kinds: { return: "(return call)", test: "(test)" },
  where: "Where",
};

export const queues = {
  title: "Queues",
  about: "Service level, offered and abandoned are of the last hour.",
  create: "Create the first queue",
  itsAgents: "Agents",
  itsReport: "Report",
  itsSettings: "Settings",
  line: "Contacts, in the order of the line",
  missing: "There is no such queue",
  none: "There is no queue yet",
  target: "Target",
};

export const agents = {
  title: "Agents",
  afterContact: "This takes effect when their contact has ended.",
  afterwards: "After the contact",
  import: "Import agents from a spreadsheet",
  inState: "For",
  logIn: "Start shift",
  logOut: "End shift",
  makeNotReady: "Set not ready",
  makeReady: "Set ready",
  none: "There is no agent yet",
  noPhone: "Ready, no phone",
  phone: "Phone",
  release: "Release",
  releaseAbout:
    "Use this when a phone or a person no longer answers. It withdraws an offer, ends a conversation, and leaves the agent not ready.",
  /** @type {Text} */ releaseTitle: (name) => `Release ${name}`,
  skills: "Skills",
  theirDesk: "Desk",
  userName: "User name",
};

export const contacts = {
  title: "Contacts",
  began: "Began",
  callback: "To be called back",
  callBack: "Call back",
  callBackAbout: "The caller is hung up on, keeps their place, and is called when an agent is free.",
  callBackTitle: "Call this caller back",
  called: "Called",
  caller: "Caller",
  callerHint: "Type the caller's whole number, or its last six or more digits.",
  callerPlaceholder: "Last 6 digits",
  channel: "Channel",
  contact: "Contact",
  direction: "Direction",
  end: "End",
  endAbout: "This ends the contact. A call is hung up on both sides.",
  ended: "End",
  endTitle: "End this contact",
  erase: "Erase a caller",
  eraseAbout:
    "This erases the caller's number, what they typed, their voicemail and the notes about them at every node. Times and figures stay. It cannot be undone.",
  /** @type {(lists: string[]) => string} */
  erased: (lists) =>
    `The caller is being erased. A node that is down does it when it returns.${lists.length > 0 ? ` They stay in the lists ${listed(lists)}.` : ""}`,
  /** @type {Text} */
  erasedNobody: (tenant) =>
    `The tenant ${tenant} has no record of this caller. Check the spelling, as +441632960555. Whatever else is stored under this spelling is erased.`,
  eraseNow: "Erase for ever",
  hiddenNote: "There is a note that is not shown here. What you type is added to it.",
  id: "ID",
  isFirst: "The contact is now first in its line.",
  /** @type {Text} */ firstOnly: (amount) =>
    `These are the first ${amount} of the whole time in this order. The export has all.`,
  /** @type {Text} */ latestOnly: (amount) => `These are the latest ${amount}. The export has all.`,
  live: "Live",
  noneLive: "Nobody waits or talks",
  noRecords: "No ended contact fits these filters",
  note: "Note",
  notes: "Notes so far",
  outcome: "Outcome",
  outcomeOrEnd: "Outcome or end",
  outcomeSaved: "The outcome is saved.",
  records: "Ended",
  rewrite: "Correct the notes",
  saveOutcome: "Save outcome",
  showNumbers: "Show whole numbers (audited)",
  talked: "Talked",
  talkedAtLeast: "Talked at least (s)",
  toFront: "To the front",
  waited: "Waited",
  waitedAtLeast: "Waited at least (s)",
};

export const story = {
  /** @type {Amount} */ ahead: (amount) =>
    amount === 0 ? "It is first in its line." : `${some(amount, "contact is", "contacts are")} ahead of it.`,
  /** @type {Amount} */ allEvents: (amount) => `All ${some(amount, "event")}`,
  asksFor: "Asks for",
  cameIn: "Came in at",
  encryption: "Encryption",
  /** @type {(leg: Leg) => string} */
  legEncryption: ({ role, transport, is_audio_encrypted }) => {
    const signalling = transport === "tls" ? "signalling only" : "none";
    return `${role}: ${is_audio_encrypted ? "signalling and audio" : signalling}`;
  },
  /** @type {(decision: Decision, idle: string) => string} */
  decision: ({ agent, site, choice, strategy, next_agent }, idle) => {
    const why = {
      preferred: "it was waiting for them",
      "preferred-site": `they were first by ${strategy.toLowerCase()} at the site that it preferred`,
      "last-resort": "nobody else was free, although they had dropped it before",
    }[choice];
    const next = next_agent ? ` ${next_agent} would have been next.` : "";
    return `It was offered to ${agent} at ${site} because ${why ?? `they were first by ${strategy.toLowerCase()}`}. They had been idle for ${idle}.${next}`;
  },
  eachAgent: "Why not somebody else",
  /** @type {Text2} */ failedOffer: (agent, how) => `An offer to ${agent} came to nothing: ${how.toLowerCase()}.`,
  isCut: "The story is too long to be told whole.",
  neverOffered: "It ended before any agent was free for it.",
  noDecision: "No decision about it is on record.",
  noEvents: "Its events are no longer kept.",
  reason: "Reason",
  stages: {
    menu: "Menu",
    dial: "Call",
    wait: "Wait",
    offer: "Offer",
    talk: "Talk",
    hold: "Hold",
    consultation: "Consultation",
  },
  timeline: "Timeline",
  trail: "What the caller heard and pressed",
  why: "Why it went there",
};

export const recordings = {
  title: "Recordings",
  askForHelp: "Ask for help",
  askForPhone: "An administrator can make you one.",
  collect: "Collect digits",
  collectAbout: "The caller goes through this call flow. You hear nothing of it, and it is not recorded.",
  collecting: "Caller is typing",
  copies: "Copies at",
  erase: "Erase",
  eraseAbout: "This erases the audio from every copy, and cannot be undone. Leave both times empty to erase all of it.",
  /** @type {(sites: string[]) => string} */
  erased: (sites) => (sites.length > 0 ? `Erased. ${listed(sites)} will follow when back.` : "Erased from every copy."),
  fromSecond: "From second",
  flow: "Call flow",
  heard: "What the caller heard",
  held: "Legal hold",
  helpAsked: "Asks for help",
  hold: "Set a legal hold",
  keptUntil: "Kept until",
  lastedAtLeast: "Lasted at least (s)",
  length: "Length",
  lift: "Lift the hold",
  makePhone: "Make an agent for your phone.",
  marks: {
    agent: "Talk",
    queue: "Wait",
    hold: "Hold",
    outside: "Outside",
    flow: "Menu",
    pause: "Pause",
    gap: "Gap",
    erased: "Erased",
  },
  modes: { listen: "Listen", whisper: "Whisper", join: "Join", "take-over": "Take over", leave: "Leave" },
  none: "No recording fits these filters",
  /** @type {Text} */ noPhone: (name) => `You listen on an agent's phone, and there is no agent ${name}.`,
  /** @type {Text} */ noSuchAgent: (name) => `There is no agent ${name}. Choose one from the list.`,
  one: "Recording",
  otherPhone: "Use another phone",
  ownPhone: "Your phone",
  ownPhoneHint: "The agent whose phone rings for you. This browser remembers it.",
  pause: "Pause recording",
  /** @type {Text} */ paused: (time) => `Paused, ${time} left`,
  record: "Record",
  recorded: "Recording",
  resume: "Resume recording",
  /** @type {Text} */ ringsAt: (agent) => `The phone of ${agent} rings for you.`,
  said: "What the caller said",
  short: "Too few copies",
  supervise: "Supervise",
  /** @type {Text2} */
  supervises: (name, mode) => `${name} ${{ listen: "listens", whisper: "whispers", join: "has joined" }[mode] ?? mode}`,
  /** @type {Text} */ supervisorRings: (name) => `${name}'s phone rings`,
  told: "Caller was told",
  toSecond: "To second",
};

export const reports = {
  title: "Reports",
  /** @type {Text} */ about: (zone) => `Days and hours are those of ${zone}.`,
  backwards: "The first date is after the last one.",
  /** @type {Text2} */ before: (trend, value) => `${trend} from ${value}`,
  by: "By",
  /** @type {Text} */ byName: (subject) => `By ${subject.toLowerCase()}`,
  byPeriod: "By period",
  /** @type {Text} */ comparedWith: (days) =>
    `Compared with ${days}, or with as much of it as has passed of this period.`,
  definitions: "What the figures mean",
  nothing: "Nothing was counted in this time",
  nothingAdvice: "Choose more days, or check the name.",
  ofNumbers: "A contact counts once for its number, when it ends. Wrap-up is not counted there.",
  ownDays: "Other days",
  period: "Period",
  /** @type {Record<string, string>} */
  periods: {
    lastMonth: "Last month",
    lastWeek: "Last week",
    thirtyDays: "30 days",
    thisMonth: "This month",
    thisWeek: "This week",
    today: "Today",
    year: "365 days",
    yesterday: "Yesterday",
  },
  removed: "(removed)",
  subject: "Figures of",
  toContacts: "An underlined figure leads to its contacts.",
  unchanged: "unchanged",
};

export const calling = {
  abandoned: "Abandoned calls",
  call: "Call",
  /** @type {Text} */ cancelPromise: (number) => `Cancel the callback to ${number}`,
  /** @type {Record<string, string>} */
  failures: {
    busy: "Your last call was not taken: the other party is busy.",
    failed: "Your last call could not be put through. Tell a supervisor if it happens again.",
    "not-answered": "Your last call was not answered.",
    "wrong-number": "The number of your last call does not exist.",
  },
  forQueue: "On behalf of",
  internal: "You are in an internal call. Answer and end it on your phone.",
  noneAbandoned: "No caller of the last 24 hours is left to call back",
  number: "Number",
  promise: "Promise a callback",
  /** @type {Text} */ promised: (time) => `The callback is promised for ${time}.`,
  promiseNow: "Promise",
  promises: "Promised callbacks",
  shownNumber: "Number shown",
  underWay: "Answer your phone if it rings. The other party is called next.",
  usualQueue: "My usual queue",
  when: "Date and time",
  whenHint: "The time is that of this computer's time zone.",
};

export const desk = {
  title: "Desk",
  accept: "Accept",
  addOutcome: "Add outcome",
  /** @type {Text} */ afterwards: (state) => `After this contact: ${state.toLowerCase()}`,
  /** @type {Text} */ alert: (queue) => `New contact in ${queue}`,
  backToCaller: "Back to the caller",
  callingBack: "The caller is being called back.",
  complete: "Hand the caller over",
  consult: "Consult",
  decline: "Decline",
  done: "Done, ready",
  earlier: "Earlier contacts of this caller",
  earlierUnsure: "Some could not be read just now.",
  finish: "Finish",
  free: "free",
  giveBack: "Give back",
  goOn: "Keep working",
  handOn: "Consult or transfer",
  hangUp: "Hang up",
  helpHasCome: "A supervisor has answered your request for help.",
  helpIsAsked: "Every supervisor at a console sees that you ask for help.",
  hold: "Hold",
  join: "Talk all three",
  later: "Later",
  /** @type {Text} */ left: (time) => `${time} left`,
  logOut: "End shift",
  mayNotHear: "Hearing a voicemail needs the right recordings. Ask an administrator.",
  moreTime: "One more minute",
  noPhone: "Your phone is not registered, so no call can reach you.",
  noRecent: "You have had none in the last 12 hours.",
  notFree: "not free",
  notify: "Notify me when this window is hidden",
  number: "number",
  /** @type {Text} */ of: (agent) => `Desk of ${agent}`,
  /** @type {Text} */ onHold: (time) => `On hold ${time}`,
  otherReason: "Your break has begun. Its reason cannot be stored in these letters, so it is noted as “other”.",
  /** @type {Text} */ outcomeOf: (caller) => `Outcome for ${caller}`,
  pickUp: "Answer on your phone.",
  /** @type {Text} */ queueWith: (waiting) => `queue · ${waiting} waiting`,
  ready: "I am ready",
  reason: "Reason, as lunch",
  recent: "Latest contacts",
  record: "Open the customer's record",
  resume: "Resume",
  start: "Start shift",
  take: "Take",
  takeBreak: "Take a break",
  taken: "Taken",
  textIsElsewhere: "Read and answer it in the program from which it came. Press Finish here when you are done.",
  transfer: "Transfer",
  typed: "Typed",
  voicemail: "Voicemail",
  voicemails: "Voicemail that waits",
  waitingIn: "Waiting:",
  whom: "Colleague, queue or number",
  whose: "Whose desk?",
  whoseAbout: "You see what the agent sees, and act in their name.",
  withheld: "Number withheld",
};

export const refusedCalls = {
  /** @type {Text} */ byRule: (queue) => `A rule of ${queue} sent the caller away.`,
  /** @type {Text} */ closed: (queue) => `${queue} was closed; check its opening hours.`,
  /** @type {Text} */ full: (queue) => `${queue} was full, or the tenant had reached its quota.`,
  /** @type {Text} */ today: (amount) => `Calls refused today: ${amount}.`,
  /** @type {Text} */ unavailable: (site) => `The site ${site} could not take calls; see Cluster.`,
  uncounted:
    "Refused calls appear here. If a failed call does not, check the carrier's address and the number that it sends.",
};
