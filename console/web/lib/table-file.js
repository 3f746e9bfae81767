// The field for a file that is imported. The node guesses no encoding, so the user chooses one by a preview.
// Whatever else a file leaves open, the node asks about.

import { useEffect, useRef, useState } from "preact/hooks";
import { t } from "../texts.js";
import { sentence } from "./advice.js";
import { useAnswers } from "./answers.js";
import { Failure } from "./api.js";
import { field, fileInput, input, optionsOf, select } from "./controls.js";
import { base64 } from "./files.js";
import { html, notice } from "./ui.js";

/** @import { FileQuestion } from "../../api" */

const PREVIEW_LINES = 4;
const PREVIEW_LINE_LENGTH = 120;
const FILE_BYTES_MAX = 16 * 1024 * 1024;
/** @type {Record<string, string>} */
const ENCODINGS = t.files.encodings;

/** @typedef {{ bytes: Uint8Array, kind: "text" | "other-encoding" | "workbook" }} Chosen */
/** @typedef {{ file: string, encoding: string, sheet: string }} FileFields The fields of a request that carry a file. */

/**
 * @param {Uint8Array} bytes
 * @returns {Chosen["kind"]}
 */
function kindOf(bytes) {
  const beginsWith = (/** @type {number[]} */ mark) => mark.every((byte, at) => bytes[at] === byte);
  if (beginsWith([0x50, 0x4b, 3, 4])) return "workbook";
  if (beginsWith([0xff, 0xfe]) || beginsWith([0xfe, 0xff])) return "text";
  try {
    new TextDecoder("utf-8", { fatal: true }).decode(bytes);
    return "text";
  } catch {
    return "other-encoding";
  }
}

/**
 * The first lines in which encodings differ.
 * @param {Uint8Array} bytes
 * @param {string} encoding
 */
function preview(bytes, encoding) {
  const lines = new TextDecoder(encoding || "utf-8").decode(bytes).split(/[\r\n]+/);
  const telling = lines.filter((line) => /\P{ASCII}/u.test(line)).slice(0, PREVIEW_LINES);
  return telling.map((line) => line.slice(0, PREVIEW_LINE_LENGTH)).join("\n");
}

/**
 * A question as a sentence, with the console's own field in place of the command line's option.
 * @param {FileQuestion} question
 */
export function asking({ cause, needs }) {
  /** @type {Record<string, string>} */
  const labels = {
    encoding: t.files.encoding,
    sheet: t.files.sheet,
    dates: t.planning.dates,
    dial_region: t.campaigns.region,
    time_zone: t.planning.zone,
    handling_unit: t.planning.handlingUnit,
    named: t.planning.named,
    agent: t.planning.onlyAgent,
    skip_unknown: t.planning.skipUnknown,
    skip_unreadable: t.callers.skipUnreadable,
    list: t.callers.roles.list,
    keep_earlier: t.callers.keepEarlier,
  };
  const otherwise = needs === "values" ? t.files.answerValue : t.files.answerColumn;
  return `${cause}. ${labels[needs] ? t.files.answerUnder(labels[needs]) : otherwise}`;
}

/**
 * Moves the focus to the field that answers a question, which has the name of the request's field.
 * @param {Element} form
 * @param {string} needs
 */
function showField(form, needs) {
  const control = form.querySelector(".question select") ?? form.querySelector(`[name=${CSS.escape(needs)}]`);
  control?.closest("details")?.setAttribute("open", "");
  if (control instanceof HTMLElement) control.focus();
  control?.closest(".question")?.scrollIntoView();
}

/**
 * @param {object} options
 * @param {string} options.kind Of the import. Answers are remembered for each kind and campaign.
 * @param {string} [options.campaign]
 * @param {string} options.label
 * @param {string} [options.hint]
 * @param {number} [options.bytesMax]
 * @param {string} options.tooLarge
 * @param {() => void} [options.onChoice]
 */
export function useTableFile({ kind, campaign = "", label, hint, bytesMax = FILE_BYTES_MAX, tooLarge, onChoice }) {
  const { answers, answer, remember, remembered } = useAnswers(kind, campaign);
  const [file, setFile] = useState(/** @type {File | undefined} */ (undefined));
  const [chosen, setChosen] = useState(/** @type {Chosen | undefined} */ (undefined));
  const [sheets, setSheets] = useState(/** @type {string[]} */ ([]));
  const [question, setQuestion] = useState(/** @type {FileQuestion | undefined} */ (undefined));
  const own = useRef(/** @type {HTMLElement | null} */ (null));
  useEffect(() => {
    const form = own.current?.closest("form");
    if (question && form) showField(form, question.needs);
  }, [question]);

  const latest = useRef(file);
  const choose = async (/** @type {File | undefined} */ next) => {
    latest.current = next;
    setFile(next);
    setChosen(undefined);
    setSheets([]);
    setQuestion(undefined);
    onChoice?.();
    if (!next || next.size > bytesMax) return;
    const bytes = new Uint8Array(await next.arrayBuffer());
    if (latest.current === next) setChosen({ bytes, kind: kindOf(bytes) });
  };

  /**
   * Sends the file with its answers. If the node asks a question, there is no result, and the page shows the question.
   * @template T
   * @param {(fields: FileFields, name: string) => Promise<T>} send
   */
  async function read(send) {
    if (!file) throw new Error(t.planning.chooseFile);
    if (file.size > bytesMax) throw new Error(tooLarge);
    setQuestion(undefined);
    const bytes = new Uint8Array(await file.arrayBuffer());
    // Yesterday's answers must not garble a file that is UTF-8 today, or ask a text for a sheet.
    const saved = kindOf(bytes);
    const encoding = saved === "other-encoding" ? answers.encoding : "";
    const sheet = saved === "workbook" ? answers.sheet.trim() : "";
    try {
      return await send({ file: base64(bytes), encoding, sheet }, file.name);
    } catch (error) {
      if (!(error instanceof Failure && error.question)) throw error;
      if (error.question.needs === "sheet") setSheets(error.question.choices);
      setQuestion(error.question);
      return undefined;
    }
  }

  const encodings = optionsOf(Object.keys(ENCODINGS), "UTF-8", (name) => ENCODINGS[name] ?? name);
  const encoding =
    chosen?.kind === "other-encoding" &&
    html`
      ${field(
        t.files.encoding,
        select(answers.encoding, (encoding) => answer({ encoding }), encodings, { name: "encoding" }),
        t.files.encodingHint,
      )}
      <pre class="code">${preview(chosen.bytes, answers.encoding)}</pre>`;
  const setSheet = (/** @type {string} */ sheet) => answer({ sheet });
  const sheet =
    sheets.length > 0
      ? field(t.files.sheet, select(answers.sheet, setSheet, optionsOf(sheets, ""), { name: "sheet" }))
      : field(t.files.sheet, input(answers.sheet, setSheet, { name: "sheet" }), t.files.sheetHint);
  return {
    isChosen: file !== undefined,
    answers,
    answer,
    remember,
    remembered,
    read,
    question,
    setQuestion,
    fields: html`<div ref=${own}>${field(label, fileInput(choose, ""), hint)}</div>${remembered}${encoding}${chosen?.kind === "workbook" && sheet}`,
    asked: question && notice(sentence(asking(question)), "bad"),
  };
}

/** @typedef {ReturnType<typeof useTableFile>} TableFile */
