// Which scripts are on the desk. One comes with its contact, and stays until it is finished or put away.

import { useEffect, useRef, useState } from "preact/hooks";
import { failureOf } from "../../lib/api.js";
import { button } from "../../lib/controls.js";
import { timeOfDay, word } from "../../lib/format.js";
import { useReading } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { keepUnsaved, may, ownAgent, seesNumbers, unsaved } from "../../lib/session.js";
import { useStore } from "../../lib/store.js";
import { html, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { Script } from "./script.js";
import { ScriptWork, works } from "./script-work.js";

/** @import { Contact, DeskState } from "../../../api" */
/** @typedef {{ id: string, whose: string }} Listed */

/** Of more scripts whose contacts have left, the oldest go, unless they hold something that is not saved. */
const LEFT_MAX = 3;
const OPENED_AGAIN_MS = 2_000;

/**
 * @param {{ work: ScriptWork, whose: string, contact?: Contact, isSuperseded: boolean, staysFinished: boolean, drop: () => void }} props
 */
function OfContact({ work, whose, contact, isSuperseded, staysFinished, drop }) {
  useStore(work);
  const isLive = !!contact;
  const [tries, setTries] = useState(0);
  const opened = useReading(
    isLive || !work.isOpened ? [isLive, tries] : null,
    (signal) => work.open(isLive ? "leading" : "left", signal),
    {
      isAudited: true,
    },
  );
  const failure = opened.isCurrent ? opened.failure : undefined;
  const isRefused = !!failure && !failure.isOfNode && failure.code !== "alone";
  // What a colleague had typed when they transferred by the phone's keys is saved a moment after the call has come.
  const mayLackAnswers = tries === 0 && isLive && !!work.script;
  const asksAgain = opened.isCurrent && (failure ? !isRefused || isLive : mayLackAnswers);
  useEffect(() => {
    if (!asksAgain) return;
    const timer = setTimeout(() => setTries(tries + 1), OPENED_AGAIN_MS * (1 + tries));
    return () => clearTimeout(timer);
  }, [asksAgain, tries]);

  const wasLive = useRef(isLive);
  useEffect(() => {
    // After a failure, the script goes on saying that something is not saved.
    if (wasLive.current && !isLive) work.saveTyped().catch(() => {});
    wasLive.current = isLive;
  }, [isLive]);

  const isFinished = !!work.script && !work.page && !work.hasTyped;
  const isMissing = !work.script && (work.isOpened || isRefused) && !work.hasTyped;
  const isOver = !isLive && (isMissing || (isFinished && !staysFinished));
  useEffect(() => {
    if (isOver) drop();
  }, [isOver]);

  const dismiss = async () => {
    await work.saveTyped().catch((error) => failureOf(error).isOfNode && Promise.reject(error));
    drop();
  };
  if (!work.script) {
    const why = html`${t.scripts.notOpened(failure?.message ?? "")} ${!isLive && button(t.scripts.dismiss, drop, "small")}`;
    return work.value.form !== "" && (failure || work.isOpened) && notice(why, "warn");
  }
  return html`<${Script} work=${work} whose=${whose} contact=${contact} isSuperseded=${isSuperseded} dismiss=${dismiss} />`;
}

/**
 * The scripts' cards, and the work behind them.
 * @param {DeskState | null} desk
 * @param {string} agent
 */
export function useScripts(desk, agent) {
  const key = `scripts ${tenant()} ${agent}`;
  const [listed] = useState(() => /** @type {{ listed?: Listed[] }} */ (unsaved(key)).listed ?? []);
  const [, redraw] = useState({});
  useEffect(() => () => works.clear(), []);
  if (!desk || !may("Scripts.Open") || !(ownAgent() || seesNumbers())) return [];

  const led = desk.contacts.flatMap(({ contact, review }) =>
    contact?.state === "connected" && contact.agent === agent && contact.direction !== "internal" && !review
      ? [contact]
      : [],
  );
  const liveOne = (/** @type {string} */ id) => led.find((contact) => contact.id === id);
  const remove = (/** @type {string} */ id) => {
    works.get(id)?.forget();
    works.delete(id);
    listed.splice(0, listed.length, ...listed.filter((one) => one.id !== id));
    keepUnsaved(key, listed.length > 0 ? { listed } : null);
  };
  const workOf = (/** @type {string} */ id) => {
    const work = works.get(id) ?? new ScriptWork(id, agent);
    works.set(id, work);
    return work;
  };
  for (const { id, caller, channel } of led) {
    if (listed.some((one) => one.id === id)) continue;
    listed.unshift({ id, whose: `${word(channel)} ${caller} · ${timeOfDay(Date.now())}` });
    keepUnsaved(key, { listed });
    const left = listed.filter((one) => !liveOne(one.id) && !workOf(one.id).hasTyped);
    for (const old of left.slice(LEFT_MAX)) remove(old.id);
  }
  return listed.map(({ id, whose }, at) => {
    const contact = liveOne(id);
    const isLatest = at === 0 && led.length === 0;
    const drop = () => redraw({ was: remove(id) });
    return html`<${OfContact} key=${id} work=${workOf(id)} whose=${whose} contact=${contact} drop=${drop}
      isSuperseded=${!isLatest} staysFinished=${isLatest && desk.agent?.work === "wrap-up"} />`;
  });
}
