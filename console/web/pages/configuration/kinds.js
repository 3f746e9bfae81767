// The kinds of things that have settings: how each is listed and removed.

import { call, change } from "../../lib/api.js";
import { count, NONE, word } from "../../lib/format.js";
import { agentName, queueName } from "../../lib/names.js";
import { tenant } from "../../lib/route.js";
import { teamName } from "../../lib/teams.js";
import { t } from "../../texts.js";

/**
 * @typedef {object} Kind
 * @property {string[]} columns Their titles, after that of the name.
 * @property {(search: string) => Promise<Listed[]>} list
 * @property {(name: string) => Promise<unknown>} [remove]
 * @property {(name: string, password: string) => Promise<unknown>} [setPassword]
 * @property {boolean} [isOfCluster]
 */
/** @typedef {{ name: string, cells: () => string[] }} Listed Display names come later, so the cells are made at each drawing. */

export const AGENTS_LISTED = 200;

const own = () => ({ tenant: tenant() });
const titles = t.settings.titles;

/**
 * @template {{ name: string }} T
 * @param {T[]} rows
 * @param {(row: T) => string[]} cells
 */
const listed = (rows, cells) =>
  rows.map((row) => ({ name: row.name, cells: () => cells(row).map((cell) => cell || NONE) }));

/** @type {Record<string, Kind>} */
export const KINDS = {
  queue: {
    columns: [t.hours.title, titles.strategy ?? "", titles.record ?? ""],
    list: async () =>
      listed(
        (await call("Queues.List", own())).queues.flatMap((row) => row.queue ?? []),
        ({ hours, strategy, settings }) => [
          hours?.calendar || t.hours.always,
          word(strategy),
          t.settings.values[settings.record ?? "never"] ?? "",
        ],
      ),
    remove: (name) => change("Queues.Remove", { name, ...own() }),
  },
  number: {
    columns: [t.words.flow, t.common.queue],
    list: async () =>
      listed(
        (await call("Queues.ListNumbers", own())).numbers.map((row) => ({ ...row, name: row.number })),
        (row) => [row.settings.flow ?? "", queueName(row.queue)],
      ),
    remove: (number) => change("Queues.RemoveNumber", { number, ...own() }),
  },
  agent: {
    columns: [t.words.team, t.common.site, t.queues.title, t.agents.phone],
    list: async (search) =>
      listed(
        (await call("Agents.List", { search, sort_by: "name", page_size: AGENTS_LISTED, ...own() })).agents,
        (row) => [
          teamName(row.team),
          row.site,
          row.queues.map(queueName).join(", "),
          row.has_password === false ? t.access.noPassword : word(row.device),
        ],
      ),
    remove: (name) => change("Agents.Remove", { name, ...own() }),
    setPassword: (name, password) => change("Agents.SetPassword", { name, password, ...own() }),
  },
  team: {
    columns: [t.teams.parent, t.agents.title],
    list: async () =>
      listed((await call("Teams.List", own())).teams, (row) => [teamName(row.parent), count(row.agents)]),
    remove: (name) => change("Teams.Remove", { name, ...own() }),
  },
  campaign: {
    columns: [t.common.queue, t.campaigns.mode, t.common.state],
    list: async () =>
      listed((await call("Campaigns.List", own())).campaigns, (row) => [
        queueName(row.queue),
        t.settings.values[row.mode] ?? row.mode,
        t.campaigns.states[row.state] ?? row.state,
      ]),
    remove: (campaign) => change("Campaigns.Remove", { campaign, ...own() }),
  },
  calendar: {
    columns: [t.hours.zone, t.common.state, t.queues.title],
    list: async () =>
      listed((await call("Calendars.List", own())).calendars, (row) => [
        row.zone,
        word(row.open ? "open" : "closed"),
        row.queues.map(queueName).join(", "),
      ]),
    remove: (name) => change("Calendars.Remove", { name, ...own() }),
  },
  phone: {
    columns: [t.common.site, t.common.agent],
    list: async () => listed((await call("Phones.List", own())).phones, (row) => [row.site, agentName(row.agent)]),
    remove: (name) => change("Phones.Remove", { name, ...own() }),
    setPassword: (name, password) => change("Phones.SetPassword", { name, password, ...own() }),
  },
  trunk: {
    isOfCluster: true,
    columns: [titles.hosts ?? "", t.cluster.reachedBy],
    list: async () =>
      listed((await call("Trunks.List", {})).trunks, (row) => [
        row.settings.hosts?.replace(/["[\]]/g, "") ?? "",
        row.reached_by.join(", "),
      ]),
    remove: (name) => change("Trunks.Remove", { name }),
    setPassword: (name, password) => change("Trunks.SetPassword", { name, password }),
  },
  site: {
    isOfCluster: true,
    columns: [t.cluster.nodes, t.common.state],
    list: async () => listed((await call("Sites.List", {})).sites, (row) => [row.nodes.join(", "), word(row.state)]),
  },
  tenant: {
    isOfCluster: true,
    columns: [t.queues.title, t.agents.title],
    list: async () => listed((await call("Tenants.List", {})).tenants, (row) => [`${row.queues}`, `${row.agents}`]),
    remove: (name) => change("Tenants.Remove", { name }),
  },
};
