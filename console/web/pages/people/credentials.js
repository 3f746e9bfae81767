// A person is an agent, the account of a phone and a user. This makes the last two, and says what to hand to the person.

import { call, change, failureOf, once } from "../../lib/api.js";
import { tenant } from "../../lib/route.js";
import { may, session } from "../../lib/session.js";
import { t } from "../../texts.js";

/**
 * A password is empty if it was not set, and `problem` then says why.
 * @typedef {object} Credentials
 * @property {string} name
 * @property {string} tenant What they type at the sign-in.
 * @property {string} server
 * @property {string} port
 * @property {string} transport
 * @property {string} phoneUser
 * @property {string} phonePassword
 * @property {string} password
 * @property {string} problem
 */

/** People type these into phones, so there are no signs that look alike. 16 of the 32 give 80 bits. */
const SIGNS = "abcdefghijkmnpqrstuvwxyz23456789";
/** The node's limit for one request. */
const PASSWORDS_AT_ONCE = 250;

const newPassword = () =>
  Array.from(
    crypto.getRandomValues(new Uint8Array(16)),
    (byte, at) => `${at > 0 && at % 4 === 0 ? "-" : ""}${SIGNS[byte % SIGNS.length]}`,
  ).join("");

/**
 * Sets no password twice, and leaves alone a user of the same name who is there already.
 * @param {{ name: string, site: string }[]} agents
 * @param {(done: number) => void} [progress]
 * @returns {Promise<Credentials[]>}
 */
export async function makeCredentials(agents, progress) {
  // Users without a tenant sign in without naming one, and their agents are those of the tenant `default`.
  const own = tenant() || (session.value?.identity.tenant ?? "");
  const nodes = may("Cluster.Status")
    ? (await call("Cluster.Status", {})).nodes.filter((node) => node.state === "up")
    : [];
  const users = new Set();
  for (let page_token = ""; ; ) {
    const page = await call("Users.List", { tenant: tenant(), page_size: 10_000, page_token });
    for (const user of page.users.filter((one) => one.tenant === own || one.tenant === "")) users.add(user.name);
    page_token = page.next_page_token;
    if (page_token === "") break;
  }
  const all = agents.map(({ name, site }) => {
    const listeners = (nodes.find((node) => node.site === site) ?? nodes[0])?.sip ?? [];
    const [, transport = "", server = "", port = ""] =
      /^(\w+) (.*):(\d+)$/.exec(listeners.find((one) => one.startsWith("tls")) ?? listeners[0] ?? "") ?? [];
    return {
      name,
      tenant: own,
      server,
      port,
      transport,
      phoneUser: ["", "default"].includes(own) ? name : `${own}+${name}`,
      phonePassword: "",
      password: "",
      problem: "",
    };
  });
  // A failure ends nothing, because the passwords that are set by then exist only here.
  for (let first = 0; first < all.length; first += PASSWORDS_AT_ONCE) {
    const people = all.slice(first, first + PASSWORDS_AT_ONCE);
    const passwords = people.map(({ name }) => ({ name, password: newPassword() }));
    const refusals = await once("Agents.SetPasswords", { passwords, tenant: tenant() }).then(
      ({ results }) => results.map((result) => result.refusal),
      (error) => people.map(() => failureOf(error).message),
    );
    for (const [at, person] of people.entries()) {
      person.problem = refusals[at] ?? "";
      if (!person.problem) person.phonePassword = passwords[at]?.password ?? "";
    }
  }
  for (const [done, person] of all.entries()) {
    progress?.(done);
    try {
      if (users.has(person.name.toLowerCase())) throw new Error(t.people.hasUser);
      const password = newPassword();
      await change("Users.Put", {
        name: person.name,
        grant: { role: "agent", agent: person.name },
        password,
        tenant: own,
      });
      person.password = password;
    } catch (error) {
      person.problem = `${person.problem} ${error instanceof Error ? error.message : error}`.trim();
    }
  }
  return all;
}
