// What callers hear: prompts to play and to upload, and the announcement for everybody.

import { useEffect, useMemo, useState } from "preact/hooks";
import { call, change } from "../../lib/api.js";
import {
  action,
  button,
  checkbox,
  confirmed,
  dialogForm,
  field,
  fileInput,
  input,
  openDialog,
  player,
} from "../../lib/controls.js";
import { telephoneAudio } from "../../lib/files.js";
import { duration } from "../../lib/format.js";
import { nameFrom } from "../../lib/naming.js";
import { useCall } from "../../lib/reading.js";
import { ask, asked, tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { figure, table } from "../../lib/table.js";
import { card, empty, html, loaded, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { Prompt } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */

/** Ten minutes of uncompressed stereo fit. */
const FILE_BYTES_MAX = 128 * 1024 * 1024;

/** @param {{ recorded: (audio: Blob) => void }} props */
function Recorder({ recorded }) {
  const [recorder, setRecorder] = useState(/** @type {MediaRecorder | undefined} */ (undefined));
  // The microphone is let go also when the dialog closes in the middle.
  useEffect(() => () => void recorder?.stream.getTracks().map((track) => track.stop()), [recorder]);
  const start = async () => {
    const stream = await navigator.mediaDevices
      .getUserMedia({ audio: true })
      .catch(() => Promise.reject(new Error(t.configuration.noMicrophone)));
    const begun = new MediaRecorder(stream);
    begun.addEventListener("dataavailable", ({ data }) => recorded(data));
    begun.start();
    setRecorder(begun);
  };
  const stop = () => {
    recorder?.stop();
    setRecorder(undefined);
  };
  return recorder ? button(t.configuration.stopRecording, stop, "danger") : action(t.configuration.record, start);
}

/** @param {{ audio: Blob }} props */
function Preview({ audio }) {
  const url = useMemo(() => URL.createObjectURL(audio), [audio]);
  useEffect(() => () => URL.revokeObjectURL(url), [url]);
  return html`<audio controls src=${url} aria-label=${t.common.play} />`;
}

/** @param {{ uploaded?: (name: string) => void }} props */
export function Upload({ uploaded }) {
  const known = useCall("Prompts.List", { tenant: tenant() }).data?.prompts ?? [];
  const [file, setFile] = useState(/** @type {Blob | undefined} */ (undefined));
  const [name, setName] = useState("");
  const [language, setLanguage] = useState("");
  const choose = (/** @type {File | undefined} */ chosen) => {
    setFile(chosen);
    if (chosen && !name) setName(nameFrom(chosen.name.replace(/\.\w+$/, "")));
  };
  const run = async () => {
    if (!file) return;
    if (file.size > FILE_BYTES_MAX) throw new Error(t.configuration.tooLarge(FILE_BYTES_MAX / 1024 / 1024));
    const audio = await telephoneAudio(file).catch(() => Promise.reject(new Error(t.configuration.noAudio)));
    const stored = await change("Prompts.Put", {
      name: name.trim(),
      language: language.trim(),
      audio,
      polish: true,
      tenant: tenant(),
    });
    uploaded?.(stored.name);
    return t.configuration.uploaded(stored.name, duration(stored.length_ms));
  };
  const replaces = known.some(
    (prompt) => prompt.name === name.trim() && (prompt.first_set || prompt.language === language.trim()),
  );
  return dialogForm(
    { submit: t.configuration.uploadNow, run, isDisabled: !file },
    html`
    ${field(t.configuration.file, fileInput(choose, "audio/*"), t.configuration.audioHint)}
    <p class="row"><${Recorder} recorded=${setFile} />${file && html`<${Preview} audio=${file} />`}</p>
    ${field(t.common.name, input(name, setName, { required: true }))}
    ${field(t.configuration.language, input(language, setLanguage, { placeholder: t.configuration.anyLanguage }))}
    ${replaces && notice(t.configuration.replaces, "warn")}`,
  );
}

/** @param {Prompt} prompt */
function actions({ name, language, first_set, content_id }) {
  const removal = {
    title: t.common.removeThis(name),
    about: t.configuration.removeAbout,
    run: () => change("Prompts.Remove", { name, language, tenant: tenant() }),
  };
  const announcement = {
    title: t.configuration.announceTitle(name),
    about: t.configuration.announceAbout,
    run: () => change("Flows.Announce", { prompt: name, tenant: tenant() }),
  };
  return html`
    ${player(content_id, name, () => call("Prompts.Get", { name, language, tenant: tenant() }))}
    ${!first_set && may("Flows.Announce") && confirmed(t.configuration.announce, announcement, "small")}
    ${!first_set && may("Prompts.Remove") && confirmed(t.common.remove, removal, "small danger")}`;
}

/** @type {Column<Prompt>[]} */
const COLUMNS = [
  {
    title: t.common.name,
    cell: (prompt) => html`<span class="strong">${prompt.name}</span>`,
    sort: (prompt) => prompt.name,
  },
  { title: t.configuration.language, cell: (prompt) => prompt.language || t.configuration.anyLanguage },
  figure(t.configuration.length, (prompt) => prompt.length_ms, duration),
  { title: t.configuration.says, kind: "wide", cell: (prompt) => html`<span class="muted">${prompt.text}</span>` },
  { title: t.common.actions, kind: "actions", cell: actions },
];

export function Prompts() {
  const list = useCall("Prompts.List", { tenant: tenant() });
  const announced = useCall("Flows.ShowAnnouncement", { tenant: tenant() }).data?.prompt;
  const showsAll = asked("included") !== "";
  const head = html`
    ${checkbox(t.configuration.included, showsAll, (isOn) => ask({ included: isOn ? "yes" : "" }))}
    ${may("Prompts.Put") && button(t.configuration.upload, () => openDialog(t.configuration.upload, html`<${Upload} />`), "primary")}`;
  const stop =
    may("Flows.Announce") &&
    action(t.configuration.stopAnnouncing, () => change("Flows.Announce", { prompt: "", tenant: tenant() }), "small");
  return html`
    ${announced && notice(html`<div class="row"><span class="grow">${t.configuration.announced(announced)}</span>${stop}</div>`, "warn")}
    ${card(
      { title: t.configuration.prompts, actions: head, isFlush: true },
      loaded(list, ({ prompts }) =>
        table({
          label: t.configuration.prompts,
          columns: COLUMNS,
          rows: prompts
            .filter((prompt) => !prompt.first_set || (showsAll && !prompt.replaced))
            .sort((a, b) => Number(a.first_set) - Number(b.first_set)),
          id: (prompt) => `${prompt.name} ${prompt.language} ${prompt.first_set}`,
          none: empty(t.configuration.noPrompts, t.configuration.noPromptsAdvice),
        }),
      ),
    )}`;
}
