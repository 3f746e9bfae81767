// Any flow that a file can express goes through the editor's changes and back to a real node, and loses nothing.

import assert from "node:assert/strict";
import { Person, run } from "./browser.mjs";

/** Runs in the page, with the console's own modules. `same` is the test's assertion. */
async function properties(seed) {
  const { call } = await import("/lib/api.js");
  const { firstByLength } = await import("/lib/longest.js");
  const { documentOf, draftOf } = await import("/pages/configuration/draft.js");
  const { END, inserted, newSteps, removed, renamed, START, waysOf } = await import(
    "/pages/configuration/flow/steps.js"
  );
  const { hoursOf, sourceOf, withBreak } = await import("/pages/configuration/hours.js");
  const FLOWS = 120;

  let state = seed % 2_147_483_646 || 1;
  function below(end) {
    state = (state * 48_271) % 2_147_483_647;
    return state % end;
  }
  const pick = (all) => all[below(all.length)];
  const maybe = (value) => (below(2) === 0 ? value : undefined);

  /** Most ways lead further down, because the node refuses a loop that a silent caller never leaves. */
  function someFlow() {
    const names = Array.from({ length: 1 + below(9) }, (_, at) => `${pick(["s", "Step.", "constructor", "+"])}${at}`);
    return names.map((name, at) => {
      const later = () => maybe(pick(names.slice(at + 1)));
      const prompts = () => ["welcome", "closed", "welcome"].slice(below(3));
      const asking = () => ({
        otherwise: later(),
        no_input: later(),
        wrong_input: maybe(pick(names)),
        tries: maybe(1 + below(9)),
        timeout_ms: maybe(500 + below(59_500)),
      });
      const actions = [
        () => ({ say: prompts(), next: later() }),
        () => ({ pause_ms: 100 + below(9_900), next: later() }),
        () => ({
          menu: prompts(),
          keys: { [pick([..."0*#"])]: pick(names), 1: maybe(pick(names)), 9: later() },
          ...asking(),
        }),
        () => ({
          collect: prompts(),
          digits_min: maybe(2),
          digits_max: maybe(6),
          secret: maybe(below(4) === 0),
          next: later(),
          ...asking(),
        }),
        () => ({ hours: "office", next: later(), otherwise: names.at(-1) }),
        () => ({ list: "vip", next: later(), otherwise: names.at(-1) }),
        () => ({
          set: {
            language: maybe("de"),
            skill: maybe("spanish>=5 and (a or b)"),
            priority: maybe(below(3)),
            attributes: maybe({ "a.b": pick(["", " x ", '"\\', "Zoë 😀"]) }),
          },
          next: later(),
        }),
        () => ({
          ask: "https://crm.example.net/a?b=c",
          answers: maybe({ "gold.1": names.at(-1) }),
          otherwise: later(),
          timeout_ms: maybe(1_001),
        }),
        () => ({ queue: "sales", otherwise: later() }),
        () => ({ transfer: "+442079460089", otherwise: later(), timeout_ms: maybe(20_000) }),
        () => ({ dial: pick(names), otherwise: later() }),
        () => ({ voicemail: "sales", greeting: maybe(prompts()), tries: maybe(3), otherwise: later() }),
        () => ({ hang_up: true }),
        () => ({ announce: pick(["record", "off"]) }),
      ];
      return { name, ...pick(actions)() };
    });
  }

  /** The test's own way to write a file, so that a fault of the console's cannot hide on both sides. */
  function toml(value) {
    if (Array.isArray(value)) return `[${value.map(toml)}]`;
    if (typeof value !== "object") return JSON.stringify(value);
    return `{${Object.entries(value).flatMap(([key, own]) => (own === undefined ? [] : `"${key}" = ${toml(own)}`))}}`;
  }

  const documents = (text) => ({ documents: [{ name: "test", text }] });
  await call("Callers.Change", { list: "vip", add: ["+442079460089"] });
  await call(
    "Config/Apply",
    documents('[[queue]]\nname = "sales"\n[[calendar]]\nname = "office"\nsource = "zone UTC; mon 09:00-10:00"'),
  );
  const definition = (await call("Settings.Describe", {})).kinds.find((kind) => kind.key === "flow");
  const stored = async () =>
    JSON.parse((await call("Settings.Show", { kind: "flow", name: "any", consistency: 1 })).json);
  const publish = async (step) =>
    (await call("Config.Apply", documents(documentOf(definition, { name: "any", step })))).changes;

  /** Each step's settings and ways, whatever the order of the steps. */
  function meaning(steps) {
    const of = (step) => ({ ...JSON.parse(JSON.stringify(step)), next: undefined, ways: waysOf(steps, step) });
    return { first: steps[0].name, steps: Object.fromEntries(steps.map((step) => [step.name, of(step)])) };
  }

  const actionsSeen = new Set();
  for (let flows = 0, tries = 0; flows < FLOWS; tries++) {
    await same(tries < 10 * FLOWS, true, "the node refuses most of the flows that are made");
    const file = `[[flow]]\nname = "any"\nstep = ${toml(someFlow())}`;
    if ((await call("Config.Plan", documents(file))).problems.length > 0) continue;
    flows += 1;
    await call("Config.Apply", documents(file));
    const before = await stored();
    // A draft is kept as JSON.
    const steps = JSON.parse(JSON.stringify(draftOf(definition, before).step));
    await same(await publish(steps), 0, file);

    const [live] = (await call("Flows.List", { name: "any", consistency: 1 })).flows;
    for (const [at, step] of steps.entries()) {
      actionsSeen.add(live.steps[at].does);
      const drawn = waysOf(steps, step).flatMap(({ key, when, to }) => (to === END ? [] : `${when ?? key} ${to}`));
      await same(drawn.sort(), live.steps[at].ways.map(({ when, to }) => `${when} ${to}`).sort(), file);
    }

    const { name } = pick(steps);
    const arrows = steps.flatMap((step) => waysOf(steps, step).map(({ to }) => ({ from: step.name, to })));
    const arrow = pick([{ from: START, to: steps[0].name }, ...arrows.filter(({ to }) => to !== END)]);
    await publish(renamed(inserted(steps, arrow, newSteps("pause_ms", arrow.to, steps)), name, "renamed"));
    const changed = draftOf(definition, await stored()).step;
    await same(changed.length, steps.length + 1, file);
    await publish(removed(renamed(changed, "renamed", name), "pause"));
    await same(meaning(draftOf(definition, await stored()).step), meaning(draftOf(definition, before).step), file);
  }
  await same(actionsSeen.size, 14, [...actionsSeen].join());

  // The week says the same hours as the text from which it was read, or leaves the text alone.
  const week =
    "zone UTC\nmon-thu 09:00-12:30, 13:30-17:30\nsat 22:00-02:00\n12-25 closed\n2027-06-01..2027-08-31 mon-fri 08:00-14:00\n2027-07-04 closed";
  await same(sourceOf(hoursOf(week)), week);
  for (const text of [
    "zone UTC\nMonday 9am-5pm",
    "zone UTC\nmon-fri 09:00-17:00\nfri 09:00-12:00",
    "zone UTC\nmon 09:00-17:00 # a note; more",
  ])
    await same(hoursOf(text), undefined, text);

  const breaks = ["09:00-17:00", "14:00-22:00", "06:30-09:30", "22:00-06:00", "09:00-10:00", ""].map(withBreak);
  await same(breaks, ["09:00-12:00, 13:00-17:00", "14:00-17:00, 18:00-22:00", "06:30-07:00, 08:00-09:30", "", "", ""]);

  // Opening hours bring steps for the closed hours, and take them along when they go.
  const greeting = [{ name: "hello", say: ["welcome"] }];
  for (const arrow of [
    { from: START, to: "hello" },
    { from: "hello", to: END },
  ]) {
    const withHours = inserted(greeting, arrow, newSteps("hours", arrow.to, greeting));
    await same(meaning(removed(withHours, "hours")), meaning(greeting));
  }

  // A month is compared with the month before, a few days with the same days a week before, and more with as many days.
  const { periodBefore } = await import("/pages/reports/periods.js");
  const { sortable } = await import("/lib/format.js");
  for (const [from, to, before] of [
    ["2024-03-01", "2024-03-31", "2024-02-01 2024-03-01"],
    ["2024-01-01", "2024-03-31", "2023-10-01 2024-01-01"],
    ["2024-03-05", "2024-03-06", "2024-02-27 2024-02-29"],
    ["2024-03-11", "2024-03-20", "2024-03-01 2024-03-11"],
  ]) {
    await same(
      Object.values(periodBefore({ from, to }))
        .map((ms) => sortable(ms).slice(0, 10))
        .join(" "),
      before,
    );
  }

  // The longest and the shortest rows of many pages are those that sorting them all would give.
  const lengths = Array.from({ length: 500 }, () => below(300));
  for (const descending of [true, false]) {
    async function readPage({ from_ms, below_ms }, page) {
      const rows = lengths
        .slice(Number(page), Number(page) + 50)
        .filter((ms) => ms >= from_ms && ms < (below_ms || Infinity));
      return { rows, next: Number(page) < 450 ? `${Number(page) + 50}` : "" };
    }
    const first = await firstByLength({
      readPage,
      lengthMs: (ms) => ms,
      range: { from_ms: 0, below_ms: 0 },
      descending,
      most: 20,
    });
    await same(first, lengths.toSorted((a, b) => (descending ? b - a : a - b)).slice(0, 20));
  }
}

await run(async () => {
  const { page } = await Person.signIn("ada");
  await page.exposeFunction("same", (one, other, about) =>
    assert.deepEqual(one, other, about && `${about}\n${JSON.stringify(one)}\n${JSON.stringify(other)}`),
  );
  await page.evaluate(properties, Number(process.env.TANDEM_SEED ?? 1));
});
