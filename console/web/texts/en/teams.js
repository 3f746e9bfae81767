// Texts of teams, the board, alerts, the wallboard and saved reports.

/** @import { Text, Text2 } from "./phrases.js" */

export const teams = {
  title: "Teams",
  all: "All teams",
  allOwn: "All my teams",
  join: "Add agents…",
  joinHint: "An agent is in one team, and so leaves their present one.",
  limitedTo: "Limited to",
  noMembers: "This team has no agent yet",
  none: "No team",
  noOthers: "No other agent was found",
  onlyQueues: "Only these queues",
  onlyTeams: "Only these teams",
  parent: "Part of",
  purviewHint: "With nothing ticked, they see all. A team includes those below it.",
  phoneHint: "To listen to calls, a supervisor needs a phone: add an agent of the same name, without queues.",
};

export const board = {
  title: "Board",
  asksForHelp: "Asks for help",
  nobody: "Nobody is at work",
  nobodyAdvice: "Each agent gets a tile here when their shift begins.",
  /** @type {Text2} */
  someOf: (shown, all) =>
    `These are ${shown} of ${all} agents at work, with those who need you first. Choose a team to see all of its agents.`,
  phoneRings: "Answer your phone to hear the call. Hang it up to stop; the call goes on.",
};

export const many = {
  change: "Change settings…",
  /** @type {Record<string, string>} */
  changes: { join: "Add to a queue", leave: "Take out of a queue", skill: "Set a skill", team: "Put into a team" },
  /** @type {Text} */
  choose: (name) => `Select ${name}`,
  chooseAll: "Select all",
  chooseNone: "Select none",
  /** @type {Text} */
  chosen: (amount) => `Selected: ${amount}`,
  /** @type {Text} */
  done: (amount) => `Agents changed: ${amount}.`,
  lend: "Move between queues…",
  level: "Level",
  levelHint: "0 takes the skill away.",
  /** @type {Text2} */
  refused: (amount, why) => `Agents not changed: ${amount}. ${why}`,
  skill: "Skill",
  toPlan: "Show the plan",
  what: "What",
};

export const alerts = {
  title: "Alerts",
  about: "The cluster watches these rules, also when no browser is open.",
  above: "is above",
  anyQueue: "Any queue",
  anyTeam: "Any team",
  /** @type {Text} */
  bell: (amount) => `Alerts: ${amount}`,
  below: "is below",
  create: "New rule",
  firedAt: "Value when it fired",
  firing: "Firing now",
  inQueue: "in the queue",
  /** @type {Record<string, Text>} */
  inVerdict: {
    "longest-wait": (who) => `Callers wait long in ${who}.`,
    waiting: (who) => `Many contacts wait in ${who}.`,
    "service-level": (who) => `The service level of ${who} is low.`,
    talk: (who) => `${who} is in a long call.`,
    hold: (who) => `${who} has had a caller on hold for long.`,
    "wrap-up": (who) => `${who} is in a long wrap-up.`,
    break: (who) => `${who} is on a long break.`,
  },
  /** @type {(amount: number) => string} */
  inVerdictMore: (amount) =>
    amount === 1 ? "There is 1 more alert." : `There are ${amount.toLocaleString()} more alerts.`,
  lasts: "for at least (seconds)",
  level: "Level",
  /** @type {Record<string, string>} */
  levels: { amber: "Amber", red: "Red" },
  /** @type {Record<string, string>} */
  measures: {
    "longest-wait": "Longest wait",
    waiting: "Waiting contacts",
    "service-level": "Service level",
    talk: "Conversation",
    hold: "Hold",
    "wrap-up": "Wrap-up",
    break: "Break (not ready)",
  },
  needsHigherRed: "The red level must be above the amber one.",
  needsLevel: "Give an amber level, a red level or both.",
  needsLowerRed: "The red level must be below the amber one.",
  noRules: "There is no rule yet",
  noRulesAdvice: "A rule colours a figure and rings the bell, for example when a caller waits longer than a minute.",
  ofTeam: "of the team",
  ownOnly: "These are your own rules. Rules for the whole center warn you too.",
  quiet: "No alert fires",
  removeAbout: "Its alerts end at once.",
  rule: "Rule",
  rules: "Rules",
  /** @type {(rule: { what: string, where: string, isLow: boolean, levels: string, lasts: string }) => string} */
  sentence: ({ what, where, isLow, levels, lasts }) =>
    `${what}${where && ` in ${where}`} is ${isLow ? "below" : "above"} ${levels}${lasts && ` for ${lasts}`}`,
  /** @type {Text} */ showAll: (amount) => `Show all ${amount}`,
  showWorst: "Show only the first",
  toRules: "All alerts and rules",
  /** @type {Record<string, string>} */
  units: { contacts: "contacts", percent: "percent", seconds: "seconds" },
  when: "When",
  where: "Who or where",
};

export const wall = {
  about: "Choose what the wallboard shows. With nothing ticked, it shows all queues.",
  createLink: "Create its link",
  linkEnded: "This wallboard's link has expired or was revoked. Ask an administrator for a new one.",
  needsName: "Give the screen a name first.",
  onlyOnce:
    "Open this link on the screen. It is not shown again, and whoever has it sees the wallboard. To end it, revoke its token under Users and audit.",
  screen: "Name of a screen",
  screenHint: "A screen gets a link that needs no sign-in, only displays, and lasts ten years.",
  setUp: "Set up",
  showHere: "Show it here",
};

export const savedReports = {
  title: "Saved reports",
  at: "At",
  byCalendar: "When opening hours begin",
  figures: "Figures",
  last: "Last regular sending",
  mailTo: "By mail to",
  mailToHint: "Put commas between addresses.",
  needsReceiver: "Say who gets the report, or choose to send it never.",
  never: "Never",
  next: "Next",
  none: "No report is saved yet",
  noneAdvice: "Choose the figures that you want, and press “Save or send…”.",
  noServer: "No mail goes out until whoever runs the cluster has set a server, under Configuration › Mail.",
  ownTitle: "Title",
  receivers: "Goes to",
  removeAbout: "It is no longer sent. The figures stay.",
  /** @type {Record<string, string>} */
  rhythms: { daily: "Every day", "last-week": "Every Monday", "last-month": "On the first of each month" },
  save: "Save or send…",
  /** @type {Text} */
  saved: (title) => `“${title}” is under Saved reports.`,
  send: "Send it",
  sendNow: "Send now",
  sent: "The report is sent.",
  webhook: "To the webhook",
};

export const mail = {
  title: "Mail",
  about: "Saved reports of all tenants go out through this SMTP server.",
  domains: "Only to these domains",
  keepPassword: "Leave it empty to keep the present one.",
  removeAbout: "No report is mailed until you set a server again.",
  saved: "The mail server is saved. Send a test mail to check it.",
  /** @type {Record<string, string>} */
  securities: { starttls: "STARTTLS", tls: "TLS", none: "None" },
  security: "Encryption",
  sender: "Sender",
  test: "Send a test mail",
  tested: "The server has taken the mail.",
};
