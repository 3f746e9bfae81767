// Saves a picture of every page, in both colours and two widths, into the current folder. It is for looking at, beside
// `tandem demo`: CONSOLE=https://127.60.2.1:7443 PASSWORD=… [WHO=sam] [LOCALE=de] node console/tests/pictures.mjs [PAGE…]

import { PAGES, Person, run } from "./browser.mjs";

const LOOKS = [
  ["light", 1366, 768],
  ["dark", 1366, 768],
  ["light", 1920, 1080],
  ["dark", 1920, 1080],
];

await run(async () => {
  const ada = await Person.signIn(process.env.WHO ?? "ada", { locale: process.env.LOCALE ?? "en-GB" });
  for (const address of process.argv.length > 2 ? process.argv.slice(2) : [...PAGES, "planning?lost=par"]) {
    await ada.open(address);
    for (const [colorScheme, width, height] of LOOKS) {
      await ada.page.emulateMedia({ colorScheme });
      await ada.page.setViewportSize({ width, height });
      await ada.page.screenshot({ path: `${address.replace(/\W+/g, "-")}-${colorScheme}-${width}.png` });
    }
  }
  console.log(ada.errors);
});
