// The user's own session, password and colours.

import { useState } from "preact/hooks";
import { call, once } from "../lib/api.js";
import { action, field, form, input, optionsOf, select } from "../lib/controls.js";
import { dateAndTime, word } from "../lib/format.js";
import { replace } from "../lib/route.js";
import { keepSession, session } from "../lib/session.js";
import { card, facts, html, page } from "../lib/ui.js";
import { t } from "../texts.js";
import { SIGNED_OUT } from "./sign-in.js";

const THEME = "tandem.theme";

export function applyTheme() {
  document.documentElement.style.colorScheme = localStorage.getItem(THEME) ?? "";
}

async function signOut() {
  try {
    await call("Sessions.SignOut", {});
  } finally {
    // Whoever leaves a shared computer is signed out of it, also when no node answers.
    sessionStorage.clear();
    localStorage.setItem(SIGNED_OUT, "yes");
    keepSession(null);
    replace("#/");
  }
}

export function AccountPage() {
  const identity = session.value?.identity;
  const [password, setPassword] = useState("");
  const [new_password, setNewPassword] = useState("");
  const [theme, setTheme] = useState(localStorage.getItem(THEME) ?? "");
  const chooseTheme = (/** @type {string} */ chosen) => {
    localStorage.setItem(THEME, chosen);
    setTheme(chosen);
    applyTheme();
  };
  const run = async () => {
    await once("Sessions.ChangePassword", { password, new_password });
    setPassword("");
    setNewPassword("");
    return t.account.passwordChanged;
  };
  const own = html`
    ${facts([
      [t.account.signedInAs, identity?.name],
      [t.access.role, word(identity?.grant?.role ?? "")],
      [t.common.tenant, identity?.tenant],
      [t.access.rights, identity?.grant?.rights.map(word).join(", ")],
      [t.account.ends, dateAndTime(identity?.expires_utc_ms ?? 0)],
    ])}
    ${field(t.account.theme, select(theme, chooseTheme, optionsOf(["light", "dark"], t.account.systemTheme, word)))}`;
  const passwords = html`
    ${field(t.account.present, input(password, setPassword, { type: "password", required: true, autocomplete: "current-password" }))}
    ${field(t.account.next, input(new_password, setNewPassword, { type: "password", required: true, minlength: 12, autocomplete: "new-password" }), t.access.passwordHint)}`;
  return page(
    { title: t.account.title, command: "tandem whoami", actions: action(t.account.signOut, signOut) },
    html`<div class="columns">
      ${card({ title: t.account.session }, own)}
      ${identity?.name.startsWith("user ") && card({ title: t.signIn.password }, form({ submit: t.account.changePassword, run }, passwords))}
    </div>`,
  );
}
