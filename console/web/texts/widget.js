// The texts of the widget, in all languages. It loads no others.

const en = {
  call: "Call us",
  invitation: "Talk to us from this browser. You need a microphone.",
  connecting: "Connecting …",
  connected: "Your call has reached us.",
  ended: "The call has ended.",
  failed: "The call did not come about. Please try again.",
  hangUp: "Hang up",
  mute: "Mute",
  unmute: "Unmute",
  refusals: /** @type {Record<string, string>} */ ({
    failed_precondition: "We take no calls at the moment.",
    resource_exhausted: "All our lines are busy. Please try again later.",
    not_found: "This number cannot be called from a browser.",
  }),
  problems: /** @type {Record<string, string>} */ ({
    micDenied:
      "The browser does not let this page use the microphone. Allow it by the symbol beside the page's address.",
    micMissing: "No microphone is plugged in.",
    micBusy: "The microphone does not open. Close the other program that uses it.",
    micMuted: "The microphone is muted at the headset or in the system, so nobody hears you.",
    noSound: "The browser plays no sound until you click on this page.",
    reconnecting: "No audio arrives. The phone is connecting again, and the call is kept meanwhile.",
    unreachable: "The call did not come about. Your network may block calls, or our lines are busy.",
  }),
};

/** @type {typeof en} */
const de = {
  call: "Rufen Sie uns an",
  invitation: "Sprechen Sie direkt im Browser mit uns. Sie brauchen ein Mikrofon.",
  connecting: "Verbindung wird aufgebaut …",
  connected: "Ihr Anruf hat uns erreicht.",
  ended: "Das Gespräch ist beendet.",
  failed: "Der Anruf kam nicht zustande. Bitte versuchen Sie es erneut.",
  hangUp: "Auflegen",
  mute: "Stummschalten",
  unmute: "Stummschaltung aufheben",
  refusals: /** @type {Record<string, string>} */ ({
    failed_precondition: "Wir nehmen zurzeit keine Anrufe an.",
    resource_exhausted: "Alle Leitungen sind belegt. Bitte versuchen Sie es später erneut.",
    not_found: "Diese Nummer kann nicht aus dem Browser angerufen werden.",
  }),
  problems: /** @type {Record<string, string>} */ ({
    micDenied:
      "Der Browser lässt diese Seite das Mikrofon nicht verwenden. Erlauben Sie es über das Symbol neben der Adresse.",
    micMissing: "Es ist kein Mikrofon angeschlossen.",
    micBusy: "Das Mikrofon lässt sich nicht öffnen. Schließen Sie das andere Programm, das es verwendet.",
    micMuted: "Das Mikrofon ist am Headset oder im System stummgeschaltet, daher hört Sie niemand.",
    noSound: "Der Browser spielt keinen Ton ab, bis Sie auf diese Seite klicken.",
    reconnecting: "Es kommt kein Ton an. Das Telefon verbindet sich neu, das Gespräch bleibt so lange bestehen.",
    unreachable:
      "Der Anruf kam nicht zustande. Ihr Netzwerk blockiert vielleicht Anrufe, oder unsere Leitungen sind belegt.",
  }),
};

/** @type {typeof en} */
const ru = {
  call: "Позвонить нам",
  invitation: "Поговорите с нами прямо из браузера. Понадобится микрофон.",
  connecting: "Соединяем …",
  connected: "Ваш звонок поступил к нам.",
  ended: "Разговор завершён.",
  failed: "Не удалось дозвониться. Попробуйте ещё раз.",
  hangUp: "Завершить",
  mute: "Выключить микрофон",
  unmute: "Включить микрофон",
  refusals: /** @type {Record<string, string>} */ ({
    failed_precondition: "Сейчас мы не принимаем звонки.",
    resource_exhausted: "Все линии заняты. Попробуйте позже.",
    not_found: "На этот номер нельзя позвонить из браузера.",
  }),
  problems: /** @type {Record<string, string>} */ ({
    micDenied: "Браузер не даёт этой странице доступ к микрофону. Разрешите его через значок рядом с адресом.",
    micMissing: "Микрофон не подключён.",
    micBusy: "Микрофон не открывается. Закройте другую программу, которая его использует.",
    micMuted: "Микрофон выключен на гарнитуре или в системе, поэтому вас не слышно.",
    noSound: "Браузер не воспроизводит звук, пока вы не нажмёте на эту страницу.",
    reconnecting: "Звук не поступает. Телефон подключается заново, вызов пока сохраняется.",
    unreachable: "Не удалось дозвониться. Возможно, ваша сеть блокирует звонки или наши линии заняты.",
  }),
};

export const TEXTS = { en, de, ru };
