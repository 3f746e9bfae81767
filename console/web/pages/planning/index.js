// Forecasts, staffing and shifts.

import { command } from "../../lib/format.js";
import { asked } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { html, page, tabs } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { Accuracy } from "./accuracy.js";
import { Adherence } from "./adherence.js";
import { lostSites } from "./asking.js";
import { History } from "./history.js";
import { Shifts } from "./shifts.js";
import { Week } from "./week.js";

/** @import { Calls } from "../../../api" */
/** @import { View } from "../../lib/ui.js" */

const weekCommand = () =>
  command(lostSites().length > 0 ? "staffing without" : "staffing show", {
    "": lostSites(),
    from: asked("from"),
    days: "7",
    queue: asked("queue"),
    at: lostSites().length > 0 ? asked("at") : "",
  });

/** @type {Record<string, [() => View, keyof Calls, () => string]>} */
const TABS = {
  week: [Week, "Planning.Forecast", weekCommand],
  accuracy: [Accuracy, "Planning.Forecast", () => command("forecast check", { queue: asked("queue") })],
  shifts: [Shifts, "Planning.Get", () => "tandem shift patterns"],
  adherence: [Adherence, "Planning.Adherence", () => "tandem shift now"],
  history: [History, "Planning.Get", () => "tandem forecast list"],
};

export function PlanningPage() {
  const offered = Object.entries(TABS).filter(([, [, needs]]) => may(needs));
  const [tab = "", [Tab, , sameCommand] = []] = offered.find(([name]) => name === asked("tab")) ?? offered[0] ?? [];
  const titles = Object.fromEntries(offered.map(([name]) => [name, t.planning.tabs[name] ?? name]));
  return page({ title: t.planning.title, command: sameCommand?.() }, html`${tabs(titles, tab)}<${Tab} />`);
}
