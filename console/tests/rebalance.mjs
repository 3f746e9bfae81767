// 500 callers wait. A supervisor drags a weight, reads the preview, applies it in steps, and undoes it.

import assert from "node:assert/strict";
import { Person, run, until } from "./browser.mjs";

await run(async () => {
  const sam = await Person.signIn("sam");
  const { page } = sam;
  const places = async () =>
    (await sam.call("Contacts/List", { consistency: 1 })).contacts.map(({ id, serving_site }) => [id, serving_site]);
  const bySite = (all) => ["lon", "fra", "mil"].map((name) => all.filter(([, site]) => site === name).length);
  const planIs = (state) =>
    until(`the plan is ${state}`, async () => (await sam.call("Rebalance/Status")).plans[0]?.state === state);
  const before = await places();
  assert.equal(before.length, 500);

  await page.getByRole("link", { name: "Rebalance" }).click();
  const { x, y, width, height } = await page.getByRole("slider", { name: "Weight of lon" }).boundingBox();
  await page.mouse.move(x + width - 8, y + height / 2);
  await page.mouse.down();
  await page.mouse.move(x + width / 5, y + height / 2, { steps: 10 });
  await page.mouse.up();
  await page.getByRole("combobox", { name: "Steps" }).selectOption("2");
  await page.getByLabel("Seconds between steps").fill("1");
  const apply = page.getByRole("button", { name: /^Move \d+ callers to fra and mil$/ });
  const moved = Number((await apply.innerText()).match(/\d+/)[0]);
  const promised = (await page.locator(".compare td:nth-child(2) .strong").allInnerTexts()).map(Number);
  await sam.checkPage();
  // The page hears of its own plan late. A preview in that time would be refused, and `checkPage` would report it.
  // The click follows a preview, so that none is on its way.
  await page.waitForResponse("**/*.Rebalance/Preview");
  const heard = page.waitForResponse("**/*.Rebalance/Apply");
  await page.route(/Rebalance\/(Apply|Status)$/, async (route) => {
    const response = await route.fetch();
    await page.waitForTimeout(3_500);
    await route.fulfill({ response });
  });
  await apply.click();
  await heard;
  await page.unrouteAll({ behavior: "wait" });
  await planIs("applied");
  await until("all have moved", async () => bySite(await places()).join() === promised.join());
  const after = await places();
  console.log(`${bySite(before)} became ${bySite(after)}; the preview had said ${promised}, and that ${moved} move`);
  assert.equal(after.filter(([, site], at) => site !== before[at][1]).length, moved);
  assert(moved > 50);
  assert.deepEqual(
    after.map(([id]) => id),
    before.map(([id]) => id),
    "everybody keeps their place",
  );

  await page.getByRole("button", { name: "Undo" }).click();
  await planIs("undone");
  await until("each site has its share again", async () =>
    bySite(await places()).every((share) => Math.abs(share - 500 / 3) < 1),
  );
  assert.deepEqual(
    (await places()).map(([id]) => id),
    before.map(([id]) => id),
  );
  await sam.checkPage();
});
