// A test call through the draft. No phone rings, and nothing is changed.

import { useEffect, useState } from "preact/hooks";
import { call, Failure } from "../../../lib/api.js";
import { button, field, input, select } from "../../../lib/controls.js";
import { queueName } from "../../../lib/names.js";
import { useReading } from "../../../lib/reading.js";
import { tenant } from "../../../lib/route.js";
import { may } from "../../../lib/session.js";
import { html, loaded, notice } from "../../../lib/ui.js";
import { t } from "../../../texts.js";
import { actionOf, END, START } from "./steps.js";

/** @import { FlowTest } from "../../../../api" */
/** @import { Step } from "./steps.js" */

const KEYPAD = [..."123456789*0#"];
/** What the node takes for a caller who lets one wait run out. */
const SILENCE = ",";
const MADE_UP_NUMBER = "flow-test";

/**
 * A test begins at a number. For a flow that none leads to yet, one is led there in the test alone. That is one of the
 * tenant's if it has any, because not every administrator may make up a number.
 * @param {string} flow
 * @param {string[]} leading
 */
async function entrance(flow, leading) {
  if (leading[0]) return { number: leading[0], text: "" };
  const [own] = (await call("Queues.ListNumbers", { tenant: tenant(), page_size: 1 })).numbers;
  if (!own && !may("Sites.List")) throw new Failure("failed_precondition", t.flow.needsNumber);
  const queue = own?.queue ?? (await call("Queues.List", { tenant: tenant(), page_size: 1 })).queues[0]?.queue?.name;
  const number = own?.number ?? MADE_UP_NUMBER;
  return {
    number,
    text: `[[number]]\n${Object.entries({ number, queue, flow })
      .map(([key, name = ""]) => `${key} = ${JSON.stringify(name)}\n`)
      .join("")}`,
  };
}

/**
 * The node plays a call to its end. This shows it up to where the caller is next asked for a key.
 * @param {FlowTest} test
 * @param {number} silences
 */
function soFar({ trail }, silences) {
  const waits = [...trail.keys()].filter((at) => trail[at]?.kind === "no-input");
  const end = waits[silences];
  return { trail: trail.slice(0, end), isWaiting: end !== undefined };
}

/** @param {{ flow: string, numbers: string[], draft: string, steps: Step[], lightUp: (path: string[]) => void }} props */
export function Trial({ flow, numbers, draft, steps, lightUp }) {
  const [script, setScript] = useState({ keys: "", hours: "open", caller: "", answer: "" });
  const read = async (/** @type {AbortSignal} */ signal) => {
    const { number, text } = await entrance(flow, numbers);
    const { keys, hours, caller, answer } = script;
    const documents = draft || text ? [{ name: "console", text: draft + text }] : [];
    const when = hours === "now" ? {} : { open: hours === "open" };
    const test = await call(
      "Flows.Test",
      {
        number,
        keys,
        caller: caller.trim(),
        answers: answer.split(/[ ,]+/).filter(Boolean),
        documents,
        ...when,
        tenant: tenant(),
      },
      signal,
    );
    return { ...test, ...soFar(test, keys.split(SILENCE).length - 1) };
  };
  const test = useReading([script, draft], read, { afterMs: 100 });
  useEffect(() => {
    const { trail = [], isWaiting = true } = test.data ?? {};
    const entered = trail.filter((mark) => mark.kind === "entered" && mark.flow === flow).map((mark) => mark.step);
    const last = steps.find((step) => step.name === entered.at(-1));
    const hasLeft =
      !isWaiting && test.data?.end === "queued" && (!last || actionOf(last) !== "queue" || test.data.to !== last.queue);
    lightUp(test.data ? [START, ...entered, ...(hasLeft ? [END] : [])] : []);
    return () => lightUp([]);
  }, [test.data]);
  const press = (/** @type {string} */ key) => setScript({ ...script, keys: script.keys + key });
  const has = (/** @type {string} */ action) => steps.some((step) => actionOf(step) === action);
  return html`
    ${
      has("hours") &&
      field(
        t.hours.title,
        select(script.hours, (hours) => setScript({ ...script, hours }), Object.entries(t.flow.hours)),
      )
    }
    ${
      has("list") &&
      field(
        t.contacts.caller,
        input(script.caller, (caller) => setScript({ ...script, caller }), { type: "tel" }),
      )
    }
    ${
      has("ask") &&
      field(
        t.flow.answers,
        input(script.answer, (answer) => setScript({ ...script, answer })),
      )
    }
    <div class="keypad" role="group" aria-label=${t.flow.keypad}>${KEYPAD.map((key) => button(key, () => press(key)))}</div>
    <p class="row">${button(t.flow.pressNothing, () => press(SILENCE), "small")}${button(t.flow.callAgain, () => setScript({ ...script, keys: "" }), "small")}</p>
    ${loaded(
      test,
      ({ trail, isWaiting, end, to }) => html`
      <div role="status">${notice(isWaiting ? t.flow.waitsForKey : (t.flow.ends[end]?.(end === "transferred" ? to : queueName(to)) ?? end))}</div>
      <ol class="events">${trail.map(({ kind, text }) => html`<li class=${kind === "entered" ? "strong" : "muted"}>${text}</li>`)}</ol>`,
    )}`;
}
