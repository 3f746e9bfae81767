// What the Russian texts are made with.

const plurals = new Intl.PluralRules("ru");

/** @type {(amount: number, one: string, few: string, many: string) => string} */
export function some(amount, one, few, many) {
  const form = plurals.select(amount);
  return `${amount.toLocaleString()} ${form === "one" ? one : form === "few" ? few : many}`;
}

/** @param {number} others */
export const andOthers = (others) => (others > 0 ? ` и ещё в ${some(others, "очереди", "очередях", "очередях")}` : "");

/** @param {string[]} names */
export const listed = (names) => new Intl.ListFormat("ru").format(names);
