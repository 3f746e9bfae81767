// An agent calls from her desk by keyboard, and a supervisor looks at those calls.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { Person, run } from "./browser.mjs";

const HOME = "+441632960001";

async function talk(amy) {
  const card = amy.page.locator(".contact");
  for (const text of ["Outgoing · sales", HOME, /^Calling$/]) await amy.sees(text, card);
  // The called phone rings until this file appears.
  writeFileSync("answer", "");
  await amy.sees(/^Talking$/, card);
  await amy.checkPage();
  await amy.press("Hang up");
  await card.waitFor({ state: "detached" });
}

async function dial(amy, whom) {
  await amy.press("Call");
  await amy.type("Colleague, queue or number", whom);
  await amy.checkPage();
  await amy.press(`Call: ${whom}`);
}

async function agent() {
  const amy = await Person.signIn("amy", { viewport: { width: 360, height: 740 }, timezoneId: "Asia/Tokyo" });
  await amy.press("Start shift");
  await amy.press("Abandoned calls");
  await amy.sees("…01", amy.within);
  await amy.checkPage();
  await amy.press("Call back");
  await talk(amy);
  await amy.press("Abandoned calls");
  await amy.sees("is left to call back");
  await amy.press("Close");
  await amy.press("Call back");
  await talk(amy);
  await dial(amy, HOME);
  await talk(amy);
  await dial(amy, "bob");
  await amy.sees("the other party is busy");

  await amy.press("Promise a callback");
  await amy.type("Number", HOME);
  const due = await amy.page.getByLabel("Date and time").inputValue();
  await amy.checkPage();
  await amy.press("Promise");
  await amy.sees("Promised callbacks");
  const { promises } = await amy.call("Dialling/ListPromises");
  assert.equal(promises[0].due_utc_ms, Date.parse(`${due}+09:00`));
  await amy.checkPage();
  await amy.press("Cancel the callback to …01");
  await amy.page.getByText("Promised callbacks").waitFor({ state: "detached" });
  await amy.page.context().close();
}

async function supervisor() {
  const sam = await Person.signIn("sam");
  await sam.sees("112", sam.page.getByRole("table", { name: "Emergency calls" }));
  await sam.checkPage();
  // The test may pass midnight.
  const from = new Date(Date.now() - 2 * 86_400_000).toISOString().slice(0, 10);
  await sam.open(`contacts?tab=ended&from=${from}`);
  await sam.sees("Busy", sam.row("Internal"));
  await sam.choose("Direction", "Outgoing");
  await sam.row("Incoming").waitFor({ state: "detached" });
  assert.equal(await sam.row("Outgoing").count(), 3);
  await sam.row("Outgoing").getByRole("link").first().click();
  await sam.sees("Talk amy", sam.page.locator(".timeline"));
  await sam.open(`reports?subject=outgoing-agent&from=${from}`);
  await sam.sees(/^3$/, sam.row("amy"));
  await sam.sees("tandem stats --agents --outgoing");
  await sam.checkPage();
}

await run(async () => {
  await agent();
  await supervisor();
});
