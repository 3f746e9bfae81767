// Makes a name that the node takes of what people write.

const NAME_LENGTH_MAX = 64;
const CYRILLIC = "абвгдеёжзийклмнопрстуфхцчшщъыьэюяіїєґ";
const LATIN = "a b v g d e e zh z i y k l m n o p r s t u f kh ts ch sh shch  y  e yu ya i yi ye g".split(" ");
/** @type {Record<string, string>} */
const SPELLED = { ä: "ae", ö: "oe", ü: "ue", ß: "ss", æ: "ae", ø: "o", œ: "oe", ł: "l", đ: "d", ı: "i" };

/** @param {string} text */
export const isName = (text) => /^[\w.+-]+$/.test(text) && text.length <= NAME_LENGTH_MAX;

/**
 * "Mittagspause für mich" gives `mittagspause-fuer-mich`. Letters of other scripts give nothing.
 * @param {string} text
 */
export function nameFrom(text) {
  const letters = [...text.normalize("NFC").toLowerCase()].map(
    (letter) => SPELLED[letter] ?? LATIN[CYRILLIC.indexOf(letter)] ?? letter,
  );
  const words =
    letters
      .join("")
      .normalize("NFKD")
      .replace(/\p{M}/gu, "")
      .match(/[a-z\d._+]+/g) ?? [];
  return words.join("-").slice(0, NAME_LENGTH_MAX);
}

/**
 * The name itself, or with the lowest number behind it that makes it new.
 * @param {string} name
 * @param {string[]} taken
 */
export function unusedName(name, taken) {
  for (let number = 1; ; number++) {
    const tried = number === 1 ? name : `${name.slice(0, NAME_LENGTH_MAX - 5)}-${number}`;
    if (!taken.includes(tried)) return tried;
  }
}
