// The German texts of `../en/teams.js`.

/** @import { Texts } from "../en.js" */

/** @type {Texts["teams"]} */
export const teams = {
  title: "Teams",
  all: "Alle Teams",
  allOwn: "Alle meine Teams",
  join: "Agenten aufnehmen…",
  joinHint: "Ein Agent gehört zu einem Team und verlässt daher sein bisheriges.",
  limitedTo: "Beschränkt auf",
  noMembers: "Dieses Team hat noch keinen Agenten",
  none: "Kein Team",
  noOthers: "Kein weiterer Agent gefunden",
  onlyQueues: "Nur diese Warteschlangen",
  onlyTeams: "Nur diese Teams",
  parent: "Gehört zu",
  purviewHint: "Ohne Haken ist alles sichtbar. Ein Team schließt die Teams darunter ein.",
  phoneHint:
    "Zum Mithören braucht ein Supervisor ein Telefon: Legen Sie einen gleichnamigen Agenten ohne Warteschlangen an.",
};

/** @type {Texts["board"]} */
export const board = {
  title: "Teamtafel",
  asksForHelp: "Bittet um Hilfe",
  nobody: "Niemand ist im Dienst",
  nobodyAdvice: "Mit dem Beginn der Schicht bekommt jeder Agent hier eine Kachel.",
  someOf: (shown, all) =>
    `Das sind ${shown} von ${all} Agenten im Dienst, zuerst die, die Sie brauchen. Wählen Sie ein Team, um alle seine Agenten zu sehen.`,
  phoneRings:
    "Nehmen Sie Ihr Telefon ab, um das Gespräch zu hören. Legen Sie auf, um aufzuhören; das Gespräch läuft weiter.",
};

/** @type {Texts["many"]} */
export const many = {
  change: "Einstellungen ändern…",
  changes: {
    join: "Einer Warteschlange zuteilen",
    leave: "Aus einer Warteschlange nehmen",
    skill: "Eine Fähigkeit setzen",
    team: "Einem Team zuteilen",
  },
  choose: (name) => `${name} auswählen`,
  chooseAll: "Alle auswählen",
  chooseNone: "Auswahl aufheben",
  chosen: (amount) => `Ausgewählt: ${amount}`,
  done: (amount) => `Geänderte Agenten: ${amount}.`,
  lend: "Warteschlangen wechseln…",
  level: "Stufe",
  levelHint: "0 entfernt die Fähigkeit.",
  refused: (amount, why) => `Nicht geänderte Agenten: ${amount}. ${why}`,
  skill: "Fähigkeit",
  toPlan: "Plan zeigen",
  what: "Was",
};

/** @type {Texts["alerts"]} */
export const alerts = {
  title: "Alarme",
  about: "Der Cluster überwacht diese Regeln, auch wenn kein Browser offen ist.",
  above: "höher ist als",
  anyQueue: "Jede Warteschlange",
  anyTeam: "Jedes Team",
  bell: (amount) => `Alarme: ${amount}`,
  below: "niedriger ist als",
  create: "Neue Regel",
  firedAt: "Wert beim Auslösen",
  firing: "Gerade ausgelöst",
  inQueue: "in der Warteschlange",
  inVerdict: {
    "longest-wait": (who) => `In ${who} warten Anrufer lange.`,
    waiting: (who) => `In ${who} warten viele Kontakte.`,
    "service-level": (who) => `Der Servicelevel von ${who} ist niedrig.`,
    talk: (who) => `${who} führt ein langes Gespräch.`,
    hold: (who) => `${who} hält einen Anrufer schon lange.`,
    "wrap-up": (who) => `${who} ist schon lange in der Nachbearbeitung.`,
    break: (who) => `${who} macht eine lange Pause.`,
  },
  inVerdictMore: (amount) => `Weitere Alarme: ${amount.toLocaleString()}.`,
  lasts: "mindestens (Sekunden)",
  level: "Stufe",
  levels: { amber: "Gelb", red: "Rot" },
  measures: {
    "longest-wait": "Längste Wartezeit",
    waiting: "Wartende Kontakte",
    "service-level": "Servicelevel",
    talk: "Gespräch",
    hold: "Halten",
    "wrap-up": "Nachbearbeitung",
    break: "Pause (nicht bereit)",
  },
  needsHigherRed: "Die rote Stufe muss über der gelben liegen.",
  needsLevel: "Geben Sie eine gelbe Stufe an, eine rote oder beide.",
  needsLowerRed: "Die rote Stufe muss unter der gelben liegen.",
  noRules: "Es gibt noch keine Regel",
  noRulesAdvice:
    "Eine Regel färbt eine Zahl und lässt die Glocke läuten, etwa wenn ein Anrufer länger als eine Minute wartet.",
  ofTeam: "des Teams",
  ownOnly: "Das sind Ihre eigenen Regeln. Auch die Regeln für das ganze Center warnen Sie.",
  quiet: "Kein Alarm ist ausgelöst",
  removeAbout: "Ihre Alarme enden sofort.",
  rule: "Regel",
  rules: "Regeln",
  sentence: ({ what, where, isLow, levels, lasts }) =>
    `${what}${where && ` in ${where}`} ${isLow ? "unter" : "über"} ${levels}${lasts && `, ${lasts} lang`}`,
  showAll: (amount) => `Alle ${amount} zeigen`,
  showWorst: "Nur die ersten zeigen",
  toRules: "Alle Alarme und Regeln",
  units: { contacts: "Kontakte", percent: "Prozent", seconds: "Sekunden" },
  when: "Wenn",
  where: "Wer oder wo",
};

