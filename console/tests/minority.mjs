// Amy sits in London. First the other sites die, and later London is cut off and serves alone.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { CONSOLE, until } from "./browser.mjs";
import { ask, dials, FRA, hire, holds, LON, MIL, phonesOf, play, SipEnd, takesCall, tandem } from "./stage.mjs";
import { beginShift, relaysOf } from "./voices.mjs";

const NUMBER = "8001";
const SCRIPT = `[[form]]
name = "order"
page = [
  { name = "who", field = [{ name = "name", label = "Name" }] },
  { name = "what", field = [{ name = "wish", label = "Wish" }] },
]`;

/** The page goes with the majority. No node can tell London's relay that the line there is closed, so the browser does. */
async function leavesLondon(amy) {
  await until("amy has no line in London", async () => !(await relaysOf(amy)).includes("lon-1"));
  await until("lon serves alone", async () => (await tandem("cluster status", LON).catch(() => {}))?.as_of.alone);
  const sinceMs = Date.now();
  await until("lon knows that", async () => (await phonesOf("amy", LON)).length === 0);
  await ask("pause", "a lone site lists a closed line", Date.now() - sinceMs, 1_000);
}

async function reloads(amy, other) {
  await amy.page.reload();
  await other.talksWith(amy);
}

/** Amy calls 112, and reloads her page in that call and before the next. */
async function callsForHelp(amy) {
  const first = await dials(amy, "112");
  await reloads(amy, first);
  await first.leaves(amy);
  await amy.page.reload();
  await (await dials(amy, "112")).leaves(amy);
}

/** Amy saves the first page of her script, and types into the second. */
async function beginsTheScript(amy) {
  await amy.type("Name", "Ann Archer");
  await amy.page.keyboard.press("Enter");
  await amy.type("Wish", "a new phone");
}

/** After the merge, the majority has all that was saved while the site was alone. */
async function finishesTheScript(amy) {
  for (const site of [FRA, MIL]) await ask("link", LON, site, 0);
  await ask("firewall", "delete table ip home");
  await until("lon has merged", async () => {
    const status = await tandem("cluster status", LON).catch(() => {});
    return status && !status.as_of.alone;
  });
  await amy.page.reload();
  assert.equal(await amy.page.getByLabel("Wish", { exact: true }).inputValue(), "a new phone");
  await amy.press("Back");
  assert.equal(await amy.page.getByLabel("Name", { exact: true }).inputValue(), "Ann Archer");
  await amy.press("Next");
  await amy.sees("Wish");
  await amy.press("Next");
  await amy.page.locator(".script").waitFor({ state: "detached" });
}

await play(async () => {
  await SipEnd.outsider("112");
  await hire("amy", LON, NUMBER);
  writeFileSync("script.toml", SCRIPT);
  await tandem(`config apply ${process.cwd()}/script.toml --yes`);
  await tandem("queue set for-amy --script order");
  const amy = await beginShift("amy");

  for (const site of [FRA, MIL]) await ask("kill site", site);
  await amy.sees("hear no majority");
  await callsForHelp(amy);
  await ask("start node", FRA);
  await ask("bring back", MIL);

  await tandem("site set lon --when-cut-off serve");
  await until("lon has a standby", async () => (await tandem("site list", LON)).sites.some(({ standby }) => standby));
  await amy.page.reload();
  await until(
    "lon knows both lines",
    async () => (await relaysOf(amy)).length === 2 && (await phonesOf("amy", LON)).length === 2,
  );
  for (const site of [FRA, MIL]) await ask("link", LON, site, "down");
  await leavesLondon(amy);

  const others = [FRA, MIL].map((site) => new URL(CONSOLE).hostname.replace(/1\.1$/, `${site + 1}.1`));
  const rule = `ip daddr { ${others} } drop;`;
  await ask("firewall", `table ip home { chain leaving { type filter hook output priority filter; ${rule} }; }`);
  await amy.sees(/serving alone since/);
  await until("amy's line is in London", async () => (await relaysOf(amy))[0] === "lon-1");
  const caller = await takesCall(amy, LON, NUMBER);
  await holds(amy, caller);
  await beginsTheScript(amy);
  await reloads(amy, caller);
  await amy.sees("Not saved yet");
  await caller.leaves(amy);
  await amy.sees(/^Saved$/);
  await callsForHelp(amy);
  await finishesTheScript(amy);
});
