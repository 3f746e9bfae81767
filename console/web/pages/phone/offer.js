// The button that makes this browser an agent's phone.

import { button } from "../../lib/controls.js";
import { browserPhone, setBrowserPhone } from "../../lib/own-phone.js";
import { useCall } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { useStore } from "../../lib/store.js";
import { t } from "../../texts.js";

/** @import { DeskChoices } from "../../../api" */

/** @param {DeskChoices | undefined} choices */
export const canBePhone = (choices) => !!choices?.has_lines && may("Lines.Watch") && "RTCPeerConnection" in globalThis;

/** @param {{ agent: string }} props */
export function PhoneOffer({ agent }) {
  const isOn = useStore(browserPhone)?.agent === agent;
  const choices = useCall("Desk.Choices", may("Desk.Choices") && !isOn ? { agent, tenant: tenant() } : null).data;
  return !isOn && canBePhone(choices) && button(t.phone.switchOn, () => setBrowserPhone(agent), "small");
}
