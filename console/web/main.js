// The console's frame: navigation, the connection, and the page that the address names.

import { h, render } from "preact";
import { useEffect, useState } from "preact/hooks";
import { call } from "./lib/api.js";
import { center, takeUpdate } from "./lib/center.js";
import { button, closeDialog, Dialog, Messages, optionsOf, select } from "./lib/controls.js";
import { dateAndTime, timeOfDay } from "./lib/format.js";
import { displayNames, forgetDisplayNames } from "./lib/names.js";
import { browserPhone } from "./lib/own-phone.js";
import { useCall, useReading } from "./lib/reading.js";
import { address, replace, route, tenant } from "./lib/route.js";
import { deskAgent, keepSession, may, ownAgent, ownName, session, wallToken } from "./lib/session.js";
import { usePart, useStore } from "./lib/store.js";
import { alone, follow, link } from "./lib/stream.js";
import { chosenQueues, chosenTeam } from "./lib/teams.js";
import { applyTheme } from "./lib/theme.js";
import { badge, empty, html, loading, notice, page } from "./lib/ui.js";
import { Attention } from "./pages/attention.js";
import { SignIn } from "./pages/sign-in.js";
import { BELL, Bell, TeamChoice, useTeams } from "./pages/top-bar.js";
import { t } from "./texts.js";

/** @import { Alone, Calls } from "../api" */
/** @import { View } from "./lib/ui.js" */
/** @typedef {{ title: string, load: () => Promise<() => View>, needs: keyof Calls, icon?: string, hasTeams?: boolean | (() => boolean) }} Page */

/**
 * Those with an icon are in the sidebar. Those that have teams show only the chosen one.
 * @type {Record<string, Page>}
 */
