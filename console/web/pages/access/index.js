// Users, tokens and the audit.

import { asked } from "../../lib/route.js";
import { html, page, tabs } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { Audit } from "./audit.js";
import { Tokens, Users } from "./credentials.js";

export function AccessPage() {
  const tab = asked("tab") || "users";
  const [content, command] =
    tab === "audit"
      ? [Audit, "tandem audit"]
      : tab === "tokens"
        ? [Tokens, "tandem token list"]
        : [Users, "tandem user list"];
  return page(
    { title: t.access.title, command },
    html`${tabs({ users: t.access.users, tokens: t.access.tokens, audit: t.access.audit }, tab)}<${content} />`,
  );
}
