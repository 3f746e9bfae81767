// What an agent reads at the desk: articles, and the reviews of their own work.

import { useState } from "preact/hooks";
import { input } from "../../lib/controls.js";
import { scoreText } from "../../lib/filled.js";
import { count, dateAndTime } from "../../lib/format.js";
import { useCall } from "../../lib/reading.js";
import { address, tenant } from "../../lib/route.js";
import { may, ownAgent } from "../../lib/session.js";
import { card, html, loaded } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { Article } from "../../../api" */

const ROWS = 5;
const EVERY_MS = 300_000;
/** These change rarely, so they are not read again after each button of the desk. */
const RARELY = { everyMs: EVERY_MS, isAudited: true };

/**
 * A link to another page. In another site's frame the console is only a desk, so there it opens a tab.
 * @param {string} to
 * @param {string} text
 */
export const linkFromDesk = (to, text) =>
  top === self ? html`<a href=${to}>${text}</a>` : html`<a href="/${to}" target="_blank" rel="noopener">${text}</a>`;

/** @param {{ found: Article, agent: string, showsPart: boolean }} props */
function Found({ found: { name, title, text }, agent, showsPart }) {
  const [isOpen, setOpen] = useState(false);
  const whole = useCall("Articles.Show", isOpen ? { name, agent, tenant: tenant() } : null, { isAudited: true });
  const onToggle = (/** @type {Event & { currentTarget: HTMLDetailsElement }} */ event) =>
    setOpen(event.currentTarget.open);
  return html`<li>
    <details class="article" onToggle=${onToggle}>
      <summary>${title || name}</summary>
      ${isOpen && loaded(whole, (article) => html`<p class="lines">${article.text}</p>`)}
    </details>
    ${showsPart && !isOpen && html`<p class="hint clamp">${text}</p>`}
  </li>`;
}

/** @param {{ agent: string }} props */
export function Articles({ agent }) {
  const [search, setSearch] = useState("");
  const [text, request] = [search.trim(), { agent, tenant: tenant(), page_size: ROWS }];
  const all = useCall("Articles.Search", may("Articles.Search") ? request : null, RARELY);
  const found = useCall("Articles.Search", text ? { ...request, text } : null, { afterMs: 150, isAudited: true });
  if (!all.data?.total) return null;
  const list = loaded(text && (found.data || found.failure) ? found : all, ({ articles, total }) =>
    articles.length === 0
      ? html`<p class="muted" role="status">${t.articles.nothingFound}</p>`
      : html`
        <ul class="list">${articles.map((one) => html`<${Found} key=${one.name} found=${one} agent=${agent} showsPart=${text !== ""} />`)}</ul>
        ${total > articles.length && html`<p class="hint">${t.common.shownOf(count(articles.length), count(total))}</p>`}`,
  );
  const named = { type: "search", "aria-label": t.articles.search, placeholder: t.articles.search };
  return card({ title: t.articles.title }, html`${input(search, setSearch, named)}${list}`);
}

/** @param {{ agent: string }} props */
export function OwnReviews({ agent }) {
  const request = { agent, tenant: tenant(), page_size: 4 * ROWS };
  const reviews = useCall("Reviews.List", ownAgent() && may("Reviews.List") ? request : null, RARELY).data?.reviews;
  if (!reviews?.length) return null;
  const waiting = reviews.filter(({ state }) => state === "scored").slice(0, ROWS);
  return card(
    { title: t.reviews.own, actions: linkFromDesk(address("reviews"), t.reviews.showAll) },
    waiting.length === 0
      ? html`<p class="muted">${t.reviews.noneWaits}</p>`
      : html`<ul class="list">${waiting.map(
          ({ id, began_utc_ms, score }) => html`<li class="row nowrap" key=${id}>
            <span class="grow">${linkFromDesk(address("reviews", { id }), t.reviews.callOf(dateAndTime(began_utc_ms)))}</span>
            <span class="strong">${scoreText(score)}</span>
          </li>`,
        )}</ul>`,
  );
}
