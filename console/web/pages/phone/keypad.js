// The phone's keys. In a call they go to the other end, and otherwise they make a number.

import { useState } from "preact/hooks";
import { button, closeDialog, dialogForm, field, input } from "../../lib/controls.js";
import { html } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { placeCall } from "../desk/calling.js";

/** @import { Whose } from "../../lib/own-phone.js" */
/** @import { Phone } from "../../phone/phone.js" */

const KEYS = [..."123456789*0#"];

/** @param {{ whose: Whose, phone?: Phone }} props The phone is given during a call. */
export function Keypad({ whose, phone }) {
  const [typed, setTyped] = useState("");
  const press = (/** @type {string} */ key) => {
    phone?.press(key);
    // What is pressed in a call may be a PIN.
    setTyped((before) => before + (phone ? "•" : key));
  };
  const keys = html`<div class="keypad">${KEYS.map((key) => button(key, () => press(key)))}</div>`;
  if (!phone) {
    const run = () => placeCall({ ...whose, number: typed.trim() });
    return dialogForm(
      { submit: t.calling.call, run },
      html`${field(t.calling.number, input(typed, setTyped, { type: "tel", required: true }))}${keys}`,
    );
  }
  const type = (/** @type {KeyboardEvent} */ event) => KEYS.includes(event.key) && !event.repeat && press(event.key);
  return html`
    <div class="stack" onKeyDown=${type}>
      <p class="hint">${typed || t.phone.keysHint}</p>${keys}<p>${button(t.common.close, closeDialog)}</p>
    </div>`;
}
