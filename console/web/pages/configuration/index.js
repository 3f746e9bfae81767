// The center's configuration. Every change is planned first, and becomes a version.

import { asked } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { html, page, tabs } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { History, WholeDocument } from "./documents.js";
import { Flows } from "./flows.js";
import { Prompts } from "./prompts.js";
import { Settings } from "./settings.js";
import { Sheet } from "./sheet.js";

/** @import { View } from "../../lib/ui.js" */

/** @type {Record<string, [string, () => View, string]>} */
const TABS = {
  settings: [t.configuration.settings, Settings, "tandem config export"],
  flows: [t.configuration.flows, Flows, "tandem flow list"],
  prompts: [t.configuration.prompts, Prompts, "tandem prompt list"],
  sheet: [t.configuration.sheet, Sheet, "tandem agent import agents.csv"],
  document: [t.configuration.document, WholeDocument, "tandem config apply center.toml"],
  history: [t.configuration.history, History, "tandem config history"],
};

export function ConfigurationPage() {
  const allowed = Object.entries(TABS).filter(([tab]) => tab !== "sheet" || may("Agents.ReadSheet"));
  const [tab, [, content, command] = []] = allowed.find(([tab]) => tab === asked("tab")) ?? ["settings", TABS.settings];
  const titles = Object.fromEntries(allowed.map(([name, [title]]) => [name, title]));
  return page(
    { title: t.configuration.title, about: may("Config.Apply") ? "" : t.configuration.readOnly, command },
    html`${tabs(titles, tab)}<${content} />`,
  );
}
