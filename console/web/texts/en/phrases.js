// What texts are made with.

/** @type {(amount: number, one: string, many?: string) => string} */
export const some = (amount, one, many = `${one}s`) => `${amount.toLocaleString()} ${amount === 1 ? one : many}`;

/** @param {string[]} names */
export const listed = (names) => new Intl.ListFormat("en").format(names);

/** @param {number} others */
export const andOthers = (others) => (others > 0 ? ` and ${some(others, "other queue")}` : "");

/** @typedef {(value: string) => string} Text */
/** @typedef {(one: string, other: string) => string} Text2 */
/** @typedef {(amount: number) => string} Amount */
