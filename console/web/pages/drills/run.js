// The dialog that says what real callers may notice of a drill, and starts it.

import { useState } from "preact/hooks";
import { change } from "../../lib/api.js";
import { checkbox, dialogForm, field, numberInput, optionsOf, select } from "../../lib/controls.js";
import { useCall } from "../../lib/reading.js";
import { html, loaded, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { DrillKind } from "../../../api" */

/** @param {{ kinds: DrillKind[], first: string }} props */
export function RunForm({ kinds, first }) {
  const [kind, setKind] = useState(first);
  const [site, setSite] = useState("");
  const [holdS, setHoldS] = useState("");
  const [acceptsRisks, setAcceptsRisks] = useState(false);
  const sites = useCall("Sites.List", {}).data?.sites.map(({ name }) => name) ?? [];
  const hasSite = kind !== "leader-move";
  const hasHold = kind !== "restore";
  const hold_ms = hasHold && holdS ? Math.round(Number(holdS) * 1_000) : undefined;
  const asked = { kind, site: hasSite ? site : "", hold_ms };
  const preview = useCall("Drills.Preview", { steps: [asked] }, { everyMs: 5_000, afterMs: 200, isPreview: true });
  const shown = preview.isCurrent ? preview.data?.steps[0] : undefined;
  const run = async () => {
    // What is run is what was shown.
    if (!shown?.step) throw new Error(preview.failure?.message ?? t.drills.notShownYet);
    await change("Drills.Run", { steps: [{ ...shown.step, accept_risks: acceptsRisks }] });
  };
  return dialogForm(
    { submit: t.drills.start, run, look: "danger" },
    html`
      ${field(t.drills.drill, select(kind, setKind, optionsOf(kinds.map(({ name }) => name))))}
      ${hasSite && field(t.common.site, select(site, setSite, optionsOf(sites, t.drills.longestAgo)))}
      ${hasHold && field(t.drills.hold, numberInput(holdS, setHoldS, { min: 1, placeholder: shown?.step?.hold_ms && shown.step.hold_ms / 1_000 }))}
      ${loaded(preview, ({ steps }) =>
        steps.map(
          (step) => html`
            <p><span class="strong">${step.title}.</span> ${step.about}</p>
            <p><span class="strong">${t.drills.mayNotice}</span> ${step.notice}</p>
            ${step.obstacles.map((text) => notice(text, "bad"))}
            ${step.risks.map((text) => notice(text, "warn"))}
            ${step.risks.length > 0 && checkbox(t.drills.acceptRisks, acceptsRisks, setAcceptsRisks)}`,
        ),
      )}`,
  );
}