const PAGES = {
  center: {
    title: t.center.title,
    load: async () => (await import("./pages/center.js")).CenterPage,
    needs: "Center.Watch",
    icon: "M1.5 8h3l2-5 3 10 2-5h3",
    hasTeams: true,
  },
  board: {
    title: t.board.title,
    load: async () => (await import("./pages/board.js")).BoardPage,
    needs: "Teams.Board",
    icon: "M2.5 2.5h4.5v4.5H2.5zM9 2.5h4.5v4.5H9zM2.5 9H7v4.5H2.5zM9 9h4.5v4.5H9z",
    hasTeams: true,
  },
  rebalance: {
    title: t.rebalance.title,
    load: async () => (await import("./pages/rebalance/index.js")).RebalancePage,
    needs: "Rebalance.Preview",
    icon: "M2 5h11l-2.5-2.5M14 11H3l2.5 2.5",
  },
  queues: {
    title: t.queues.title,
    load: async () => (await import("./pages/queues.js")).QueuesPage,
    needs: "Center.Watch",
    icon: "M2 4h12M2 8h8M2 12h5",
    hasTeams: true,
  },
  agents: {
    title: t.agents.title,
    load: async () => (await import("./pages/agents/index.js")).AgentsPage,
    needs: "Center.Watch",
    icon: "M5.5 5a2.5 2.5 0 1 0 5 0 2.5 2.5 0 1 0-5 0M3 14a5 4.5 0 0 1 10 0",
    hasTeams: true,
  },
  contacts: {
    title: t.contacts.title,
    load: async () => (await import("./pages/contacts/index.js")).ContactsPage,
    needs: "Contacts.Explain",
    icon: "M2.5 3h11v8H7l-3 2.5V11H2.5z",
    hasTeams: true,
  },
  campaigns: {
    title: t.campaigns.title,
    load: async () => (await import("./pages/campaigns/index.js")).CampaignsPage,
    needs: "Campaigns.List",
    icon: "M2 6h3l7-3.5v10L5 9H2zM4.5 9l1 4.5M14 6.5v2",
  },
  alerts: {
    title: t.alerts.title,
    load: async () => (await import("./pages/alerts.js")).AlertsPage,
    needs: "Alerts.List",
    icon: BELL,
  },
  reports: {
    title: t.reports.title,
    load: async () => (await import("./pages/reports/index.js")).ReportsPage,
    needs: "Statistics.Report",
    icon: "M3.5 13.5V9M8 13.5V3M12.5 13.5v-7",
    hasTeams: true,
  },
  planning: {
    title: t.planning.title,
    load: async () => (await import("./pages/planning/index.js")).PlanningPage,
    needs: "Planning.Forecast",
    icon: "M2.5 3.5h11v10h-11zM2.5 6.5h11M5.5 2v3M10.5 2v3",
    hasTeams: () => route.value.query.get("tab") === "adherence",
  },
  quality: {
    title: t.quality.title,
    load: async () => (await import("./pages/quality.js")).QualityPage,
    needs: "Reviews.Quality",
    icon: "M8 2l1.8 3.9 4.2.5-3.1 2.9.8 4.2L8 11.4l-3.7 2.1.8-4.2L2 6.4l4.2-.5z",
    hasTeams: true,
  },
  reviews: {
    title: t.reviews.title,
    load: async () => (await import("./pages/reviews/index.js")).ReviewsPage,
    needs: "Reviews.List",
    icon: "M2.5 2.5h11v11h-11zM5.25 8.25l2 2 3.5-4.25",
    hasTeams: () => !route.value.query.get("id"),
  },
  forms: {
    title: t.forms.title,
    load: async () => (await import("./pages/forms/index.js")).FormsPage,
    needs: "Forms.List",
    icon: "M3.5 2h9v12h-9zM6 5.5h4M6 8h4M6 10.5h2",
    hasTeams: () => route.value.query.get("tab") === "report",
  },
  articles: {
    title: t.articles.title,
    load: async () => (await import("./pages/articles.js")).ArticlesPage,
    needs: "Articles.Search",
    icon: "M8 4.5C6.5 3 4 3 2 3v9.5c2 0 4.5 0 6 1.5 1.5-1.5 4-1.5 6-1.5V3c-2 0-4.5 0-6 1.5V14",
  },
  desk: {
    title: t.desk.title,
    load: async () => (await import("./pages/desk/index.js")).DeskPage,
    needs: "Desk.Watch",
    icon: "M3 9V7.5a5 5 0 0 1 10 0V9M2.5 9h2v4h-2zM11.5 9h2v4h-2z",
  },
  cluster: {
    title: t.cluster.title,
    load: async () => (await import("./pages/cluster.js")).ClusterPage,
    needs: "Cluster.Status",
    icon: "M2.5 2.5h11v4.5h-11zM2.5 9h11v4.5h-11zM5 4.75h.01M5 11.25h.01",
  },
  drills: {
    title: t.drills.title,
    load: async () => (await import("./pages/drills/index.js")).DrillsPage,
    needs: "Drills.List",
    icon: "M9 1.5 3.5 9H8l-1 5.5L12.5 7H8z",
  },
  configuration: {
    title: t.configuration.title,
    load: async () => (await import("./pages/configuration/index.js")).ConfigurationPage,
    needs: "Config.Export",
    icon: "M2 4.5h12M2 11.5h12M10.5 2.5v4M5.5 9.5v4",
  },
  access: {
    title: t.access.title,
    load: async () => (await import("./pages/access/index.js")).AccessPage,
    needs: "Users.List",
    icon: "M3.5 7h9v6.5h-9zM5.5 7V5a2.5 2.5 0 0 1 5 0v2",
  },
  wallboard: {
    title: t.center.wallboard,
    load: async () => (await import("./pages/wallboard.js")).Wallboard,
    needs: "Center.Watch",
    hasTeams: true,
  },
  account: {
    title: t.account.title,
    load: async () => (await import("./pages/account.js")).AccountPage,
    needs: "Sessions.WhoAmI",
  },
};
/** In another site's frame, the console is only a desk, and only for the agents of the tenant who has allowed that site. */
const framedFor = top === self ? undefined : (new URLSearchParams(location.search).get("desk") ?? "");

/** Nodes come and go, and the console must know their addresses before it needs them. */
const IDENTITY_EVERY_MS = 60_000;

/** The other pages follow the first one, because the node that serves them may be lost before they are opened. */
const OTHER_PAGES_AFTER_MS = 1_000;

/** @type {Map<Page, () => View>} */
const loadedPages = new Map();

/** @param {Page} one */
const load = async (one) => loadedPages.set(one, await one.load());

function loadOtherPages() {
  performance.mark("other pages");
  // A page that fails now says so when somebody opens it.
  Promise.allSettled(
    Object.values(PAGES)
      .filter(({ needs }) => may(needs))
      .map(load),
  );
}

