// The short forms of the first-run list. All other settings are under Configuration.

import { useState } from "preact/hooks";
import { change } from "../../lib/api.js";
import { dialogForm, field, input, optionsOf, select } from "../../lib/controls.js";
import { queueName } from "../../lib/names.js";
import { nameFrom } from "../../lib/naming.js";
import { tenant } from "../../lib/route.js";
import { html } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { create } from "../configuration/create.js";
import { usualHours } from "../configuration/hours.js";
import { Week } from "../configuration/week.js";

const LETTERS = [..."ABCDEFGHIJKLMNOPQRSTUVWXYZ"];
/** Browsers have names for these too, but they are no countries with a number plan. */
const NO_COUNTRIES = [
  "AQ",
  "BV",
  "CP",
  "CQ",
  "DG",
  "EA",
  "EU",
  "EZ",
  "GS",
  "HM",
  "IC",
  "PN",
  "QO",
  "TF",
  "UM",
  "UN",
  "XA",
  "XB",
  "ZZ",
];
const CALENDAR = "office";

/** @returns {[string, string][]} */
function countries() {
  const names = new Intl.DisplayNames(undefined, { type: "region", fallback: "none" });
  const codes = LETTERS.flatMap((first) => LETTERS.map((second) => first + second));
  // A code of the past, such as DD, is read as that of today.
  const present = codes.filter(
    (code) => names.of(code) && new Intl.Locale(`und-${code}`).region === code && !NO_COUNTRIES.includes(code),
  );
  return optionsOf(present, undefined, (code) => names.of(code) ?? code).sort(([, one], [, other]) =>
    one.localeCompare(other),
  );
}

export function CountryForm() {
  const [all] = useState(countries);
  const [region, setRegion] = useState(new Intl.Locale(navigator.language).maximize().region ?? "US");
  const [code, setCode] = useState("");
  const run = () => {
    const prefix = `+${code.replace(/\D/g, "").replace(/^0+/, "")}`;
    const changes = [
      { key: "dial_region", set: region },
      { key: "countries", add: JSON.stringify([prefix]) },
    ];
    return change("Settings.Change", { kind: "tenant", name: "default", changes, create: true });
  };
  return dialogForm(
    { submit: t.common.save, run },
    html`
      ${field(t.firstRun.country, select(region, setRegion, all), t.firstRun.countryHint)}
      ${field(t.firstRun.callingCode, input(code, setCode, { required: true, placeholder: "+44" }), t.firstRun.callingCodeHint)}`,
  );
}

export function CarrierForm() {
  const [typed, setTyped] = useState({ name: "carrier", host: "", transport: "udp", user: "", password: "" });
  const [isMade, setMade] = useState(false);
  const set = (/** @type {keyof typeof typed} */ key) => (/** @type {string} */ value) =>
    setTyped({ ...typed, [key]: value });
  const run = async () => {
    const [name, user] = [nameFrom(typed.name), typed.user.trim()];
    // A second try only sets the password.
    if (!isMade)
      await create("trunk", name, {
        hosts: [typed.host.trim()],
        transport: typed.transport,
        user,
        register: user !== "",
        outbound: true,
      });
    setMade(true);
    if (typed.password) await change("Trunks.SetPassword", { name, password: typed.password });
  };
  return dialogForm(
    { submit: t.common.save, run },
    html`
      ${field(t.firstRun.host, input(typed.host, set("host"), { required: true, placeholder: "sip.example.net:5060" }), t.firstRun.hostHint)}
      ${field(
        t.settings.titles.transport ?? "",
        select(
          typed.transport,
          set("transport"),
          optionsOf(["udp", "tcp", "tls"], undefined, (one) => one.toUpperCase()),
        ),
      )}
      ${field(t.agents.userName, input(typed.user, set("user")), t.firstRun.userHint)}
      ${field(t.signIn.password, input(typed.password, set("password"), { type: "password", autocomplete: "new-password" }))}
      ${field(t.common.name, input(typed.name, set("name"), { required: true }))}`,
  );
}

export function QueueForm() {
  const [shown, setShown] = useState("");
  return dialogForm(
    { submit: t.common.save, run: () => create("queue", nameFrom(shown) || "queue", { display_name: shown.trim() }) },
    field(t.common.name, input(shown, setShown, { required: true }), t.firstRun.queueHint),
  );
}

/** @param {string[]} queues */
function useQueue(queues) {
  const [queue, setQueue] = useState(queues[0] ?? "");
  return { queue, choice: field(t.common.queue, select(queue, setQueue, optionsOf(queues, undefined, queueName))) };
}

/** @param {{ queues: string[] }} props */
export function HoursForm({ queues }) {
  const [source, setSource] = useState(usualHours);
  const { queue, choice } = useQueue(queues);
  const run = async () => {
    await change("Calendars.Put", { name: CALENDAR, source, tenant: tenant() });
    await change("Settings.Change", {
      kind: "queue",
      name: queue,
      changes: [{ key: "hours.calendar", set: CALENDAR }],
      tenant: tenant(),
    });
  };
  return dialogForm(
    { submit: t.common.save, run },
    html`${choice}<${Week} source=${source} set=${setSource} /><p class="hint">${t.firstRun.hoursHint}</p>`,
  );
}

/** @param {{ queues: string[] }} props */
export function NumberForm({ queues }) {
  const [number, setNumber] = useState("");
  const { queue, choice } = useQueue(queues);
  return dialogForm(
    { submit: t.common.save, run: () => create("number", number.replace(/\(0\)|[\s()/-]/g, ""), { queue }) },
    html`${field(t.calling.number, input(number, setNumber, { type: "tel", required: true, placeholder: "+44 20 7946 0000" }), t.firstRun.numberHint)}${choice}`,
  );
}
