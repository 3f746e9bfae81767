// An agent's work on the scripts of one contact: what the node has saved, and what is only typed so far.

import { call, failureOf, pause } from "../../lib/api.js";
import { changes } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { keepUnsaved, unsaved } from "../../lib/session.js";
import { Store } from "../../lib/store.js";

/** @import { FilledForm } from "../../../api" */
/** @import { Answers } from "../../lib/filled.js" */
/**
 * What outlives a reload.
 * @typedef {object} Kept
 * @property {string} form The script that this agent works on.
 * @property {string} page The one that is shown; empty for the first that is not saved.
 * @property {Record<string, Answers>} typed What is not saved yet, by the names of the pages.
 */

/** Longer than an election, and than the console needs to find a node that answers. */
const SAVED_WITHIN_MS = 30_000;
const RETRY_PAUSE_MS = 500;
/** A transfer does not wait longer for the answers. They follow it. */
const HANDED_ON_WITHIN_MS = 1_500;

/**
 * The work that is on the desk, by the ids of the contacts.
 * @type {Map<string, ScriptWork>}
 */
export const works = new Map();

/**
 * Saves what is typed before a colleague gets the contact.
 * @param {string} id
 */
export const saveBeforeTransfer = (id) =>
  Promise.race([
    works
      .get(id)
      ?.saveTyped()
      .catch(() => {}),
    pause(HANDED_ON_WITHIN_MS),
  ]);

/** @extends {Store<Kept>} */
export class ScriptWork extends Store {
  /** @type {FilledForm[]} */
  scripts = [];
  /** The outcome that a page has set since the desk was loaded. */
  newOutcome = "";
  hasSaved = false;
  isOpened = false;
  /** Counts the beginnings and the ends of saves. A reading that overlaps one may be older than its reply. */
  #serial = 0;
  /** @type {Promise<unknown>} */
  #saving = Promise.resolve();

  /**
   * @param {string} id
   * @param {string} agent
   */
  constructor(id, agent) {
    super({ form: "", page: "", typed: {}, ...unsaved(`script ${agent} ${id}`) });
    this.who = { id, agent, tenant: tenant() };
  }

  get script() {
    return this.scripts.find(({ form }) => form === this.value.form);
  }

  /** `undefined` once the script is finished. */
  get page() {
    const named = (/** @type {string | undefined} */ name) => this.script?.pages.find((page) => page.name === name);
    return named(this.value.page) ?? named(this.script?.next_page);
  }

  /** What the scripts have set. */
  get outcome() {
    return this.scripts.findLast(({ outcome }) => outcome)?.outcome ?? "";
  }

  get hasTyped() {
    return Object.keys(this.value.typed).length > 0;
  }

  /** @param {string} page */
  typedOn(page) {
    return (Object.hasOwn(this.value.typed, page) && this.value.typed[page]) || {};
  }

  /** @param {Partial<Kept>} part */
  keep(part) {
    const kept = { ...this.value, ...part };
    keepUnsaved(`script ${this.who.agent} ${this.who.id}`, kept.form ? kept : null);
    this.set(kept);
  }

  forget() {
    this.keep({ form: "", page: "", typed: {} });
  }

  /**
   * @param {string} page
   * @param {Answers} answers
   */
  type(page, answers) {
    this.keep({ typed: { ...this.value.typed, [page]: { ...this.typedOn(page), ...answers } } });
  }

