// Signing in, with a password or at the identity provider.

import { useEffect, useState } from "preact/hooks";
import { once } from "../lib/api.js";
import { action, field, form, input, tell } from "../lib/controls.js";
import { useCall } from "../lib/reading.js";
import { asked, replace, route, tenant } from "../lib/route.js";
import { keepSession, wasEnded } from "../lib/session.js";
import { html, notice } from "../lib/ui.js";
import { t } from "../texts.js";

/** @import { SignInReply } from "../../api" */

/** Only the tab that has begun a sign-on can finish it, so a link from somebody else signs nobody in. */
const BEGUN = "tandem.sign-on";

/** After a sign-out the provider may still know the person before, so it is told to ask until somebody has signed on. */
export const SIGNED_OUT = "tandem.signed-out";

/** @param {SignInReply} reply */
const begin = ({ token, identity }) => identity && keepSession({ token, identity });

/** Providers show no page in a frame, and a frame on another site has a storage of its own. */
const IS_IN_FRAME = window.top !== window;
const LOOK_EVERY_MS = 200;

/**
 * What the provider has answered, once it has sent the window back to this node.
 * @param {Window} popup
 */
function answerIn(popup) {
  try {
    const answer = new URLSearchParams(popup.location.search);
    return answer.has("state") ? answer : undefined;
  } catch (error) {
    // The browser hides the address for as long as it is the provider's.
    if (error instanceof DOMException && error.name === "SecurityError") return undefined;
    throw error;
  }
}

async function signOnInWindow() {
  // A browser opens a window only during the click.
  const popup = open("", "_blank", "popup,width=520,height=680");
  if (!popup) throw new Error(t.signIn.windowBlocked);
  try {
    const request = { web_url: location.origin, asks_again: SIGNED_OUT in localStorage };
    const { url, ticket } = await once("Sessions.BeginSignOn", request);
    popup.location.assign(url);
    for (; !popup.closed; await new Promise((wake) => setTimeout(wake, LOOK_EVERY_MS))) {
      const answer = answerIn(popup);
      if (answer) return await finish(ticket, answer.get("code") ?? "", answer.get("error") ?? "");
    }
    throw new Error(t.signIn.windowClosed);
  } finally {
    popup.close();
  }
}

/** @type {(ticket: string, code: string, error: string) => Promise<void>} */
const finish = async (ticket, code, error) => {
  if (!code) throw new Error(t.signIn.providerRefused(error));
  begin(await once("Sessions.FinishSignOn", { ticket, code }));
  localStorage.removeItem(SIGNED_OUT);
};

async function signOn() {
  const request = { web_url: location.origin, for_console: true, asks_again: SIGNED_OUT in localStorage };
  const { url, ticket } = await once("Sessions.BeginSignOn", request);
  sessionStorage.setItem(BEGUN, JSON.stringify({ ticket, address: location.hash }));
  location.assign(url);
}

async function finishSigningOn() {
  const [code, error, begun] = [asked("code"), asked("error"), JSON.parse(sessionStorage.getItem(BEGUN) ?? "null")];
  sessionStorage.removeItem(BEGUN);
  replace(begun?.address || "#/");
  if (!begun) throw new Error(t.signIn.notBegun);
  await finish(begun.ticket, code, error);
}

export function SignIn() {
  const [typed, setTyped] = useState({ name: "", password: "", code: "", tenant: tenant() });
  const [needsCode, setNeedsCode] = useState(false);
  const ways = useCall("Sessions.ListWays", {});
  useEffect(() => {
    document.title = `${t.signIn.title} · Tandem`;
    if (route.value.page === "signed-on") finishSigningOn().catch((error) => tell(error.message, true));
  }, []);
  /**
   * @param {keyof typeof typed} name
   * @param {import("../lib/controls.js").Attributes} more
   */
  const typing = (name, more) =>
    input(typed[name], (value) => setTyped((before) => ({ ...before, [name]: value })), more);
  const run = async () => {
    const reply = await once("Sessions.SignIn", { ...typed, name: typed.name.trim(), tenant: typed.tenant.trim() });
    setNeedsCode(reply.needs_code);
    if (!reply.needs_code) begin(reply);
  };
  const fields = html`
    ${field(t.signIn.name, typing("name", { required: true, autocomplete: "username", autofocus: true, autocapitalize: "none" }))}
    ${field(t.signIn.password, typing("password", { required: true, type: "password", autocomplete: "current-password" }))}
    ${field(t.common.tenant, typing("tenant", { autocapitalize: "none" }), t.signIn.tenantHint)}
    ${needsCode && field(t.signIn.code, typing("code", { required: true, inputmode: "numeric", autocomplete: "one-time-code" }), t.signIn.codeHint)}`;
  return html`
    <main class="sign-in">
      <div class="card"><div class="body stack">
        <span class="brand"><img src="/icon.svg" alt="" />Tandem</span>
        <h1>${t.signIn.title}</h1>
        ${wasEnded.value && notice(t.signIn.sessionEnded)}
        ${form({ submit: t.signIn.title, run, beside: ways.data?.sign_on && action(t.signIn.signOn, IS_IN_FRAME ? signOnInWindow : signOn) }, fields)}
      </div></div>
    </main>`;
}
