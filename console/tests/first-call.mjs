// A new administrator sets a center up in the console alone, and builds a menu. The actions are counted.

import assert from "node:assert/strict";
import { createHmac, generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { PASSWORD, Person, run, until } from "./browser.mjs";

const FIRST_CALL_ACTIONS_MAX = 35;
const MENU_ACTIONS_MAX = 10;
/** Nobody answers there. */
const CARRIER = "127.255.0.1:5999";

/** `console.rs` waits for these files, and then does what a person outside the browser would. */
function tell(name, text) {
  writeFileSync(`${name}.new`, text);
  renameSync(`${name}.new`, name);
}

async function save(ada) {
  await ada.checkPage();
  await ada.press("Save");
  await ada.page.locator("dialog[open]").waitFor({ state: "hidden" });
}

async function firstCall(ada) {
  await ada.press("Set the country");
  await ada.type("Country code", "+44");
  await save(ada);
  await ada.press("Add the carrier");
  await ada.type("The carrier's SIP server", CARRIER);
  await save(ada);
  await ada.press("Add a queue");
  await ada.type("Name", "Sales (UK)");
  await save(ada);
  // The hour of the test must not matter, so the center never closes.
  await ada.press("Set the hours");
  for (const day of ["Saturday", "Sunday"]) await ada.tick(day);
  for (const end of ["Opens", "Closes"]) {
    await ada.page.getByLabel(`${end} on Monday`).fill("00:00");
    ada.actions += 1;
  }
  await ada.press("Give all open days the times of the first");
  await save(ada);
  await ada.press("Add a number");
  await ada.type("Number", "8000");
  await save(ada);
  await ada.press("Add a person");
  await ada.type("Full name", "Amy Okafor");
  await ada.within.getByRole("checkbox", { name: "Sales (UK)", checked: true }).waitFor();
  await ada.press("Add");
  await ada.sees("The passwords are not shown again.");
  await ada.checkPage();
  const fact = (name) => ada.within.locator(`dt:text-is("${name}") + dd`).innerText();
  const [server, port, user, phonePassword, password] = await Promise.all(
    ["Server", "Port", "User name", "Phone password", "Password"].map(fact),
  );
  await ada.press("Close");
  tell("phone", `${server}:${port.split(" ")[0]} ${user} ${phonePassword}`);
  await ada.press("Start the shift of Amy Okafor");
  await ada.sees("Call 8000");
  await ada.checkPage();
  tell("call", "");
  await ada.page.getByText("Get to your first call").waitFor({ state: "detached" });
  console.log(`the first call took ${ada.actions} actions`);
  assert(ada.actions <= FIRST_CALL_ACTIONS_MAX);
  return password;
}

/** The agent whom the list has made signs in, and finds the center's own words. */
async function desk(ada, password) {
  const reasons = [{ key: "break_reasons", set: '{ 1 = "lunch", 2 = "training" }' }];
  assert.equal((await ada.call("Settings/Change", { kind: "tenant", name: "default", changes: reasons })).status, 200);
  await ada.press("Longest calls");
  await ada.page.locator("th[aria-sort=descending]").getByText("Talked").waitFor();
  await ada.row("Amy Okafor").getByRole("button", { name: "Listen" }).waitFor();
  const amy = await Person.signIn("amy.okafor", { password });
  await amy.sees("Call · Sales (UK)");
  await amy.press("Hang up");
  await amy.page.locator(".contact").waitFor({ state: "detached" });
  await amy.press("Call");
  await amy.type("Colleague, queue or number", "+33199001234");
  await amy.press("Call: +33199001234");
  await amy.sees("You may not call this number. Ask an administrator.");
  amy.errors = amy.errors.filter((error) => !/Dialling\/Call$/.test(error));
  await amy.press("Take a break");
  await amy.checkPage();
  await amy.press("training");
  await amy.sees("Not ready: training");
  await amy.press("amy.okafor");
  await amy.press("Sign out");
  await amy.press("End shift and sign out");
  await amy.page.getByRole("heading", { name: "Sign in" }).waitFor();
  assert.equal((await ada.call("Agents/List", { consistency: 1 })).agents[0].login, "logged-out");
  await amy.page.context().close();
}

async function forms(ada) {
  await ada.open("configuration?kind=number&new=yes");
  await ada.type("Number", "8001");
  await ada.type("Queue", "suport");
  await ada.press("Review the change");
  await ada.sees(/suport/, ada.page.locator(".wrong:has(input[list])"));
  await ada.checkPage();
  await ada.open("configuration?kind=queue&new=yes");
  await ada.type("Display name", "Support team");
  await ada.page.reload();
  await ada.press("Review the change");
  await ada.sees("support-team", ada.within);
  await ada.press("Apply 1 change");
  await ada.sees("Queue Support team");
  await ada.open("configuration?kind=number&new=yes");
  assert.equal(await ada.page.getByLabel("Queue", { exact: true }).inputValue(), "suport");

  await ada.press("Import agents");
  const buffer = Buffer.from("Name;Site;Queues;Password;Floor\nbob;fra;support-team;Abcdef-123456;North\n");
  await ada.page.getByLabel("File").setInputFiles({ name: "a.csv", mimeType: "text/csv", buffer });
  await ada.tick("Create a sign-in");
  await ada.press("Review the change");
  await ada.pick("Floor", "An attribute");
  await ada.checkPage();
  await ada.press("Review the change");
  const [download] = await Promise.all([ada.page.waitForEvent("download"), ada.press("Apply 1 change")]);
  const [name, server, , , , phonePassword, , password] = readFileSync(await download.path(), "utf8")
    .split("\r\n")[1]
    .split(",");
  const [bob] = (await ada.call("Agents/List", { name, consistency: 1 })).agents;
  const fra = (await ada.call("Cluster/Status")).nodes.find((node) => node.site === "fra");
  assert.deepEqual([bob.attributes, bob.has_password, phonePassword.length], [{ floor: "North" }, true, 19]);
  assert(fra.sip[0].includes(` ${server}:`), server);
  assert.equal((await ada.call("Sessions/SignIn", { name, password })).identity.grant.agent, "bob");
}

async function menu(ada) {
  await ada.open("configuration?tab=flows");
  ada.actions = 0;
  await ada.press("New flow");
  await ada.press(/^Menu/);
  await ada.pick("Prompt 1", "welcome");
  await ada.pick("1 leads to", "Sales (UK)");
  await ada.pick("2 leads to", "Support team");
  await ada.checkPage();
  await ada.press("Publish");
  await ada.press("Apply 1 change");
  await ada.sees("No number leads here.");
  console.log(`the menu took ${ada.actions} actions`);
  assert(ada.actions <= MENU_ACTIONS_MAX);

  const box = (name) => ada.page.locator(".box").filter({ hasText: name });
  await ada.press("Insert a step between menu and support-team");
  await ada.press(/^Voicemail/);
  await ada.press("Undo");
  await box("voicemail").waitFor({ state: "detached" });
  await ada.press("Insert a step between menu and support-team");
  await ada.press(/^Play/);
  await box("Play").getByRole("img", { name: "Has a problem" }).waitFor();
  await ada.press("Upload or record one");
  await ada.press("Record with the microphone");
  await ada.sees("Stop recording");
  // The prompt needs some sound in it.
  await ada.page.waitForTimeout(1_500);
  await ada.press("Stop recording");
  await ada.type("Name", "own-voice");
  await ada.press("Upload");
  await ada.sees("own-voice", box("Play"));
  // A caller who is silent would never get out of this.
  await ada.pick("Then", "Play: say");
  await ada.sees("has no exit for a caller who presses nothing", ada.page.locator(".side"));
  await ada.pick("Then", "Queue: Support team");
  await ada.page.reload();
  await ada.press("Test");
  await ada.sees("The caller is asked for a key.");
  await ada.press("2");
  await ada.sees("The caller waits in Support team.");
  await until("the path is lit", async () => (await ada.page.locator(".box.taken").count()) === 3);
  await ada.checkPage();
  await ada.press("Publish");
  await ada.press("Apply 1 change");
  await ada.sees("Applied as version");
  const { json } = await ada.call("Settings/Show", { kind: "flow", name: "main", consistency: 1 });
  assert.deepEqual(JSON.parse(json).step[0].keys, { 1: "sales-uk", 2: "say" });
}

/** The code of RFC 6238 for a key in Base32. */
function oneTimeCode(key) {
  const bits = [...key.replaceAll(" ", "")].map((letter) =>
    "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567".indexOf(letter).toString(2).padStart(5, "0"),
  );
  const step = Buffer.alloc(8);
  step.writeBigUInt64BE(BigInt(Math.floor(Date.now() / 30_000)));
  const sum = createHmac(
    "sha1",
    Buffer.from(
      bits
        .join("")
        .match(/.{8}/g)
        .map((byte) => Number.parseInt(byte, 2)),
    ),
  )
    .update(step)
    .digest();
  return `${(sum.readUInt32BE(sum[19] & 15) & 0x7fff_ffff) % 1e6}`.padStart(6, "0");
}

/** The provider only describes itself. Signing on is tested without a browser. */
async function signOn(ada) {
  const key = generateKeyPairSync("rsa", { modulusLength: 2_048 }).publicKey.export({ format: "jwk" });
  const describe = () => ({
    issuer,
    authorization_endpoint: `${issuer}/ask`,
    token_endpoint: `${issuer}/token`,
    jwks_uri: `${issuer}/keys`,
    response_types_supported: ["code"],
    subject_types_supported: ["public"],
    id_token_signing_alg_values_supported: ["RS256"],
    keys: [key],
  });
  const provider = createServer((_, response) =>
    response.setHeader("content-type", "application/json").end(JSON.stringify(describe())),
  );
  await once(provider.listen(0, "127.0.0.1").unref(), "listening");
  const issuer = `http://127.0.0.1:${provider.address().port}`;
  await ada.open("access?tab=sign-on");
  await ada.type("Issuer", issuer);
  await ada.type("Client ID", "tandem");
  await ada.type("Client secret", "its-secret");
  await ada.type("Group", "leads");
  await ada.within.getByRole("combobox", { name: "Role" }).selectOption("supervisor");
  await ada.press("Save");
  await ada.sees("Single sign-on is set up.");
  const shown = await ada.call("SignOn/Show", { consistency: 1 });
  assert.deepEqual(
    [shown.has_client_secret, shown.provider.rules.map((rule) => `${rule.value} ${rule.grant.role}`)],
    [true, ["leads supervisor"]],
  );
  provider.close();
}

async function otherPages(ada) {
  await ada.open("configuration?tab=callers");
  await ada.press("New list");
  await ada.type("Name", "vip");
  await ada.type("Numbers", "020 7946 0089\n+4420794601*");
  await ada.press("Add");
  await ada.press("vip");
  await ada.press("Remove +4420794601*");
  await until(
    "one caller is left",
    async () => (await ada.call("Callers/Show", { list: "vip" })).callers.join() === "+442079460089",
  );
  await ada.checkPage();

  let requests = 0;
  const receiver = createServer((_, response) => response.end(`${++requests}`))
    .listen(0, "127.0.0.1")
    .unref();
  await once(receiver, "listening");
  await ada.press("Webhooks");
  await ada.press("New webhook");
  await ada.type("Name", "crm");
  await ada.type("Address", `http://127.0.0.1:${receiver.address().port}/events`);
  await ada.type("Kinds of events", "contact-entered, contact-completed");
  await ada.press("Save");
  await ada.sees(/^whsec_/);
  await ada.press("Close");
  await ada.press("Test");
  await ada.sees("The receiver has taken a test event.");
  assert.equal(requests, 1);
  await ada.checkPage();
  receiver.close();

  await ada.call("Calendars/Put", { name: "never", source: "zone UTC; 2020-01-01 22:00-23:00" });
  await ada.open("drills");
  await ada.press("Schedule a drill");
  await ada.type("Name", "weekly");
  await ada.pick("Calendar", "never");
  await save(ada);
  await ada.sees("site-loss", ada.row("weekly"));

  // The test may pass midnight.
  await ada.open(`reports?from=${new Date(Date.now() - 2 * 86_400_000).toISOString().slice(0, 10)}`);
  await ada.page.locator(".tile").filter({ hasText: "Answered" }).getByRole("link", { name: "1" }).click();
  await ada.sees("Amy Okafor", ada.row("Sales (UK)"));

  await ada.press("ada");
  await ada.press("Set up one-time codes");
  await ada.type("Password", PASSWORD);
  await ada.type("One-time code", oneTimeCode(await ada.page.locator(".secret").innerText()));
  await ada.press("Save");
  await ada.sees("you sign in with your password and a code");
  assert.equal((await ada.call("Sessions/SignIn", { name: "ada", password: PASSWORD })).needs_code, true);
}

async function verdict(ada) {
  await ada.call("Agents/LogIn", { name: "bob", ready: true });
  await ada.open("center");
  await ada.sees(/The trunk carrier has not answered since \d/);
  await ada.sees("1 agent is ready, but their phone is not registered.");
  await ada.checkPage();
}

await run(async () => {
  const ada = await Person.signIn("ada");
  ada.actions = 0;
  await desk(ada, await firstCall(ada));
  await forms(ada);
  await menu(ada);
  await verdict(ada);
  await signOn(ada);
  await otherPages(ada);
});
