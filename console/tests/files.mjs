// An administrator imports callers, a register and articles. Each import asks what is unclear, and its plan changes nothing.

import assert from "node:assert/strict";
import { Person, run } from "./browser.mjs";

const choose = (person, label, text) =>
  person.within
    .getByLabel(label)
    .setInputFiles({ name: "export.csv", mimeType: "text/csv", buffer: Buffer.from(text) });
const listsOf = async (person) => (await person.call("Callers/List", { consistency: 1 })).lists;

async function importsCallers(ada) {
  await ada.press("Import callers");
  await choose(
    ada,
    "File of numbers",
    "Name;Phone;Group\nAnn;+441632960001;vip\nBob;+441632960002;VIP\nAnn;+441632960001;vip\n",
  );
  await ada.press("Review");
  await ada.sees(/which column names the lists\. Say which column holds what/);
  ada.wasRefused("Plan");
  await ada.pick("Group", "List");
  await ada.checkPage();
  await ada.press("Review");
  await ada.sees("To add: 2. To change: 0. To remove: 0.");
  await ada.sees("Left out as double or without a number: 1.");
  await ada.checkPage();
  assert.deepEqual(await listsOf(ada), []);
  await ada.press("Import");
  await ada.sees("The file is imported.");
  assert.deepEqual((await ada.call("Callers/Show", { list: "vip" })).callers, ["+441632960001", "+441632960002"]);

  const rows = Array.from({ length: 1001 }, (_, at) => `list${at},+441632960003\n`);
  const file = Buffer.from(`List,Phone\n${rows.join("")}`).toString("base64");
  assert.match((await ada.call("Callers/Import", { file })).message, /more than 1000 lists/);
}

async function loadsARegister(ada) {
  const begin = async (text) => {
    await ada.press("Load a register");
    await choose(ada, "File of numbers", text);
    await ada.type("List", "national");
    await ada.within.getByLabel("Issued on").fill("2026-12-01");
    await ada.press("Review");
  };
  const registered = async () => (await listsOf(ada)).find(({ name }) => name === "national")?.registered;
  await begin(`${Array.from({ length: 20 }, (_, at) => `202,55501${10 + at}\n`).join("")}202,555\n`);
  await ada.sees(/line 1 does not say its country\. Answer with “Country of the numbers”/i);
  ada.wasRefused("PlanRegister");
  await ada.type("Country of the numbers", "us");
  await ada.press("Review");
  await ada.sees(/line 21 .* Answer with “Leave out lines without a number”/i);
  ada.wasRefused("PlanRegister");
  await ada.tick("Leave out lines without a number");
  await ada.checkPage();
  await ada.press("Review");
  await ada.sees("To add: 20.");
  await ada.sees("The register protects nobody until");
  assert.equal(await registered(), undefined);
  await ada.press("Import");
  await ada.sees("national", ada.page.getByRole("table"));
  assert.equal(await registered(), 20);
  await begin("3015550143\n");
  await ada.sees("To add: 1. To change: 0. To remove: 20.");
  await ada.press("Back");
  await ada.tick("Keep the numbers that were loaded before");
  await ada.press("Review");
  await ada.sees("To add: 1. To change: 0. To remove: 0.");
  await ada.press("Import");
  await ada.sees("21", ada.row("national"));

  const file = Buffer.from("+13125550143\n").toString("base64");
  const repeated = { list: "national", file, date_utc_ms: 1, keep_earlier: true, idempotency_key: "once" };
  for (let tries = 0; tries < 2; tries++) await ada.call("Callers/ImportRegister", repeated);
  assert.equal(await registered(), 22);

  const addChanges = (number) =>
    ada.call("Callers/ImportRegister", {
      list: "national",
      file: Buffer.from(`${number},2026-12-02T10:15:00,A\n`).toString("base64"),
      date_utc_ms: 1,
      dial_region: "US",
      keep_earlier: true,
    });
  assert.match((await addChanges("4155550143")).message, /begin with \+1415, and would pass for their whole register/);
  assert.equal((await addChanges("2025550199")).status, 200);
  assert.equal(await registered(), 23);

  // Goal: a program replaces a register by one of less than half its size only if it says yes.
  const small = { list: "national", file, date_utc_ms: 1 };
  assert.equal((await ada.call("Callers/ImportRegister", small)).question.needs, "yes");
  assert.equal(await registered(), 23);
  await ada.call("Callers/ImportRegister", { ...small, yes: true });
  assert.equal(await registered(), 1);
}

async function importsArticles(ada) {
  await ada.call("Articles/Put", { articles: [{ name: "hours", title: "Hours", text: "8 to 17" }] });
  await ada.press("Import articles");
  await choose(
    ada,
    "Table of articles",
    'name,title,Body,queues\nhours,Hours,8 to 18,\nrefunds,<b>Refunds</b>,"One\n\nTwo",sales\n',
  );
  await ada.press("Review");
  await ada.sees(/lacks text\. Say which column holds what/);
  ada.wasRefused("Plan");
  await ada.pick("Body", "Text");
  await ada.press("Review");
  await ada.sees("To add: 1. To change: 1. To remove: 0.");
  await ada.checkPage();
  assert.equal((await ada.call("Articles/Show", { name: "hours" })).text, "8 to 17");
  await ada.press("Import");
  await ada.sees("<b>Refunds</b>", ada.page.getByRole("table"));
  const { text, queues } = await ada.call("Articles/Show", { name: "refunds" });
  assert.deepEqual([text, queues], ["One\n\nTwo", ["sales"]]);

  await ada.call("Articles/Import", { file: Buffer.from("name,title,text\nrefunds,Refunds,Three").toString("base64") });
  assert.deepEqual((await ada.call("Articles/Show", { name: "refunds" })).queues, ["sales"]);
}

await run(async () => {
  const ada = await Person.signIn("ada");
  await ada.open("configuration?tab=callers");
  await importsCallers(ada);
  await loadsARegister(ada);
  await ada.open("articles");
  await importsArticles(ada);
});
