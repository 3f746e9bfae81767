// The node's messages also serve the command line. This puts their advice into the words of the console.

import { t } from "../texts.js";
import { may } from "./session.js";

const OPTION = /(?<=^|[\s(])--([a-z][a-z-]*)/g;
const COMMAND = /(?:run )?`tandem (\w+)[^`]*`/g;
const PASSWORD_COMMAND = /`?tandem (?:agent|phone|trunk) password \S+ --file FILE`?/g;

/** @param {string} option */
const asSetting = (option) => t.advice.setting(option.charAt(0).toUpperCase() + option.slice(1).replaceAll("-", " "));

/**
 * @param {string} message
 * @param {string} [reason] Of a refusal.
 */
export function forPeople(message, reason) {
  const isAdvice = (/** @type {string} */ text) => text.search(OPTION) >= 0 || text.search(COMMAND) >= 0;
  const isForOperator = /`tandem (site|trunk|tenant) /.test(message) && !may("Sites.List");
  if (!may("Config.Apply") || isForOperator) {
    if (reason === "call_forbidden" && !may("Config.Apply")) return t.advice.callForbidden;
    const clauses = message.split(/; |: (?=run )|, (?=by --)| \((?=see `)/);
    const before = clauses.findIndex(isAdvice);
    const why = clauses.slice(0, before).join("; ");
    if (before > 0) return may("Config.Apply") ? `${why}. ${t.people.askOperator}.` : t.advice.askAdministrator(why);
  }
  return message
    .replace(PASSWORD_COMMAND, () => t.advice.setting(t.configuration.setPassword))
    .replace(COMMAND, (command, subject) => {
      const place = Object.hasOwn(t.advice.places, subject) && t.advice.places[subject];
      return place
        ? [place, ...[...command.matchAll(OPTION)].map(([, option = ""]) => asSetting(option))].join(", ")
        : command.replaceAll("--", "\u2011\u2011");
    })
    .replace(OPTION, (_, option) => asSetting(option))
    .replaceAll("\u2011", "-");
}

/**
 * A message of the node as a sentence.
 * @param {string} text
 */
export const sentence = (text) => `${text.charAt(0).toUpperCase()}${text.slice(1)}${text.endsWith(".") ? "" : "."}`;
