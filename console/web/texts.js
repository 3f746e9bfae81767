// All texts of the console, in the browser's language. What a node says, such as a refusal, stays English.

/** Each in its own words, as the choice shows them. */
export const LANGUAGES = { en: "English", de: "Deutsch", ru: "Русский" };
export const LANGUAGE_KEY = "tandem.language";

const wanted = [localStorage.getItem(LANGUAGE_KEY) ?? "", ...navigator.languages].map((tag) => tag.split("-")[0] ?? "");
const language = wanted.find((tag) => Object.hasOwn(LANGUAGES, tag)) ?? "en";
document.documentElement.lang = language;

/** @type {import("./texts/en.js").Texts} */
export const t = (await import(`./texts/${language}.js`)).texts;
