// What single sign-on knows of the logged-in account.

import { Signal } from "../signal.js";

/** Whether the account is `linked`, and this session `confirmed`, as last read. */
export const identity = new Signal(undefined);
