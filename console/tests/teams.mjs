// An administrator forms a team in a center of 5,000 agents, and its supervisor runs it.

import assert from "node:assert/strict";
import { CONSOLE, PASSWORD, Person, run, until } from "./browser.mjs";

const linearizable = { consistency: "CONSISTENCY_LINEARIZABLE" };

async function findsTheLongestCall() {
  const sam = await Person.signIn("sam");
  await sam.sees("These are 300 of 5,000 agents at work");
  sam.actions = 0;
  await sam.press("Longest calls");
  await sam.press("Listen");
  const isHeard = async () => {
    const { contacts } = await sam.call("Contacts/List", { sort_by: "talked", descending: true });
    return (
      contacts[0].caller.endsWith("01") && contacts[0].oversight?.supervisors.some((one) => one.supervisor === "sam")
    );
  };
  await until("sam listens to the first call", isHeard);
  assert.equal(sam.actions, 2);
  await sam.page.context().close();
}

async function formsATeam(ada) {
  await ada.open("configuration?kind=team&new=yes");
  await ada.type("Display name", "The <b>North</b>");
  await ada.press("Review the change");
  await ada.press("Apply 1 change");
  await ada.sees("Applied as version");
  await ada.open("agents?search=north");
  await ada.sees("north1");
  await ada.press("Select all");
  await ada.press("Change settings…");
  await ada.pick("What", "Put into a team");
  await ada.pick("Team", "The <b>North</b>");
  await ada.press("Show the plan");
  await ada.checkPage();
  await ada.press("Apply 2 changes");
  await until("both are in the team", async () => (await ada.call("Teams/List", linearizable)).teams[0].agents === 2);
  await ada.open("access");
  await ada.press("New user");
  await ada.type("Name", "nora");
  await ada.pick("Role", "Supervisor");
  await ada.tick("The <b>North</b>");
  await ada.type("Password", PASSWORD);
  await ada.checkPage();
  await ada.press("Save");
  await ada.sees("The <b>North</b>", ada.row("nora"));
}

async function runsTheTeam() {
  const nora = await Person.signIn("nora");
  const tile = (agent) => nora.page.locator(`.person[data-id=${agent}]`);
  await nora.sees("Talking", tile("north1"));
  assert.equal(await nora.page.locator(".person").count(), 2);
  await nora.press("Set ready", tile("north2"));
  await nora.sees("Ready, no phone", tile("north2"));

  await nora.press("Alerts", nora.page.getByRole("navigation"));
  await nora.press("New rule");
  await nora.pick("When", "Conversation");
  await nora.type("Amber (seconds)", "1");
  await nora.checkPage();
  await nora.hearsAfter(() => nora.press("Save"));
  await nora.sees("Conversation in The <b>North</b> is above 0:01 (Amber), 20:00 (Red)");
  await nora.page.getByLabel("Alerts: 1").click();
  await nora.sees("north1", nora.page.locator(".bell"));
  await nora.checkPage();
  await nora.open("board");
  await tile("north1").locator(".alerted.warn").waitFor();

  await nora.open("reports?subject=agent&zone=Asia/Tokyo");
  await nora.press("Save or send…");
  await nora.type("Title", "Our week");
  await nora.pick("Period", "Last week");
  await nora.pick("Send it", "Every Monday");
  await nora.type("By mail to", "nora@example.net");
  await nora.checkPage();
  await nora.press("Save");
  await nora.sees("“Our week” is under Saved reports.");
  const [report] = (await nora.call("SavedReports/List", linearizable)).reports;
  // That is Monday at 07:00 in Tokyo.
  assert.match(new Date(report.next_utc_ms).toUTCString(), /^Sun, .* 22:00:00/);

  // No page asks for what her grant forbids, which the browser would log.
  const { id } = (await nora.call("Contacts/List")).contacts[0];
  const others = [
    "agents?agent=north1",
    `contacts?id=${id}`,
    "contacts?tab=ended",
    "contacts?tab=recordings",
    "desk?agent=north1",
  ];
  for (const address of ["board", "center", "queues", "wallboard", "reports?tab=saved", "account", ...others]) {
    await nora.open(address);
    await nora.checkPage();
    assert.doesNotMatch(await nora.page.locator("body").innerText(), /south1|agent\d/, address);
  }
  await nora.open("agents");
  await nora.tick("Select north2");
  await nora.press("End shift");
  await nora.press("End shift");
  await nora.sees("Off shift", nora.row("north2"));
  await nora.page.context().close();
}

async function hangsAScreen(ada) {
  await ada.open("wallboard");
  await ada.pick("Teams", "The <b>North</b>");
  await ada.press("Set up");
  await ada.type("Name of a screen", "Hall");
  await ada.press("Create its link");
  const link = await ada.page.locator(".secret").innerText();
  assert(link.startsWith(`${CONSOLE}/#/wallboard?token=`));
  await ada.press("Close");
  const screen = new Person(await ada.page.context().newPage());
  await screen.page.goto(link);
  await screen.page.locator(".person[data-id=north1] .alerted").waitFor();
  assert.equal(await screen.page.locator(".person").count(), 1);
  await screen.checkPage();
  // The link has left the session of the other tab alone.
  assert.equal((await ada.call("Tokens/Revoke", { name: "hall" })).status, 200);
  await screen.sees("This wallboard's link has expired or was revoked.");
  await ada.page.bringToFront();
  await ada.page.reload();
  await ada.open("agents");
  await until("her team is remembered", async () => (await ada.page.locator("tbody tr").count()) === 2);
}

await run(async () => {
  await findsTheLongestCall();
  const ada = await Person.signIn("ada");
  await formsATeam(ada);
  await ada.open("configuration?tab=mail");
  await ada.type("Server", "127.0.0.1");
  await ada.type("Sender", "reports@example.net");
  await ada.press("Save");
  await ada.sees("The mail server is saved.");
  await runsTheTeam();
  await hangsAScreen(ada);
});
