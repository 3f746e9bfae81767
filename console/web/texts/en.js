// The English texts. The type checker refuses a translation that lacks one of them.

import * as administration from "./en/administration.js";
import * as campaigns from "./en/campaigns.js";
import * as center from "./en/center.js";
import * as forms from "./en/forms.js";
import * as operations from "./en/operations.js";
import * as phone from "./en/phone.js";
import * as planning from "./en/planning.js";
import * as quality from "./en/quality.js";
import * as setUp from "./en/set-up.js";
import * as shared from "./en/shared.js";
import * as teams from "./en/teams.js";
import * as words from "./en/words.js";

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

/** @typedef {typeof texts} Texts */
