// The parts that pages are laid out with. Values only ever become text, never markup.

import htm from "htm";
import { h } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { t } from "../texts.js";
import { timeOfDay } from "./format.js";
import { changes } from "./reading.js";
import { address, ask, route, tenant } from "./route.js";
import { ownAgent } from "./session.js";

/** @import { Reading } from "./reading.js" */
/** @typedef {import("preact").ComponentChildren} View */
/** @typedef {"" | "good" | "accent" | "warn" | "bad"} Tone */

/** @type {(strings: TemplateStringsArray, ...values: unknown[]) => View} */
export const html = htm.bind(h);

/**
 * @param {{ title: string, about?: string, command?: string, actions?: View }} head
 * @param {View} content
 */
export const page = ({ title, about, command, actions }, content) => html`
  <header class="page-head">
    <div><h1>${title}</h1>${about && html`<p class="muted">${about}</p>`}</div>
    <div class="row">${actions}</div>
  </header>
  <div class="stack">${content}</div>
  ${command && !ownAgent() && commandLine(tenant() ? `${command} --tenant ${tenant().replace(/[^\w.+-]/g, "")}` : command)}`;

/** @param {string} command */
const commandLine = (command) =>
  html`<p class="command"><span>${t.common.sameCommand}</span><code>${command}</code></p>`;

/**
 * @param {{ title?: string, about?: string, actions?: View, isFlush?: boolean }} head
 * @param {View} content
 */
export const card = ({ title, about, actions, isFlush }, content) => html`
  <section class="card">
    ${
      (title || actions) &&
      html`<header>
        <div>${title && html`<h2>${title}</h2>`}${about && html`<p class="muted">${about}</p>`}</div>
        <div class="row">${actions}</div>
      </header>`
    }
    <div class=${isFlush ? "" : "body stack"}>${content}</div>
  </section>`;

/**
 * @param {string} text
 * @param {Tone} [tone]
 */
export const badge = (text, tone = "") => html`<span class="badge ${tone}">${text}</span>`;

/**
 * @param {View} content
 * @param {Tone} [tone]
 */
export const notice = (content, tone = "") =>
  html`<div class="notice ${tone}" role=${tone === "bad" ? "alert" : "note"}>${content}</div>`;

/**
 * One sentence that says how things are.
 * @param {string} sentence
 * @param {Tone} tone
 * @param {View} [detail]
 */
export const verdict = (sentence, tone, detail) => html`
  <div class="verdict ${tone}">
    <span class="mark" aria-hidden="true">${tone === "good" ? "✓" : tone === "" ? "i" : "!"}</span>
    <div><p class="sentence">${sentence}</p>${detail && html`<p class="muted">${detail}</p>`}</div>
  </div>`;

/**
 * @param {string} title
 * @param {View} [advice]
 */
export const empty = (title, advice) =>
  html`<div class="empty"><p class="strong">${title}</p>${advice && html`<p class="muted">${advice}</p>`}</div>`;

export const loading = () =>
  html`<div class="loading" role="status"><span class="unseen">${t.common.loading}</span><i /><i /><i /></div>`;

/**
 * Names and values. Those without a value are left out.
 * @param {[string, View][]} pairs
 */
export const facts = (pairs) => html`
  <dl class="facts">${pairs.map(([name, value]) => value !== "" && value != null && html`<div><dt>${name}</dt><dd>${value}</dd></div>`)}</dl>`;

/**
 * @param {Record<string, string>} titles By the value of `tab` in the address.
 * @param {string} shown
 */
export const tabs = (titles, shown) => html`
  <nav class="tabs" aria-label=${t.common.views}>
    ${Object.entries(titles).map(([tab, title]) => html`<a href=${address(route.value.page, { tab })} aria-current=${tab === shown && "page"}>${title}</a>`)}
  </nav>`;

/**
 * Shows data, or why there is none. Data that could not be renewed is dimmed and dated.
 * @template T
 * @param {Reading<T>} reading
 * @param {(data: T) => View} show
 */
export function loaded({ data, failure, isCurrent, atMs }, show) {
  if (data !== undefined) {
    return html`
      ${failure && notice(t.link.oldData(timeOfDay(atMs), failure.message), "warn")}
      <div class="stack ${failure ? "stale" : ""}" aria-busy=${!isCurrent}>${show(data)}</div>`;
  }
  if (!failure || !isCurrent) return loading();
  if (failure.code === "permission_denied") return empty(t.common.refused, failure.message);
  const again = html`<button type="button" class="link" onClick=${() => changes.set(changes.value + 1)}>${t.common.tryAgain}</button>`;
  return html`<div role="alert">${empty(t.common.failed, html`${failure.message} ${failure.isOfNode && again}`)}</div>`;
}

/** @param {{ title: string, closes: string, children: View }} props */
function Panel({ title, closes, children }) {
  const own = useRef(/** @type {HTMLElement | null} */ (null));
  useEffect(() => {
    const opener = document.activeElement;
    own.current?.focus();
    /** @param {KeyboardEvent} event */
    const onKey = (event) => event.key === "Escape" && !document.querySelector("dialog[open]") && ask({ [closes]: "" });
    addEventListener("keydown", onKey);
    return () => {
      removeEventListener("keydown", onKey);
      if (opener instanceof HTMLElement) opener.focus();
    };
  }, [closes]);
  return html`
    <section class="panel" ref=${own} tabindex="-1" aria-label=${title}>
      <header><h2>${title}</h2><button type="button" onClick=${() => ask({ [closes]: "" })}>${t.common.close}</button></header>
      <div class="body stack">${children}</div>
    </section>`;
}

/**
 * Details on the right.
 * @param {string} title
 * @param {string} closes The value in the address that selects them.
 * @param {View} children
 */
export const panel = (title, closes, children) =>
  h(Panel, { key: route.value.query.get(closes), title, closes, children });
