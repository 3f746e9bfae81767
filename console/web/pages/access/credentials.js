// People and programs that may use the API.

import { useState } from "preact/hooks";
import { change, once } from "../../lib/api.js";
import {
  button,
  cancel,
  checkbox,
  confirmed,
  dialogForm,
  field,
  form,
  input,
  openDialog,
  optionsOf,
  Secret,
  select,
} from "../../lib/controls.js";
import { count, dateAndTime, NONE, word } from "../../lib/format.js";
import { queueName } from "../../lib/names.js";
import { several } from "../../lib/pickers.js";
import { useCall } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { may, session } from "../../lib/session.js";
import { figure, table } from "../../lib/table.js";
import { teamName } from "../../lib/teams.js";
import { badge, card, empty, html, loaded, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { wallLink } from "../wallboard.js";

/** @import { Grant, Token, User } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */

const ROLES = ["viewer", "agent", "supervisor", "engineer", "admin"];
const WITH_PURVIEW = ["viewer", "supervisor", "wallboard"];
const DAY_MS = 86_400_000;
const USERS_READ = 10_000;

/** @type {Grant} */
export const LEAST = { role: "viewer", agent: "", rights: [], teams: [], queues: [] };

/** @param {Grant} grant */
const mayReachAll = ({ role, teams = [], queues = [] }) =>
  ["viewer", "supervisor"].includes(role) && teams.length + queues.length === 0;

/** The tenant to which a new user or token belongs; empty for none. */
const shownTenant = () => tenant() || (session.value?.identity.tenant ?? "");

/**
 * Nobody can give a right that they lack, so only the user's own are offered.
 * @param {Grant} grant
 * @param {(grant: Grant) => void} put
 * @param {string} ownTenant
 */
export function grantFields(grant, put, ownTenant, roles = ROLES) {
  /** @param {Grant} next */
  const set = ({ all_tenants, ...next }) =>
    put(mayReachAll(next) && all_tenants !== undefined ? { ...next, all_tenants } : next);
  const rights = new Set(
    grant.role === "wallboard" ? [] : [...(session.value?.identity.grant?.rights ?? []), ...grant.rights],
  );
  const { teams = [], queues = [] } = grant;
  /** @param {string} role */
  const chooseRole = (role) =>
    set({
      ...grant,
      role,
      agent: "",
      ...(!WITH_PURVIEW.includes(role) && { teams: [], queues: [] }),
      ...(role === "wallboard" && { rights: [] }),
    });
  const purview = html`
    ${several("team", t.teams.onlyTeams, teams, (teams) => set({ ...grant, teams }))}
    ${several("queue", t.teams.onlyQueues, queues, (queues) => set({ ...grant, queues }))}
    <p class="hint after-boxes">${t.teams.purviewHint}</p>`;
  const right = (/** @type {string} */ name) =>
    checkbox(word(name), grant.rights.includes(name), (isOn) =>
      set({ ...grant, rights: [...grant.rights.filter((other) => other !== name), ...(isOn ? [name] : [])] }),
    );
  return html`
    ${field(
      t.access.role,
      select(
        grant.role,
        chooseRole,
        optionsOf(
          roles.filter((role) => role !== "engineer" || may("Sites.List")),
          undefined,
          word,
        ),
      ),
    )}
    ${
      grant.role === "agent" &&
      field(
        t.common.agent,
        input(grant.agent, (agent) => set({ ...grant, agent })),
        t.access.agentHint,
      )
    }
    ${grant.role === "supervisor" && html`<p class="hint">${t.teams.phoneHint}</p>`}
    ${WITH_PURVIEW.includes(grant.role) && purview}
    ${!ownTenant && mayReachAll(grant) && checkbox(t.access.allTenants, !!grant.all_tenants, (all_tenants) => set({ ...grant, all_tenants }))}
    ${rights.size > 0 && html`<fieldset><legend>${t.access.rights}</legend>${[...rights].map(right)}</fieldset>`}`;
}

/** @param {{ user?: User, known: User[] }} props */
function UserForm({ user, known }) {
  const [name, setName] = useState(user?.name ?? "");
  const [grant, setGrant] = useState(user?.grant ?? LEAST);
  const [password, setPassword] = useState("");
  const own = user?.tenant ?? shownTenant();
  const run = async () => {
    if (!user && known.some((other) => other.tenant === own && other.name === name.trim().toLowerCase()))
      throw new Error(t.access.exists);
    // The form of an existing user shows their teams and queues, so who empties these lists means it.
    const lifted = { all_teams: !!user, all_queues: !!user };
    await change("Users.Put", { name: name.trim(), grant, password, tenant: own, ...lifted });
    return t.access.userSaved(name);
  };
  return dialogForm(
    { submit: t.common.save, run },
    html`
    ${!user && field(t.common.name, input(name, setName, { required: true }), t.access.nameHint)}
    ${grantFields(grant, setGrant, own)}
    ${field(t.signIn.password, input(password, setPassword, { type: "password", minlength: 12, required: !user, autocomplete: "new-password" }), user ? t.access.keepPassword : t.access.passwordHint)}`,
  );
}

/** @param {{ user: User }} props */
function RemovalForm({ user }) {
  const [keepsTokens, setKeepsTokens] = useState(false);
  const run = async () => {
    const { tokens } = await change("Users.Remove", { name: user.name, tenant: user.tenant, keep_tokens: keepsTokens });
    if (tokens.length === 0) return undefined;
    const names = tokens.map((token) => token.name).join(", ");
    return keepsTokens ? t.access.tokensKept(names) : t.access.tokensRevoked(names);
  };
  return dialogForm(
    { submit: t.common.remove, run, look: "danger" },
    html`
    <p>${t.access.removeAbout}</p>
    ${checkbox(t.access.keepTokens, keepsTokens, setKeepsTokens)}`,
  );
}

/** @param {Partial<Grant>} [grant] */
export const purviewText = ({ teams = [], queues = [] } = {}) =>
  [...teams.map(teamName), ...queues.map(queueName)].join(", ");

/** @param {Grant} [grant] */
const isOfOneTenant = (grant) =>
  !!grant?.agent || grant?.role === "wallboard" || grant?.all_tenants === false || purviewText(grant) !== "";

/**
 * @template {User | Token} T
 * @returns {Column<T>[]}
 */
const grantColumns = () => [
  { title: t.common.name, cell: (row) => html`<span class="strong">${row.name}</span>`, sort: (row) => row.name },
  {
    title: t.access.role,
    cell: ({ grant }) => html`${word(grant?.role ?? "")} <span class="muted">${grant?.agent}</span>`,
    sort: (row) => row.grant?.role ?? "",
  },
  {
    title: t.common.tenant,
    cell: (row) =>
      row.tenant || (isOfOneTenant(row.grant) && "default") || html`<span class="muted">${t.common.all}</span>`,
    sort: (row) => row.tenant,
  },
  { title: t.teams.limitedTo, cell: (row) => purviewText(row.grant) || NONE },
  { title: t.access.rights, kind: "wide", cell: (row) => row.grant?.rights.map(word).join(", ") || NONE },
];

export function Users() {
  const list = useCall("Users.List", { tenant: tenant(), page_size: USERS_READ });
  const edit = (/** @type {User} */ user) => openDialog(user.name, html`<${UserForm} user=${user} known=${[]} />`);
  /** @param {User} user */
  const remove = (user) => openDialog(t.common.removeThis(user.name), html`<${RemovalForm} user=${user} />`);
  /** @param {User} user */
  const actions = (user) => {
    const who = { name: user.name, tenant: user.tenant };
    return html`
      ${button(t.common.edit, () => edit(user), "small")}
      ${user.has_second_factor && confirmed(t.access.removeCode, { title: user.name, about: t.access.removeCodeAbout, run: () => change("Users.RemoveSecondFactor", who) }, "small")}
      ${user.sessions > 0 && confirmed(t.access.endSessions, { title: user.name, about: t.access.endSessionsAbout, run: () => change("Users.EndSessions", who) }, "small")}
      ${button(t.common.remove, () => remove(user), "small danger")}`;
  };
  /** @type {Column<User>[]} */
  const columns = [
    ...grantColumns(),
    {
      title: t.access.signsInWith,
      cell: (user) =>
        user.has_second_factor
          ? t.access.passwordAndCode
          : user.has_password
            ? t.signIn.password
            : badge(t.access.noPassword, "warn"),
    },
    figure(t.access.sessions, (user) => user.sessions),
    { title: t.common.actions, kind: "actions", cell: actions },
  ];
  const add = button(
    t.access.addUser,
    () => openDialog(t.access.addUser, html`<${UserForm} known=${list.data?.users ?? []} />`),
    "primary",
  );
  return card(
    { title: t.access.users, actions: add, isFlush: true },
    loaded(
      list,
      ({ users, next_page_token }) => html`
    ${table({ label: t.access.users, columns, rows: users, id: (user) => `${user.tenant} ${user.name}`, none: empty(t.access.noUsers) })}
    ${next_page_token && html`<p class="more muted">${t.common.firstOnly(count(users.length))}</p>`}`,
    ),
  );
}

function TokenForm() {
  const [name, setName] = useState("");
  const [grant, setGrant] = useState(LEAST);
  const [days, setDays] = useState("365");
  const [token, setToken] = useState("");
  if (token)
    return html`${notice(grant.role === "wallboard" ? t.wall.onlyOnce : t.access.onlyOnce, "warn")}<${Secret} text=${grant.role === "wallboard" ? wallLink(token) : token} />`;
  const run = async () =>
    setToken(
      (await once("Tokens.Create", { name: name.trim(), grant, lasts_ms: Number(days) * DAY_MS, tenant: tenant() }))
        .token,
    );
  return form(
    { submit: t.access.createToken, run, beside: cancel() },
    html`
    ${field(t.common.name, input(name, setName, { required: true }))}
    ${grantFields(grant, setGrant, shownTenant(), [...ROLES, "wallboard"])}
    ${field(t.access.days, input(days, setDays, { type: "number", min: 1, max: 3_650, required: true }))}`,
  );
}

export function Tokens() {
  const list = useCall("Tokens.List", { tenant: tenant() });
  /** @type {Column<Token>[]} */
  const columns = [
    ...grantColumns(),
    {
      title: t.access.expires,
      cell: (token) => (token.expired ? badge(t.access.expired, "warn") : dateAndTime(token.expires_utc_ms)),
    },
    {
      title: t.access.creator,
      cell: (token) =>
        token.creator_removed ? badge(t.access.creatorRemoved(token.creator), "warn") : token.creator || NONE,
    },
    {
      title: t.common.actions,
      kind: "actions",
      cell: ({ name, tenant }) =>
        confirmed(
          t.access.revoke,
          { title: name, about: t.access.revokeAbout, run: () => change("Tokens.Revoke", { name, tenant }) },
          "small danger",
        ),
    },
  ];
  const add = button(t.access.newToken, () => openDialog(t.access.newToken, html`<${TokenForm} />`), "primary");
  return card(
    { title: t.access.tokens, actions: add, isFlush: true },
    loaded(list, ({ tokens }) =>
      table({
        label: t.access.tokens,
        columns,
        rows: tokens,
        id: (token) => `${token.tenant} ${token.name}`,
        none: empty(t.access.noTokens, t.access.noTokensAdvice),
      }),
    ),
  );
}
