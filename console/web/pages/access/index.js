// Users, tokens and the audit.

import { asked } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { html, page, tabs } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { Audit } from "./audit.js";
import { Tokens, Users } from "./credentials.js";
import { SignOn } from "./sign-on.js";

/** @import { Calls } from "../../../api" */
/** @import { View } from "../../lib/ui.js" */

/** @type {Record<string, [string, () => View, string, keyof Calls]>} */
const TABS = {
  users: [t.access.users, Users, "tandem user list", "Users.List"],
  tokens: [t.access.tokens, Tokens, "tandem token list", "Tokens.List"],
  "sign-on": [t.signOn.title, SignOn, "tandem sign-on show", "SignOn.Set"],
  audit: [t.access.audit, Audit, "tandem audit", "Audit.List"],
};

export function AccessPage() {
  const allowed = Object.entries(TABS).filter(([, [, , , needs]]) => may(needs));
  const [tab, [, content, command] = []] = allowed.find(([tab]) => tab === asked("tab")) ?? ["users", TABS.users];
  const titles = Object.fromEntries(allowed.map(([name, [title]]) => [name, title]));
  return page({ title: t.access.title, command }, html`${tabs(titles, tab)}<${content} />`);
}
