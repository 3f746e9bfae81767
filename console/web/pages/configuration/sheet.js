// Agents from a spreadsheet.

import { useState } from "preact/hooks";
import { call, change } from "../../lib/api.js";
import { field, fileInput, form, input } from "../../lib/controls.js";
import { base64 } from "../../lib/files.js";
import { tenant } from "../../lib/route.js";
import { card, html } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { confirmPlans, problemList } from "./plan.js";

/** @import { ConfigProblem, SheetPart } from "../../../api" */

const FILE_BYTES_MAX = 8 * 1024 * 1024;

/** @param {SheetPart} part */
const requestOf = (part) => ({ documents: [{ name: "sheet", text: part.document }], tenant: tenant() });

/**
 * The plan of a part, with the lines of the file in its problems.
 * @param {SheetPart} part
 */
async function planOf(part) {
  const plan = await call("Config.Plan", requestOf(part));
  for (const problem of [...plan.problems, ...plan.warnings]) {
    problem.line = Object.entries(part.lines).findLast(([first]) => Number(first) <= problem.line)?.[1] ?? 0;
  }
  return plan;
}

export function Sheet() {
  const [file, setFile] = useState(/** @type {File | undefined} */ (undefined));
  const [ignored, setIgnored] = useState("");
  const [problems, setProblems] = useState(/** @type {ConfigProblem[]} */ ([]));
  const run = async () => {
    if (!file) return;
    if (file.size > FILE_BYTES_MAX) throw new Error(t.configuration.tooLarge(FILE_BYTES_MAX / 1024 / 1024));
    const ignored_columns = ignored
      .split(",")
      .map((title) => title.trim())
      .filter((title) => title !== "");
    const sheet = await call("Agents.ReadSheet", {
      file: base64(new Uint8Array(await file.arrayBuffer())),
      ignored_columns,
      tenant: tenant(),
    });
    setProblems(
      sheet.problems.map((problem) => ({
        ...problem,
        message: problem.message.replace(/(pass )?--ignore-column/, t.configuration.ignoring),
      })),
    );
    if (sheet.problems.length > 0) return;
    const plans = [];
    for (const part of sheet.parts) plans.push(await planOf(part));
    // A second try goes on behind the parts that are applied.
    const [rest, applied] = [[...sheet.parts], { version: sheet.base_version, changes: 0 }];
    confirmPlans(plans, async (comment) => {
      for (; rest[0]; rest.shift())
        Object.assign(
          applied,
          await change("Config.Apply", { ...requestOf(rest[0]), comment, base_version: applied.version }),
        );
      return applied;
    });
  };
  return card(
    { title: t.configuration.sheet, about: t.configuration.sheetAbout },
    html`
    <pre class="code">name,display_name,site,queues,skills${"\n"}amy,Amy Okafor,lon,sales support,english=9 billing=3</pre>
    ${form(
      { submit: t.configuration.review, run, isDisabled: !file },
      html`
      <div class="filters">
        ${field(t.configuration.file, fileInput(setFile, ".csv,.tsv,.txt"))}
        ${field(t.configuration.ignored, input(ignored, setIgnored, { placeholder: t.configuration.ignoredHint }))}
      </div>
      ${problemList(problems, "bad")}`,
    )}`,
  );
}
