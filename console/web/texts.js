// All texts of the console. A translation replaces the folder `texts`. What a node says, such as a refusal, stays English.

import * as administration from "./texts/administration.js";
import * as center from "./texts/center.js";
import * as operations from "./texts/operations.js";
import * as shared from "./texts/shared.js";
import * as words from "./texts/words.js";

export const t = { ...administration, ...center, ...operations, ...shared, ...words };
