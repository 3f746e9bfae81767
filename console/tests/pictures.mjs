// Saves a picture of every page, in both colours and three widths, into the current folder. It is for looking at, beside
// `tandem demo`: CONSOLE=https://127.60.2.1:7443 PASSWORD=… [WHO=sam] [LOCALE=de] node console/tests/pictures.mjs [PAGE…]

import { PAGES, Person, run } from "./browser.mjs";

const LOOKS = [
  ["light", 1366, 768],
  ["dark", 1366, 768],
  ["light", 1920, 1080],
  ["dark", 1920, 1080],
  ["light", 360, 740],
];

/** The editor and the report of each form, and a review in each state. */
async function ofTheCenter(person) {
  const [{ forms = [] }, { reviews = [] }] = [await person.call("Forms/List"), await person.call("Reviews/List")];
  const reported = forms.filter(({ purpose }) => purpose !== "scorecard");
  return [
    ...forms.map(({ name }) => `forms?name=${name}`),
    ...reported.map(({ name }) => `forms?name=${name}&tab=report`),
    ...new Map(reviews.map(({ state, id }) => [state, `reviews?id=${id}`])).values(),
  ];
}

await run(async () => {
  const ada = await Person.signIn(process.env.WHO ?? "ada", { locale: process.env.LOCALE ?? "en-GB" });
  const named = process.argv.slice(2);
  for (const address of named.length > 0 ? named : [...PAGES, "planning?lost=par", ...(await ofTheCenter(ada))]) {
    await ada.open(address);
    for (const [colorScheme, width, height] of LOOKS) {
      await ada.page.emulateMedia({ colorScheme });
      await ada.page.setViewportSize({ width, height });
      await ada.page.screenshot({ path: `${address.replace(/\W+/g, "-")}-${colorScheme}-${width}.png` });
    }
  }
  console.log(ada.errors);
});
