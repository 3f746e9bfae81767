// A newcomer at `tandem demo` runs a drill, watches a city fail, stops the drill, and saves its report.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { Person, run } from "./browser.mjs";

await run(async () => {
  const ada = await Person.signIn("ada");
  await ada.open("drills");
  await ada.sees("Loss of lon");
  await ada.checkPage();
  await ada.press("Run a drill");
  await ada.choose("Site", "lon");
  await ada.type("Seconds that it lasts", "600");
  await ada.sees("Calls at lon have");
  await ada.checkPage();
  await ada.press("Start the drill");
  await ada.sees("is running: site-loss of lon");
  await ada.page.getByText("lon-1", { exact: true }).waitFor();
  await ada.checkPage();
  await ada.press("Stop the drill");
  await ada.sees("It was stopped by user ada.");
  const [download] = await Promise.all([ada.page.waitForEvent("download"), ada.press("Report", ada.row("ada"))]);
  assert.match(readFileSync(await download.path(), "utf8"), /site-loss of lon/);
  await ada.checkPage();
});
