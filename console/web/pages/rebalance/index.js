// Moves load between sites: edit a plan, see what it would do, apply it, watch it, undo it.

import { useState } from "preact/hooks";
import { call, change } from "../../lib/api.js";
import { center } from "../../lib/center.js";
import { action, button, checkbox, field, form, input, openDialog, optionsOf, select } from "../../lib/controls.js";
import { command } from "../../lib/format.js";
import { useCall } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { usePart } from "../../lib/store.js";
import { card, html, loading, notice, page } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { agentMoves, handedOver, siteWeights } from "./edit.js";
import { plansCard, ScheduleForm, schedulesCard } from "./plans.js";
import { comparison, effectOf, strandedNotice } from "./preview.js";

const STEPS = ["1", "2", "4", "10", "20"];

export function RebalancePage() {
  const sites = usePart(center, (shown) => shown?.cluster)?.sites;
  const [wanted, setWanted] = useState(/** @type {Record<string, number>} */ ({}));
  const [agents, setAgents] = useState(() => handedOver.value.splice(0));
  const [steps, setSteps] = useState("1");
  const [everyS, setEveryS] = useState("10");
  const [strand, setStrand] = useState(false);

  const weights = Object.fromEntries(
    Object.entries(wanted).filter(([name, weight]) =>
      sites?.some((site) => site.name === name && site.weight !== weight),
    ),
  );
  const isEmpty = Object.keys(weights).length === 0 && agents.length === 0;
  const plan = {
    weights,
    agents,
    steps: Number(steps),
    every_ms: Math.max(1, Math.round(Number(everyS))) * 1_000,
    tenant: tenant(),
  };
  const status = useCall("Rebalance.Status", { tenant: tenant() }, { everyMs: 1_000 });
  const isRunning = status.data?.plans.some((one) => one.state.endsWith("ing")) ?? false;
  const isPlanned = !isEmpty && !isRunning;
  const preview = useCall("Rebalance.Preview", isPlanned ? plan : null, {
    afterMs: 150,
    everyMs: 3_000,
    isPreview: true,
  });
  const forecast = useCall("Rebalance.Forecast", isPlanned ? plan : { tenant: tenant() }, {
    afterMs: 400,
    everyMs: 30_000,
    isPreview: true,
  });

  const reset = () => {
    setWanted({});
    setAgents([]);
    setStrand(false);
  };
  const propose = async () => {
    const proposed = (await call("Rebalance.Propose", { tenant: tenant() })).plan;
    if (!proposed) return t.rebalance.noProposal;
    setWanted(proposed.weights);
    setAgents(proposed.agents);
    return t.rebalance.proposed;
  };
  const seen = preview.isCurrent ? preview.data : undefined;
  const strands = !!seen && (seen.stranded > 0 || seen.stranded_queues.length > 0);
  const apply = async () => {
    await change("Rebalance.Apply", { ...plan, strand: strands && strand, confirmation: seen?.confirmation });
    reset();
    return t.rebalance.applied;
  };

  const moves = agents.flatMap(({ agent, join, leave }) => [
    ...join.map((queue) => `${agent}=+${queue}`),
    ...leave.map((queue) => `${agent}=-${queue}`),
  ]);
  const options = {
    weight: Object.entries(weights).map(([site, weight]) => `${site}=${weight}`),
    agent: moves,
    ...(steps === "1" ? {} : { steps, every: everyS }),
  };
  const head = {
    title: t.rebalance.title,
    about: t.rebalance.about,
    command: isEmpty ? "tandem rebalance forecast" : command("rebalance apply", options),
    actions: action(t.rebalance.propose, propose),
  };
  if (!sites) return page(head, loading());

  const schedule = () => openDialog(t.rebalance.scheduleTitle, html`<${ScheduleForm} plan=${plan} saved=${reset} />`);
  const beside =
    !isEmpty &&
    html`${may("Rebalance.PutSchedule") && button(t.rebalance.schedule, schedule)}${button(t.rebalance.reset, reset)}`;
  const confirmation = form(
    {
      submit: seen ? effectOf(seen) : t.rebalance.apply,
      run: apply,
      isDisabled: !seen || (strands && !strand),
      beside,
    },
    html`
      ${isRunning && !isEmpty && notice(t.rebalance.oneAtATime)}
      ${preview.isCurrent && preview.failure && notice(preview.failure.message, "bad")}
      ${seen && strands && html`${strandedNotice(seen)}${checkbox(t.rebalance.strand, strand, setStrand)}`}
      ${seen?.moved === 0 && agents.length === 0 && notice(t.rebalance.nobodyMoves)}
      ${
        !isEmpty &&
        html`<div class="filters">
          ${field(t.rebalance.steps, select(steps, setSteps, optionsOf(STEPS, undefined, t.rebalance.stepCount)))}
          ${steps !== "1" && field(t.rebalance.every, input(everyS, setEveryS, { type: "number", min: 1, max: 3_600, required: true }))}
        </div>`
      }`,
  );
  return page(
    head,
    html`
      <div class="columns rebalance">
        <div class="stack">
          ${card({ title: t.rebalance.sites, about: t.rebalance.sitesAbout }, siteWeights(sites, wanted, setWanted))}
          ${card({ title: t.agents.title, about: t.rebalance.agentsAbout }, agentMoves(agents, setAgents))}
        </div>
        ${card(
          {
            title: isPlanned ? t.rebalance.preview : t.rebalance.outlook,
            about: isPlanned ? t.rebalance.previewAbout : t.rebalance.outlookAbout,
          },
          html`${comparison(sites, isPlanned ? preview : undefined, forecast)}${!isEmpty && confirmation}`,
        )}
      </div>
      ${plansCard(status)}${schedulesCard(status)}`,
  );
}
