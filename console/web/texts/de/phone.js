// The texts of the phone in the browser.

export const phone = {
  title: "Telefon",
  switchOn: "Diesen Browser als Telefon verwenden",
  switchOff: "Ausschalten",
  willBeBrowser:
    "Für Sie ist kein Telefon angemeldet, daher wird dieser Browser Ihr Telefon. Erlauben Sie ihm, das Mikrofon zu verwenden.",
  connecting: "Telefon verbindet …",
  ready: "Telefon bereit",
  notReady: "Telefon nicht bereit",
  rings: "Es klingelt",
  inCall: "Im Gespräch",
  muted: "Stumm",
  through: (/** @type {string} */ relay, /** @type {string} */ spare) =>
    spare ? `über ${relay}, mit ${spare} als Reserve` : `über ${relay}, ohne Reserve`,
  answer: "Annehmen",
  pickUp: "Nehmen Sie oben in der Leiste an.",
  mute: "Stummschalten",
  unmute: "Stummschaltung aufheben",
  keypad: "Tastenfeld",
  dial: "Wählen",
  headset: "Headset",
  keysHint:
    "Klicken oder tippen Sie die Tasten. Die Gegenseite hört sie, aber * beginnt einen Befehl, und ** sendet einen Stern.",
  goesOn:
    "Ihr Gespräch läuft weiter, und Ihr Mikrofon ist offen. Melden Sie sich wieder an, um es zu halten oder zu beenden. Wenn Sie es verlassen, kehrt der Anrufer in die Warteschlange zurück.",
  notPlaced: "Der Anruf kam nicht zustande. Benutzen Sie im Notfall sofort ein anderes Telefon.",
  leave: "Gespräch verlassen",
  useHere: "Hier verwenden",
  hear: "Ton einschalten",
  microphone: "Mikrofon",
  speaker: "Lautsprecher",
  systems: "Wie im System eingestellt",
  level: "Pegel",
  levelHint: "Sagen Sie etwas. Der Balken bewegt sich, wenn das Mikrofon Sie hört.",
  playTone: "Testton abspielen",
  noSpeaker: "Dieser Lautsprecher spielt nichts ab. Schließen Sie ihn an oder wählen Sie einen anderen.",
  address: (/** @type {string} */ address) =>
    `Ein Notruf schickt Hilfe an diese Adresse: ${address}. Wenn Sie woanders sind, nutzen Sie dafür ein anderes Telefon und informieren Sie Ihren Administrator.`,
  noAddress: "Für Ihre Notrufe ist keine Adresse hinterlegt. Sagen Sie den Rettungskräften, wo Sie sind.",
  notInFrame: "In diesem Rahmen können nur die Agenten des Mandanten arbeiten, der diese Website zugelassen hat.",
  otherUser: "Als jemand anderes anmelden",
  lines: "Leitung des Browsers",
  quality: (/** @type {string} */ loss, /** @type {string} */ jitter, /** @type {string} */ trip) =>
    `${loss} % Verlust, Jitter ${jitter} ms${trip && `, Umlaufzeit ${trip} ms`}`,
  kinds: /** @type {Record<string, string>} */ ({
    own: "Ihr eigener Anruf",
    colleague: "Ein Kollege",
    supervision: "Mithören",
    emergency: "Notruf",
    rescuers: "Rettungskräfte rufen zurück",
  }),
  problems: {
    micDenied:
      "Der Browser lässt diese Seite das Mikrofon nicht verwenden. Erlauben Sie es über das Symbol neben der Adresse.",
    micMissing: "Es ist kein Mikrofon angeschlossen.",
    micBusy: "Das Mikrofon lässt sich nicht öffnen. Schließen Sie das andere Programm, das es verwendet.",
    micMuted: "Das Mikrofon ist am Headset oder im System stummgeschaltet, daher hört Sie niemand.",
    noSound: "Der Browser spielt keinen Ton ab, bis Sie auf diese Seite klicken.",
    notSetUp: "Der Cluster nimmt noch keine Browser als Telefone an. Fragen Sie Ihren Administrator.",
    unreachable:
      "Das Telefon erreicht kein Relay. Wenn der Browser nach dem lokalen Netzwerk fragt, erlauben Sie es. Sonst ist eine Firewall oder ein VPN im Weg: Fragen Sie Ihren Administrator.",
    reconnecting: "Es kommt kein Ton an. Das Telefon verbindet sich neu, das Gespräch bleibt so lange bestehen.",
    elsewhere: "Ihr Telefon ist in einem anderen Tab oder Browser.",
  },
};
