// Files that the console writes and reads: CSV, and audio as the API carries it.

/** Samples a second on a telephone line. */
const RATE = 8_000;

/**
 * A cell that a spreadsheet takes for text, whatever somebody has typed into it.
 * @param {string | number | undefined} value
 */
function cell(value = "") {
  const text = typeof value === "string" && /^['\s]*[=+\-@]|^[\t\r]/.test(value) ? `'${value}` : String(value);
  return /[",;\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

/**
 * Saves rows as a file. Excel reads UTF-8 only behind a byte order mark.
 * @param {string} name
 * @param {(string | number | undefined)[][]} rows
 */
export function saveCsv(name, rows) {
  const lines = rows.map((row) => `${row.map((value) => cell(value)).join(",")}\r\n`);
  saveFile(name, ["\ufeff", ...lines], "text/csv");
}

/**
 * @param {string} name
 * @param {string[]} parts
 * @param {string} type
 */
export function saveFile(name, parts, type) {
  const href = URL.createObjectURL(new Blob(parts, { type }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/** @param {number | undefined} ms */
export const wholeSeconds = (ms) => (ms === undefined ? undefined : Math.round(ms / 1_000));

/** @param {Uint8Array} bytes */
export function base64(bytes) {
  let text = "";
  for (let at = 0; at < bytes.length; at += 8_192) text += String.fromCharCode(...bytes.subarray(at, at + 8_192));
  return btoa(text);
}

/**
 * G.711 mu-law of a sample from -1 to 1.
 * @param {number} sample
 */
function compress(sample) {
  const size = Math.min(32_635, Math.round(Math.abs(sample) * 32_767)) + 132;
  const segment = 24 - Math.clz32(size);
  return ~((sample < 0 ? 0x80 : 0) | (segment << 4) | ((size >> (segment + 3)) & 15)) & 255;
}

/** @param {number} byte */
function expand(byte) {
  const size = ((((~byte & 15) << 3) + 132) << ((~byte >> 4) & 7)) - 132;
  return byte & 0x80 ? size : -size;
}

/**
 * Telephone audio of any file that the browser can play.
 * @param {Blob} file
 */
export async function telephoneAudio(file) {
  const sound = await new OfflineAudioContext(1, 1, RATE).decodeAudioData(await file.arrayBuffer());
  const channels = Array.from({ length: sound.numberOfChannels }, (_, at) => sound.getChannelData(at));
  const mono = Float32Array.from({ length: sound.length }, (_, at) =>
    channels.reduce((sum, all) => sum + (all[at] ?? 0), 0),
  );
  // A quiet recording would lose its detail in eight bits. The node sets the loudness afterwards.
  const peak = mono.reduce((most, sample) => Math.max(most, Math.abs(sample)), 0.01);
  return base64(Uint8Array.from(mono, (sample) => compress(sample / peak)));
}

/**
 * The samples of the API's audio.
 * @param {string} audio
 */
export const samplesOf = (audio) => Int16Array.from(atob(audio), (letter) => expand(letter.charCodeAt(0)));

/**
 * A WAV file.
 * @param {Int16Array<ArrayBuffer>[]} pieces
 * @param {number} channels
 */
export function wav(pieces, channels = 1) {
  const bytes = pieces.reduce((sum, piece) => sum + piece.byteLength, 0);
  const format = [
    new Uint32Array([16]),
    new Uint16Array([1, channels]),
    new Uint32Array([RATE, 2 * channels * RATE]),
    new Uint16Array([2 * channels, 16]),
  ];
  const parts = [
    "RIFF",
    new Uint32Array([36 + bytes]),
    "WAVEfmt ",
    ...format,
    "data",
    new Uint32Array([bytes]),
    ...pieces,
  ];
  return new Blob(parts, { type: "audio/wav" });
}
