// Translates the server's alarms and events, which arrive as English text: phrases that are joined by a colon.

import { t } from "../lib/i18n.js";

/** @type {(message: string) => (text: string) => string | undefined} Translates a text if it is this message, with any values. */
const phrase = (message) => {
  const pattern = new RegExp(`^${message.replace(/[.()]/g, "\\$&").replace(/\{(\w+)\}/g, (_, name) => `(?<${name}>${VALUES[name] ?? "\\S+"})`)}$`);
  return (text) => {
    const match = pattern.exec(text);
    return match ? t(message, match.groups) : undefined;
  };
};

/** @type {Record<string, string>} The patterns of the values that may have spaces. */
const VALUES = { time: ".+", keys: "[\\w.]+(?:, [\\w.]+)*" };

/** The server's own wording. `.ci/lint` checks that its source still has each. */
const PHRASES = [
  phrase("a primary was needed"),
  phrase("a relay was needed"),
  phrase("a director was needed"),
  phrase("{name} was elected"),
  phrase("{name} is down or unreachable"),
  phrase("{name} is reachable again"),
  phrase("{name} died"),
  phrase("continued without it"),
  phrase("resumed replication"),
  phrase("the disk did not respond"),
  phrase("sent clients to other hosts"),
  phrase("{keys} changed"),
  phrase("saved the change"),
  phrase("raised an alarm"),
  phrase("raised an alarm, and will retry"),
  phrase("the backup on {name} failed"),
  phrase("{one} and {other} cannot reach each other"),
  phrase("{name} has no primary, so it serves no clients"),
  phrase("{name} has no relay, so its writes do not reach other hosts"),
  phrase("{id} of {name} is dead"),
  phrase("{id} of {name} is stopped"),
  phrase("{id} of {name} was shut down"),
  phrase("{name} is catching up"),
  phrase("{name} is missing {number} of the entries that other hosts have"),
  phrase("the disk of {name} is full or damaged, so the host rejects writes"),
  phrase("the disk of {name} has only {number} MiB left"),
  phrase("the disk of {name} is slow ({number} ms per write)"),
  phrase("the data of {name} is damaged"),
  phrase("the clock of {name} is {time} ahead"),
  phrase("the clock of {name} is {time} behind"),
  phrase("the clocks of {one} and {other} differ by {time}"),
  phrase("no master is running, so other processes route clients"),
  phrase("start the masters with `gaggle up`"),
  phrase("run `gaggle doctor` on its machine"),
  phrase("run `gaggle doctor` on both machines"),
  phrase("if this lasts more than a few seconds, run `gaggle doctor` on its machine"),
  phrase("resume it with `kill -CONT PID` on its machine"),
  phrase("start it with `systemctl start gaggle.target` or `gaggle up` on its machine"),
  phrase("`gaggle status --watch` shows its progress"),
  phrase("check `df -h`, and free some space"),
  phrase("free some space (see `df -h`)"),
  phrase("check time synchronization with `timedatectl`"),
  phrase("election"),
  phrase("outage"),
  phrase("repair"),
  phrase("damage"),
  phrase("clock"),
  phrase("backup"),
  phrase("storage"),
  phrase("settings"),
];

/** @type {(text: string) => string | undefined} Undefined for a phrase that is not known here. */
export const translate = (text) => PHRASES.map((one) => one(text)).find(Boolean);
