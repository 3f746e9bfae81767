// The user's own session, password and colours.

import { useState } from "preact/hooks";
import { call, change, currentNode, once, post } from "../lib/api.js";
import {
  action,
  button,
  cancel,
  dialogForm,
  field,
  form,
  input,
  openDialog,
  optionsOf,
  select,
} from "../lib/controls.js";
import { dateAndTime, word } from "../lib/format.js";
import { replace } from "../lib/route.js";
import { keepSession, ownAgent, ownName, session, wasEnded } from "../lib/session.js";
import { messages } from "../lib/stream.js";
import { chooseTheme, theme } from "../lib/theme.js";
import { card, facts, html, page } from "../lib/ui.js";
import { LANGUAGE_KEY, LANGUAGES, t } from "../texts.js";
import { purviewText } from "./access/credentials.js";
import { SIGNED_OUT } from "./sign-in.js";

const DESK_ANSWERS_WITHIN_MS = 3_000;

async function signOut() {
  try {
    await call("Sessions.SignOut", {});
  } finally {
    // Whoever leaves a shared computer is signed out of it, also when no node answers.
    sessionStorage.clear();
    localStorage.setItem(SIGNED_OUT, "yes");
    wasEnded.set(false);
    keepSession(null);
    replace("#/");
  }
}

/** Without an answer it counts as running, so that the question is asked. */
async function isOnShift() {
  const stop = new AbortController();
  const ends = AbortSignal.any([stop.signal, AbortSignal.timeout(DESK_ANSWERS_WITHIN_MS)]);
  try {
    for await (const { agent } of messages(await post(currentNode(), "Desk.Watch", {}, ends)))
      return agent.login === "logged-in" && agent.then !== "logged-out";
  } catch {
    return true;
  } finally {
    stop.abort();
  }
}

/** The phone works without the browser, so callers would go on ringing at an empty desk. */
async function leave() {
  if (!ownAgent() || !(await isOnShift())) return signOut();
  const run = () => change("Agents.LogOut", {}).then(signOut);
  const beside = html`${action(t.account.onlySignOut, signOut)}${cancel()}`;
  openDialog(
    t.account.endShiftToo,
    form({ submit: t.account.endShiftAndSignOut, run, beside }, html`<p>${t.account.shiftGoesOn}</p>`),
  );
}

/** @param {string} language Empty for that of the browser. */
function chooseLanguage(language) {
  localStorage.setItem(LANGUAGE_KEY, language);
  location.reload();
}

const BASE32 = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
/** That is 160 bits, as RFC 4226 recommends. */
const KEY_LETTERS = 32;

function SecondFactor() {
  const [key] = useState(() =>
    Array.from(crypto.getRandomValues(new Uint8Array(KEY_LETTERS)), (byte) => BASE32[byte % BASE32.length]).join(""),
  );
  const [password, setPassword] = useState("");
  const [code, setCode] = useState("");
  const run = () =>
    once("Sessions.SetSecondFactor", { password, key, code: code.replaceAll(" ", "") }).then(
      () => t.account.codesAreSet,
    );
  return dialogForm(
    { submit: t.common.save, run },
    html`
      <p>${t.account.giveKey}</p>
      <p class="secret code">${key.replace(/.{4}(?=.)/g, "$& ")}</p>
      ${field(t.signIn.code, input(code, setCode, { required: true, inputmode: "numeric", autocomplete: "one-time-code" }), t.signIn.codeHint)}
      ${field(t.signIn.password, input(password, setPassword, { type: "password", required: true, autocomplete: "current-password" }))}`,
  );
}

export function AccountPage() {
  const identity = session.value?.identity;
  const [password, setPassword] = useState("");
  const [new_password, setNewPassword] = useState("");
  const [, redraw] = useState({});
  const run = async () => {
    await once("Sessions.ChangePassword", { password, new_password });
    setPassword("");
    setNewPassword("");
    return t.account.passwordChanged;
  };
  const own = html`
    ${facts([
      [t.account.signedInAs, ownName()],
      [t.access.role, word(identity?.grant?.role ?? "")],
      [t.common.tenant, identity?.tenant],
      [t.teams.limitedTo, purviewText(identity?.grant)],
      [t.access.rights, identity?.grant?.rights.map(word).join(", ")],
      [t.account.ends, dateAndTime(identity?.expires_utc_ms ?? 0)],
    ])}
    ${field(t.configuration.language, select(localStorage.getItem(LANGUAGE_KEY) ?? "", chooseLanguage, [["", t.account.browserLanguage], ...Object.entries(LANGUAGES)]))}
    ${field(
      t.account.theme,
      select(
        theme(),
        (chosen) => redraw({ was: chooseTheme(chosen) }),
        optionsOf(["light", "dark"], t.account.systemTheme, word),
      ),
    )}`;
  const passwords = html`
    ${field(t.account.present, input(password, setPassword, { type: "password", required: true, autocomplete: "current-password" }))}
    ${field(t.account.next, input(new_password, setNewPassword, { type: "password", required: true, minlength: 12, autocomplete: "new-password" }), t.access.passwordHint)}`;
  return page(
    { title: t.account.title, command: "tandem whoami", actions: action(t.account.signOut, leave) },
    html`<div class="columns">
      ${card({ title: t.account.session }, own)}
      ${identity?.name.startsWith("user ") && card({ title: t.signIn.password }, form({ submit: t.account.changePassword, run, beside: button(t.account.setCodes, () => openDialog(t.account.setCodes, html`<${SecondFactor} />`)) }, passwords))}
    </div>`,
  );
}
