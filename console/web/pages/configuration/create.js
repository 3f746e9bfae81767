// Makes a simple thing in one step, for forms that are too short to need a look at the plan.

import { forPeople } from "../../lib/advice.js";
import { call, change } from "../../lib/api.js";
import { tenant } from "../../lib/route.js";
import { t } from "../../texts.js";

/**
 * Makes a thing that must not exist yet, with these settings.
 * @param {string} kind
 * @param {string} name
 * @param {Record<string, string | string[] | boolean>} settings Empty ones are left out.
 */
export async function create(kind, name, settings) {
  const all = Object.entries({ [kind === "number" ? "number" : "name"]: name, ...settings }).filter(
    ([, value]) => value !== "",
  );
  const documents = [
    {
      name: "console",
      text: `[[${kind}]]\n${all.map(([key, value]) => `${key} = ${JSON.stringify(value)}\n`).join("")}`,
    },
  ];
  const { problems, changes, base_version } = await call("Config.Plan", { documents, tenant: tenant() });
  if (problems[0]) throw new Error(forPeople(problems[0].message));
  if (!changes.some((one) => one.action === "add")) throw new Error(t.configuration.exists(name));
  await change("Config.Apply", { documents, base_version, tenant: tenant() });
}