/** @param {{ shown: Page }} props */
function Content({ shown }) {
  const [outcome, setOutcome] = useState("");
  useEffect(() => {
    load(shown).then(
      () => setOutcome("loaded"),
      () => setOutcome("failed"),
    );
    const timer = setTimeout(loadOtherPages, OTHER_PAGES_AFTER_MS);
    return () => clearTimeout(timer);
  }, [shown]);
  const draw = loadedPages.get(shown);
  if (draw) return h(draw, {});
  return outcome === "failed" ? page({ title: shown.title }, empty(t.common.failed, t.common.reloadAdvice)) : loading();
}

/** @type {typeof import("./pages/phone/bar.js") | undefined} */
let phoneModule;

function OwnPhone() {
  const whose = useStore(browserPhone);
  const [outcome, setOutcome] = useState("");
  useEffect(() => {
    if (!whose) return;
    import("./pages/phone/bar.js").then(
      (module) => {
        phoneModule = module;
        setOutcome("loaded");
      },
      () => setOutcome("failed"),
    );
  }, [whose]);
  if (whose && phoneModule) return h(phoneModule.PhoneBar, { key: JSON.stringify(whose), whose });
  return whose && outcome === "failed" && notice(t.common.reloadAdvice, "bad");
}

function Freshness() {
  const { state, node, sinceMs } = useStore(link);
  if (state === "live") return html`<span id="freshness">${badge(t.link.live(node), "good")}</span>`;
  const text = sinceMs ? t.link.asOf(timeOfDay(sinceMs)) : state === "connecting" ? t.link.connecting : t.link.notLive;
  return html`<span id="freshness">${badge(text, state === "connecting" ? "" : "warn")}</span>`;
}

/**
 * A screen reader is not told of each new count, or it would read the banner out with every call.
 * @param {Alone} stint
 */
const aloneBanner = ({ since_utc_ms, is_linked, unmerged_contacts }) => html`
  <p class="alone strong">${t.alone.since(dateAndTime(since_utc_ms))}</p>
  <p><span aria-live="off">${t.alone.unmerged(unmerged_contacts)}</span> ${is_linked && t.alone.mergesSoon}</p>
  <p>${t.alone.limits}</p>`;

function Trouble() {
  const { state, node, left, refusal } = useStore(link);
  const stint = useStore(alone);
  const texts = {
    connecting: "",
    live: stint ? aloneBanner(stint) : left && t.link.moved(left, node),
    lost: t.link.lost(node),
    "cut-off": t.link.cutOff,
    refused: refusal,
  };
  return html`<div id="trouble" role="status">${texts[state] && notice(texts[state], state === "live" ? "" : "warn")}</div>`;
}

function Tenants() {
  const names = useCall("Tenants.List", may("Tenants.List") ? {} : null).data?.tenants.map((row) => row.name) ?? [];
  const others = names.filter((name) => name !== "default");
  if (others.length === 0) return html`<span class="muted">${session.value?.identity.tenant}</span>`;
  const choose = (/** @type {string} */ name) => replace(address(route.value.page, { tenant: name }));
  return html`<label class="row"><span class="muted">${t.common.tenant}</span>${select(tenant(), choose, optionsOf(others, "default"))}</label>`;
}

/** @param {{ shown: string }} props */
function Sidebar({ shown }) {
  const entry = (/** @type {[string, Page]} */ [name, { title, icon, needs }]) =>
    icon &&
    may(needs) &&
    html`
      <a href=${address(name)} aria-current=${name === shown && "page"}><svg viewBox="0 0 16 16" aria-hidden="true"><path d=${icon} /></svg>${title}</a>`;
  return html`
    <nav class="sidebar" aria-label=${t.common.pages}>
      <span class="brand"><img src="/icon.svg" alt="" />Tandem</span>
      ${Object.entries(PAGES).map(entry)}
    </nav>`;
}

function firstPage() {
  if (session.value?.identity.grant?.role === "supervisor" && may("Teams.Board")) return "board";
  return may("Center.Watch") ? "center" : "desk";
}

