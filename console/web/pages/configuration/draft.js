// A setting's value while it is edited, and the document that is made of it.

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
function toml({ shape, inner }, draft, between = " ") {
  const [first, second] = inner;
  /** @type {(open: string, parts: (string | undefined)[], close: string, gap?: string) => string | undefined} */
  const around = (open, parts, close, gap = " ") => {
    const given = parts.filter((part) => part !== undefined);
    return given.length === 0 ? undefined : `${open}${gap}${given.join(`,${gap}`)}${gap.slice(0, 1)}${close}`;
  };
  if (draft === undefined || draft === "") return undefined;
  if (shape === "record")
    return around("{", assignments(inner.map((own) => [own.key, toml(own, fieldsOf(draft)[own.key])])), "}");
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
      assignments(pairs.map(([key = "", value]) => [String(key).trim(), toml(second, value) ?? '""'])),
      "}",
    );
  }
  if (shape === "flag") return String(draft);
  if (shape === "whole" || shape === "millis")
    return String(Math.round(Number(draft) * (shape === "millis" ? 1_000 : 1)));
  return quoted(String(draft).trim());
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
