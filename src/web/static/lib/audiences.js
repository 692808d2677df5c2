// Whether every gateway of the site knows posts for members only, and those that are hidden from visitors.

import { Signal } from "../signal.js";

/** The gateway of an earlier release would ignore them, and publish the post. */
export const hasNarrowAudiences = new Signal(false);
