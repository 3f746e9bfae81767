// What people see of a site that serves alone. The script plays the nodes, so it needs no cluster.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { browser, Person, run } from "./browser.mjs";

const TYPES = { css: "text/css", html: "text/html", svg: "image/svg+xml" };
const SINCE_MS = Date.UTC(2026, 11, 24, 9, 30);
/** Its ordinal is 2^53 + 1, which a Number cannot hold. */
const ID = "contact_0_9007199254740993";
const NUMBER = "+442079460123456";
const REFUSAL = "this site serves alone";

const alone = { since_utc_ms: SINCE_MS, is_linked: false, unmerged_contacts: 3 };
/** What the nodes say now. */
const now = { alone, cut_off: false, away_sites: [], attention: [], all_trunks_fail: false };
const asked = [];

const zeros = (names) => Object.fromEntries(names.split(" ").map((name) => [name, 0]));
const load = zeros("callers waiting talking ringing callbacks agents_ready offered abandoned");
const cluster = () => ({
  sites: ["lon", "fra"].map((name) => ({
    ...load,
    name,
    state: "open",
    weight: 1,
    agents_logged_in: 1,
    nodes: [`${name}-1`],
  })),
  nodes: ["lon", "fra"].map((site) => ({ name: `${site}-1`, site, role: "voter", state: "up", takes_calls: "yes" })),
  quorum: { voters: 2, majority: 2, up: 2, spare: 0, regions_needed: [], cut_off: !!now.alone },
});
const contact = {
  id: ID,
  queue: "sales",
  state: "connected",
  channel: "task",
  direction: "incoming",
  caller: NUMBER,
  called: NUMBER,
  visit: { voicemail_ms: 4_000 },
};
/** One message serves as every reading, because each page takes only its own fields. */
const reading = () => ({
  ...Object.fromEntries("queues gone_queues trend records promises relays trunks".split(" ").map((name) => [name, []])),
  ...now,
  ...cluster(),
  as_of: { index: 1, cluster_time_ms: 1, alone: now.alone },
  node: "lon-1",
  version: "1",
  is_snapshot: true,
  totals: { ...load, queues: 1, agents_logged_in: 2 },
  cluster: cluster(),
  contacts: [{ ...contact, contact, record_url: "", outcomes: [], typed: [], outcome: "" }],
});

async function answer(request, response) {
  const name = request.url.replace("/tandem.api.v1.", "");
  if (request.method === "GET") {
    const file = name === "/" ? "/index.html" : name;
    response.setHeader("content-type", TYPES[file.split(".").at(-1)] ?? "text/javascript");
    return response.end(await readFile(new URL(`../web${file}`, import.meta.url)));
  }
  asked.push({ name, ...JSON.parse(Buffer.concat(await request.toArray())) });
  if (name.endsWith("/Watch")) {
    const timer = setInterval(() => response.write(`data: ${JSON.stringify(reading())}\n\n`), 250);
    return response.on("close", () => clearInterval(timer));
  }
  if (name === "Dialling/Call")
    return response.writeHead(503).end(JSON.stringify({ code: "unavailable", message: REFUSAL }));
  const replies = { "Sessions/WhoAmI": identity, "Cluster/Links": { nodes: [], relays: [] } };
  response.end(JSON.stringify(replies[name] ?? reading()));
}

let triesElsewhere = 0;
// The second node is beyond the broken link, and never answers.
const servers = [answer, () => triesElsewhere++].map((serve) => createServer(serve).listen(0, "127.0.0.1"));
await Promise.all(servers.map((server) => once(server, "listening")));
const web_urls = servers.map((server) => `http://127.0.0.1:${server.address().port}`);
const identity = {
  name: "user ada",
  tenant: "",
  web_urls,
  calls: ["Center.Watch", "Desk.Watch", "Cluster.Status", "Contacts.Explain"],
};

await run(async () => {
  const page = await browser.newPage({ viewport: { width: 360, height: 740 }, locale: "en-GB", timezoneId: "UTC" });
  const ada = new Person(page);
  const lacks = async (text) => assert.doesNotMatch(await page.locator("body").innerText(), text);
  await page.addInitScript((kept) => localStorage.setItem("tandem.session", JSON.stringify(kept)), {
    token: "t",
    identity,
  });
  await page.goto(web_urls[0]);

  for (const address of ["center", "cluster", "contacts", "desk?agent=amy"]) {
    await ada.open(address);
    await ada.sees(/serving alone since 24 Dec 2026, 0?9:30/);
    await ada.sees("3 contacts are not merged yet.");
    await lacks(/merges soon|hears no majority/);
    assert.equal(await page.locator(".not-live, .stale").count(), 0);
    await ada.checkPage();
  }

  await ada.sees(/^Taken$/);
  const lines = await page
    .locator(".contact")
    .getByText(NUMBER)
    .evaluateAll((all) =>
      all.map((element) => {
        const range = document.createRange();
        range.selectNodeContents(element);
        return range.getClientRects().length;
      }),
    );
  assert.deepEqual(lines, [1, 1]);

  // A refusal is no reason to leave the only node that has this site's calls.
  await ada.press("Call back");
  await ada.sees(REFUSAL);
  await lacks(/not known whether/);
  assert.equal(triesElsewhere, 0);
  assert.equal(asked.find(({ name }) => name === "Dialling/Call").contact, ID);
  ada.errors = ada.errors.filter((error) => !error.includes("503"));

  // A node has no majority for some seconds before it goes alone, and the console looks for another meanwhile.
  Object.assign(now, { alone: undefined, cut_off: true });
  await ada.sees("hear no majority");
  Object.assign(now, { alone: { ...alone, is_linked: true }, cut_off: false });
  await ada.sees("merges soon");
  assert.ok(triesElsewhere > 0);

  Object.assign(now, { alone: undefined, away_sites: [{ site: "fra", since_utc_ms: SINCE_MS, agents: 12 }] });
  for (const address of ["center", "cluster"]) {
    await ada.open(address);
    await ada.sees(/fra has been away since 24 Dec 2026.* do not ring 12 of its agents/);
    await lacks(/not merged/);
    await ada.checkPage();
  }
});
for (const server of servers) server.close().closeAllConnections();
