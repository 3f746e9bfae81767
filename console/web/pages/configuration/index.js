// The center's configuration. Every change is planned first, and becomes a version.

import { asked } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { html, page, tabs } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { CallerLists } from "./callers.js";
import { History, WholeDocument } from "./documents.js";
import { Flows } from "./flow/index.js";
import { Mail } from "./mail.js";
import { Prompts } from "./prompts.js";
import { Settings } from "./settings.js";
import { Sheet } from "./sheet.js";
import { Webhooks } from "./webhooks.js";

/** @import { Calls } from "../../../api" */
/** @import { View } from "../../lib/ui.js" */

/** @type {Record<string, [string, () => View, string, keyof Calls]>} */
const TABS = {
  settings: [t.configuration.settings, Settings, "tandem config export", "Config.Export"],
  flows: [t.configuration.flows, Flows, "tandem flow list", "Flows.List"],
  prompts: [t.configuration.prompts, Prompts, "tandem prompt list", "Prompts.List"],
  sheet: [t.configuration.sheet, Sheet, "tandem agent import agents.csv", "Agents.ReadSheet"],
  callers: [t.callers.title, CallerLists, "tandem callers list", "Callers.List"],
  webhooks: [t.webhooks.title, Webhooks, "tandem webhook list", "Webhooks.Put"],
  mail: [t.mail.title, Mail, "tandem mail show", "Mail.Set"],
  document: [t.configuration.document, WholeDocument, "tandem config apply center.toml", "Config.Export"],
  history: [t.configuration.history, History, "tandem config history", "Config.History"],
};

export function ConfigurationPage() {
  const allowed = Object.entries(TABS).filter(([, [, , , needs]]) => may(needs));
  const [tab, [, content, command] = []] = allowed.find(([tab]) => tab === asked("tab")) ?? ["settings", TABS.settings];
  const titles = Object.fromEntries(allowed.map(([name, [title]]) => [name, title]));
  return page(
    { title: t.configuration.title, about: may("Config.Apply") ? "" : t.configuration.readOnly, command },
    html`${tabs(titles, tab)}<${content} />`,
  );
}
