// A planner goes from a former system's export to the agents that London needs if Paris fails.

import assert from "node:assert/strict";
import { Person, run } from "./browser.mjs";

await run(async () => {
  const ada = await Person.signIn("ada", { timezoneId: "UTC" });
  await ada.open("planning");
  await ada.sees("There is no forecast yet");
  // The browser logs the node's refusal.
  assert.deepEqual(
    ada.errors.splice(0).map((text) => text.split("/").at(-1)),
    ["Forecast"],
  );
  await ada.press("Import history");
  await ada.sees("Nothing is imported");
  await ada.press("Import history");
  await ada.within.getByLabel("File", { exact: true }).setInputFiles("export.csv");
  await ada.type("Queue", "sales");
  await ada.checkPage();
  await ada.press("Import");
  await ada.sees("Contacts imported: 8,400.");

  await ada.press("Mark days");
  await ada.pick("What", "Event, in percent");
  await ada.type("Note", "<b>Mailing</b>");
  await ada.press("Save");
  await ada.sees("<b>Mailing</b>");
  await ada.checkPage();

  await ada.press("Shifts");
  await ada.press("Add a pattern");
  await ada.type("Name", "office");
  await ada.type("Hours", "mon-sun 08:00-18:00");
  await ada.type("lon", "2");
  await ada.type("fra", "4");
  await ada.tick("sales");
  await ada.checkPage();
  await ada.press("Save");
  await ada.press("Suggest how many");
  await ada.row("office").getByRole("cell", { name: "6", exact: true }).waitFor();

  await ada.press("Week");
  await ada.sees(/The shifts should give a service level of 9\d/);
  await ada.tick("fra");
  await ada.sees(/Without fra, the service level is [1-4]\d/);
  await ada.sees(/The most are needed on .*: [2-4] in lon\./);
  console.log(`the answer took ${ada.actions} actions`);
  await ada.press("Work it out");
  await ada.sees("Loss of fra");
  await ada.checkPage();
  await ada.press("Accuracy");
  await ada.sees(/The forecast missed by 0/);
  await ada.checkPage();
});