  /**
   * @param {"leading" | "left"} role Who has handed the contact on stays with their script, whatever the next queue has.
   * @param {AbortSignal} [signal]
   */
  async open(role, signal) {
    const serial = this.#serial;
    const { scripts } = await call("Scripts.Open", this.who, signal);
    if (serial !== this.#serial) return;
    this.isOpened = true;
    this.scripts = scripts;
    const form = role === "left" && this.script ? this.value.form : (scripts.at(-1)?.form ?? this.value.form);
    this.keep(form === this.value.form ? {} : { form, page: "", typed: {} });
  }

  /**
   * Shows a page with these answers, and saves nothing.
   * @param {string} page
   * @param {Answers} answers
   * @param {AbortSignal} [signal]
   */
  async judge(page, answers, signal) {
    const request = { ...this.who, form: this.value.form, page, answers };
    const tried = await call("Scripts.Save", { ...request, step: "TRY" }, signal);
    return tried.pages.find(({ name }) => name === page);
  }

  /**
   * @param {string} page
   * @param {Answers} answers
   * @param {"NEXT" | "STAY"} step
   */
  async #save(page, answers, step) {
    const request = { ...this.who, form: this.value.form, page, answers, step };
    const endMs = Date.now() + SAVED_WITHIN_MS;
    this.#serial += 1;
    /** @type {FilledForm | undefined} */
    let filled;
    while (!filled) {
      try {
        filled = await call("Scripts.Save", request);
      } catch (error) {
        if (!failureOf(error).isOfNode || Date.now() > endMs) throw error;
        await pause(RETRY_PAUSE_MS);
      }
    }
    this.#serial += 1;
    this.#take(filled, page, answers);
    return filled;
  }

  /**
   * @param {FilledForm} filled
   * @param {string} page
   * @param {Answers} saved
   */
  #take(filled, page, saved) {
    if (filled.outcome && filled.outcome !== this.script?.outcome) {
      this.newOutcome = filled.outcome;
      changes.set(changes.value + 1);
    }
    this.hasSaved = true;
    this.scripts = this.scripts.map((script) => (script.form === filled.form ? filled : script));
    // The agent may have typed on while the save was under way.
    const rest = Object.entries(this.typedOn(page)).filter(([name, value]) => saved[name] !== value);
    const typed = Object.entries({ ...this.value.typed, [page]: Object.fromEntries(rest) }).filter(
      ([name, answers]) => Object.keys(answers).length > 0 && filled.pages.some((one) => one.name === name),
    );
    this.keep({ typed: Object.fromEntries(typed) });
  }

  /**
   * Saves run one after the other, so that an older answer never follows a newer one.
   * @template T
   * @param {() => Promise<T>} save
   */
  #inTurn(save) {
    const done = this.#saving.then(save);
    this.#saving = done.catch(() => {});
    return done;
  }

  /**
   * Saves a page and shows the next one. Returns the node's notice, if it has one.
   * @param {string} page
   */
  turn(page) {
    return this.#inTurn(async () => {
      this.keep({ page });
      const { notice } = await this.#save(page, this.typedOn(page), "NEXT").catch(async (error) => {
        // A colleague has changed an earlier answer, and the way no longer leads to this page.
        if (failureOf(error).code === "failed_precondition") await this.open("left");
        throw error;
      });
      if (Object.keys(this.typedOn(page)).length === 0) this.move(page, 1);
      return notice;
    });
  }

  /**
   * @param {string | undefined} from `undefined` is the end of a finished script.
   * @param {1 | -1} by
   */
  move(from, by) {
    const pages = this.script?.pages ?? [];
    const at = from === undefined ? pages.length : pages.findIndex(({ name }) => name === from);
    this.keep({ page: pages[at + by]?.name ?? "" });
  }

  /** Saves what is typed and fits, and turns no page. */
  saveTyped() {
    return this.#inTurn(async () => {
      for (const { name } of this.script?.pages ?? []) {
        const typed = this.typedOn(name);
        if (Object.keys(typed).length === 0) continue;
        // The node leaves an unfit answer out, so that one must go on counting as not saved.
        const unfit = (await this.judge(name, typed))?.fields.filter(({ answer, fault }) => answer && fault) ?? [];
        const fit = Object.entries(typed).filter(([field]) => !unfit.some((one) => one.name === field));
        if (fit.length > 0) await this.#save(name, Object.fromEntries(fit), "STAY");
      }
    });
  }
}
