// Adds one person, and shows the card that they need for their phone and their desk.

import { useState } from "preact/hooks";
import { button, cancel, close, field, form, input, openDialog, optionsOf, select } from "../../lib/controls.js";
import { nameFrom } from "../../lib/naming.js";
import { several, useNames } from "../../lib/pickers.js";
import { teamName } from "../../lib/teams.js";
import { facts, html, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { create } from "../configuration/create.js";
import { makeCredentials } from "./credentials.js";

/** @import { Credentials } from "./credentials.js" */

/** @param {Credentials} own */
const handOut = ({ name, tenant, server, port, transport, phoneUser, phonePassword, password, problem }) => {
  const secret = (/** @type {string} */ text) => text && html`<code>${text}</code>`;
  return html`
    ${problem ? notice(problem, "warn") : notice(t.people.onlyOnce)}
    <div class="stack printed">
      <h3>${t.people.forPhone}</h3>
      ${facts([
        [t.people.server, server || t.people.askOperator],
        [t.people.port, `${port} ${transport.toUpperCase()}`.trim()],
        [t.agents.userName, phoneUser],
        [t.people.phonePassword, secret(phonePassword)],
      ])}
      <h3>${t.people.forDesk}</h3>
      ${facts([
        [t.people.address, location.origin],
        [t.signIn.name, name],
        [t.common.tenant, tenant],
        [t.signIn.password, secret(password)],
      ])}
    </div>
    <p class="row">${button(t.people.print, () => print())}${close()}</p>`;
};

function PersonForm() {
  const [typed, setTyped] = useState(
    /** @type {{ display_name: string, name?: string, site?: string, team?: string, queues?: string[] }} */ ({
      display_name: "",
    }),
  );
  const [made, setMade] = useState("");
  const [sites, all = [], teams = []] = [useNames("site"), useNames("queue"), useNames("team")];
  const {
    display_name,
    name = nameFrom(display_name).replaceAll("-", "."),
    site = sites?.[0] ?? "",
    team = "",
    queues = all.length === 1 ? all : [],
  } = typed;
  const set = (/** @type {string} */ key) => (/** @type {unknown} */ value) => setTyped({ ...typed, [key]: value });
  const run = async () => {
    // A second try only makes the passwords.
    if (made !== name) await create("agent", name.trim(), { display_name: display_name.trim(), site, team, queues });
    setMade(name);
    const [credentials] = await makeCredentials([{ name: name.trim(), site }]);
    if (credentials) openDialog(display_name, handOut(credentials));
  };
  return form(
    { submit: t.people.addNow, run, beside: cancel() },
    html`
      <p class="muted">${t.people.about}</p>
      ${field(t.people.fullName, input(display_name, set("display_name"), { required: true }))}
      ${field(t.agents.userName, input(name, set("name"), { required: true }))}
      ${field(t.common.site, sites ? select(site, set("site"), optionsOf(sites)) : input(site, set("site"), { required: true }), !sites && t.people.askOperator)}
      ${teams.length > 0 && field(t.words.team, select(team, set("team"), optionsOf(teams, t.teams.none, teamName)))}
      ${several("queue", t.queues.title, queues, set("queues"))}`,
  );
}

export const openPersonForm = () => openDialog(t.people.add, html`<${PersonForm} />`);
