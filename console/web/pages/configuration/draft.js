// A setting's value while it is edited, and the document that is made of it.

import { isName, nameFrom } from "../../lib/naming.js";

/** @import { SettingDefinition as Definition } from "../../../api" */
/**
 * Numbers are the texts that were typed, times in seconds. A table is a list of pairs, so that its keys can be edited.
 * @typedef {undefined | boolean | string | Drafts | Fields} Draft
 */
/** @typedef {Draft[]} Drafts */
/** @typedef {{ [key: string]: Draft }} Fields */

/**
 * @param {Definition} definition
 * @param {any} value As `Settings.Show` gives it.
 * @returns {Draft}
 */
export function draftOf({ shape, inner }, value) {
  const [first, second] = inner;
  if (value === undefined) return undefined;
  if (shape === "record") return Object.fromEntries(inner.map((own) => [own.key, draftOf(own, value[own.key])]));
  if (shape === "list" && first) return value.map((/** @type {unknown} */ item) => draftOf(first, item));
  if (shape === "map" && second) return Object.entries(value).map(([key, item]) => [key, draftOf(second, item)]);
  return shape === "flag" ? value : String(shape === "millis" ? value / 1_000 : value);
}

/** @param {Draft} draft */
export const itemsOf = (draft) => (Array.isArray(draft) ? draft : []);

/** @param {Draft} draft */
export const fieldsOf = (draft) => (typeof draft === "object" && !Array.isArray(draft) ? draft : {});

/**
 * TOML reads the strings of JSON, except that it wants one more control character escaped.
 * @param {string} text
 */
const quoted = (text) => JSON.stringify(text).replaceAll("\x7f", "\\u007f");

/** @param {[string, string | undefined][]} pairs */
const assignments = (pairs) =>
  pairs.flatMap(([key, value]) =>
    value === undefined ? [] : [`${/^[\w-]+$/.test(key) ? key : quoted(key)} = ${value}`],
  );

/**
 * @param {Definition} definition
 * @param {Draft} draft
 * @param {string} [between] What stands between the items of a list.
 * @returns {string | undefined} `undefined` for what is not set.
 */
function toml({ key, kind, shape, inner, max }, draft, between = " ") {
  const [first, second] = inner;
  /** @type {(open: string, parts: (string | undefined)[], close: string, gap?: string) => string | undefined} */
  const around = (open, parts, close, gap = " ") => {
    const given = parts.filter((part) => part !== undefined);
    return given.length === 0 ? undefined : `${open}${gap}${given.join(`,${gap}`)}${gap.slice(0, 1)}${close}`;
  };
  // A draft that was kept as JSON has `null` in its lists.
  if (draft == null || draft === "") return undefined;
  if (shape === "record") {
    const fields = assignments(inner.map((own) => [own.key, toml(own, fieldsOf(draft)[own.key])]));
    // An empty table means nothing, except that it is the action of a flow's step.
    return around("{", fields, "}") ?? (key === "set" ? "{}" : undefined);
  }
  if (shape === "list" && first)
    return around(
      "[",
      itemsOf(draft).map((item) => toml(first, item)),
      "]",
      between,
    );
  if (shape === "map" && second) {
    const pairs = itemsOf(draft)
      .map(itemsOf)
      .filter(([key, value]) => key || value);
    // A pair that lacks a half is sent as it is, so that the node says what is missing.
    return around(
      "{",
      assignments(pairs.map(([key = "", value]) => [String(key ?? "").trim(), toml(second, value) ?? '""'])),
      "}",
    );
  }
  if (shape === "flag") return String(draft);
  if (shape === "whole" || shape === "millis")
    return String(Math.round(Number(draft) * (shape === "millis" ? 1_000 : 1)));
  if (kind === "words" && !isName(String(draft))) return quoted(nameFrom(String(draft)) || String(draft));
  // Only free text has a limit of its own, and there a space at an end may be meant.
  return quoted(shape === "text" && max > 0 ? String(draft) : String(draft).trim());
}

/**
 * A document with one thing in it.
 * @param {Definition} kind
 * @param {Draft} draft
 */
export function documentOf(kind, draft) {
  const lines = assignments(
    kind.inner.map((own) => [
      own.key,
      toml(own, fieldsOf(draft)[own.key], own.inner[0]?.shape === "record" ? "\n  " : " "),
    ]),
  );
  return `[[${kind.key}]]\n${lines.join("\n")}\n`;
}

/**
 * The setting that a line of such a document belongs to, and in a list of tables the place of its table.
 * @param {string} text
 * @param {number} line From 1.
 */
export function settingAt(text, line) {
  const lines = text.split("\n").slice(0, line);
  const first = lines.findLastIndex((one) => /^\w+ = /.test(one));
  return { key: lines[first]?.split(" ")[0] ?? "", item: lines.length - first - 2 };
}