function Frame() {
  const asked = useStore(route).page || firstPage();
  const name = framedFor === undefined ? asked : "desk";
  const shown = Object.hasOwn(PAGES, name) ? PAGES[name] : undefined;
  const hasTeams = typeof shown?.hasTeams === "function" ? shown.hasTeams() : shown?.hasTeams;
  const token = session.value?.token ?? "";
  const isStale = usePart(link, ({ state }) => state !== "live" && state !== "connecting");

  useReading(
    token,
    async (signal) => {
      const identity = await call("Sessions.WhoAmI", {}, signal);
      const known = session.value;
      if (known?.token === token && JSON.stringify(known.identity) !== JSON.stringify(identity))
        keepSession({ token, identity });
    },
    { everyMs: IDENTITY_EVERY_MS },
  );

  // An open desk has a stream of its own.
  const watches = may("Center.Watch") && !(name === "desk" && deskAgent());
  const [ofTenant, all_queues] = [tenant(), name === "queues"];
  const [team, queues] = [(hasTeams && chosenTeam()) || undefined, chosenQueues()];
  const scope = `${ofTenant} ${team} ${queues}`;
  // The figures of another tenant or team must not stay on the page.
  useEffect(() => center.set(null), [scope]);
  useEffect(() => {
    const stop = new AbortController();
    if (watches) follow("Center.Watch", { tenant: ofTenant, all_queues, team, queues }, takeUpdate, stop.signal);
    return () => stop.abort();
  }, [watches, scope, all_queues]);

  useTeams();
  useStore(displayNames);
  useEffect(() => forgetDisplayNames, []);
  const needed = usePart(center, (now) => (watches && now?.attention.length) || 0);
  useEffect(() => {
    document.title = `${needed > 0 ? `(${needed}) ` : ""}${shown?.title ?? t.common.noPage} · Tandem`;
  }, [shown, needed]);
  useEffect(() => {
    closeDialog();
    scrollTo(0, 0);
  }, [shown]);

  const content = !shown
    ? page({ title: t.common.noPage }, empty(t.common.noPageAdvice))
    : may(shown.needs)
      ? h(Content, { key: `${name} ${scope}`, shown })
      : page({ title: shown.title }, empty(t.common.refused, t.common.refusedAdvice));
  const isBare = name === "wallboard" || ownAgent() !== "" || framedFor !== undefined;
  return html`
    <div class="frame ${isBare ? "bare" : ""} ${name === "wallboard" ? "wall" : ""}">
      ${!isBare && html`<button type="button" class="skip" onClick=${() => document.querySelector("main")?.focus()}>${t.common.skip}</button><${Sidebar} shown=${name} />`}
      <div class="column">
        <header class="top">
          <div class="row">
            ${isBare ? html`<a class="brand" href=${wallToken ? location.hash : address("")}><img src="/icon.svg" alt="" />Tandem</a>` : html`<${Tenants} />`}
            ${hasTeams && !wallToken && html`<${TeamChoice} />`}
          </div>
          <div class="row">
            ${watches && !isBare && html`<${Bell} />`}
            ${(may("Center.Watch") || name === "desk") && html`<${Freshness} />`}
            ${!wallToken && framedFor === undefined && html`<a class="account" href=${address("account")}>${ownName()}</a>`}
          </div>
        </header>
        ${!wallToken && html`<${OwnPhone} />`}
        <main tabindex="-1" class=${isStale ? "not-live" : ""}><${Trouble} />${watches && html`<${Attention} isWall=${name === "wallboard"} />`}${content}</main>
      </div>
    </div>`;
}

function Console() {
  const signedIn = useStore(session);
  useEffect(() => {
    if (!signedIn) closeDialog();
  }, [signedIn]);
  if (signedIn && framedFor !== undefined && !(ownAgent() && (signedIn.identity.tenant || "default") === framedFor))
    return html`<main class="sign-in">${notice(t.phone.notInFrame, "warn")}${button(t.phone.otherUser, () => keepSession(null))}</main>`;
  if (!signedIn && wallToken) return html`<main class="sign-in">${notice(t.wall.linkEnded, "bad")}</main>`;
  return html`${signedIn ? html`<${Frame} key=${signedIn.token} />` : html`<${SignIn} />`}<${Dialog} /><${Messages} />`;
}

applyTheme();
render(h(Console, {}), document.body.appendChild(document.createElement("div")));