/** @type {Texts["wall"]} */
export const wall = {
  about: "Wählen Sie, was das Wallboard zeigt. Ohne Haken zeigt es alle Warteschlangen.",
  createLink: "Link erstellen",
  linkEnded:
    "Der Link dieses Wallboards ist abgelaufen oder wurde widerrufen. Bitten Sie einen Administrator um einen neuen.",
  needsName: "Geben Sie dem Bildschirm zuerst einen Namen.",
  onlyOnce:
    "Öffnen Sie diesen Link auf dem Bildschirm. Er wird nicht noch einmal gezeigt, und wer ihn hat, sieht das Wallboard. Um ihn zu beenden, widerrufen Sie sein Token unter den Benutzern.",
  screen: "Name eines Bildschirms",
  screenHint: "Ein Bildschirm bekommt einen Link, der ohne Anmeldung auskommt, nur anzeigt und zehn Jahre gilt.",
  setUp: "Einrichten",
  showHere: "Hier zeigen",
};

/** @type {Texts["savedReports"]} */
export const savedReports = {
  title: "Gespeicherte Berichte",
  at: "Um",
  byCalendar: "Wenn Öffnungszeiten beginnen",
  figures: "Zahlen",
  last: "Letzter planmäßiger Versand",
  mailTo: "Per E-Mail an",
  mailToHint: "Trennen Sie Adressen durch Kommas.",
  needsReceiver: "Geben Sie an, wer den Bericht bekommt, oder lassen Sie ihn nie senden.",
  never: "Nie",
  next: "Nächster Versand",
  none: "Noch ist kein Bericht gespeichert",
  noneAdvice: "Wählen Sie die gewünschten Zahlen, und drücken Sie „Speichern oder senden…“.",
  noServer:
    "E-Mails gehen erst hinaus, wenn der Betreiber des Clusters einen Server einträgt, unter Konfiguration › E-Mail.",
  ownTitle: "Titel",
  receivers: "Geht an",
  removeAbout: "Er wird nicht mehr gesendet. Die Zahlen bleiben.",
  rhythms: { daily: "Täglich", "last-week": "Jeden Montag", "last-month": "An jedem Monatsersten" },
  save: "Speichern oder senden…",
  saved: (title) => `„${title}“ steht unter den gespeicherten Berichten.`,
  send: "Senden",
  sendNow: "Jetzt senden",
  sent: "Der Bericht ist gesendet.",
  webhook: "An den Webhook",
};

/** @type {Texts["mail"]} */
export const mail = {
  title: "E-Mail",
  about: "Die gespeicherten Berichte aller Mandanten gehen über diesen SMTP-Server hinaus.",
  domains: "Nur an diese Domains",
  keepPassword: "Leer lassen, um das bisherige zu behalten.",
  removeAbout: "Bis wieder ein Server eingetragen ist, wird kein Bericht gemailt.",
  saved: "Der Mailserver ist gespeichert. Prüfen Sie ihn mit einer Testmail.",
  securities: { starttls: "STARTTLS", tls: "TLS", none: "Keine" },
  security: "Verschlüsselung",
  sender: "Absender",
  test: "Testmail senden",
  tested: "Der Server hat die Mail angenommen.",
};
