// What the German texts are made with.

/** @type {(amount: number, one: string, many: string) => string} */
export const some = (amount, one, many) => `${amount.toLocaleString()} ${amount === 1 ? one : many}`;

/** @param {number} others */
export const andOthers = (others) =>
  others > 0 ? ` und ${some(others, "weiteren Warteschlange", "weiteren Warteschlangen")}` : "";

/** @param {string[]} names */
export const listed = (names) => new Intl.ListFormat("de").format(names);
