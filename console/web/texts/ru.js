// The Russian texts. A model has translated them from the English ones.

import * as administration from "./ru/administration.js";
import * as campaigns from "./ru/campaigns.js";
import * as center from "./ru/center.js";
import * as forms from "./ru/forms.js";
import * as operations from "./ru/operations.js";
import * as phone from "./ru/phone.js";
import * as planning from "./ru/planning.js";
import * as quality from "./ru/quality.js";
import * as setUp from "./ru/set-up.js";
import * as shared from "./ru/shared.js";
import * as teams from "./ru/teams.js";
import * as words from "./ru/words.js";

/** @type {import("./en.js").Texts} */
export const texts = {
  ...administration,
  ...campaigns,
  ...center,
  ...forms,
  ...operations,
  ...phone,
  ...planning,
  ...quality,
  ...setUp,
  ...shared,
  ...teams,
  ...words,
};
