// The German texts. A model has translated them from the English ones.

import * as administration from "./de/administration.js";
import * as campaigns from "./de/campaigns.js";
import * as center from "./de/center.js";
import * as forms from "./de/forms.js";
import * as operations from "./de/operations.js";
import * as phone from "./de/phone.js";
import * as planning from "./de/planning.js";
import * as quality from "./de/quality.js";
import * as setUp from "./de/set-up.js";
import * as shared from "./de/shared.js";
import * as teams from "./de/teams.js";
import * as words from "./de/words.js";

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
