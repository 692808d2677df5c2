// The one list of local and remote accounts, and its filters.

import { html, useEffect, useState } from "../vendor/preact-htm.js";
import { query } from "../api.js";
import { t } from "../lib/i18n.js";
import { go, place } from "../router.js";
import { Choice } from "../top.js";
import { Selectable } from "./bulk.js";
import { Server } from "./server.js";

/** How long typing must pause before the list is read again. */
const TYPING_PAUSE = 250;
const DAY = "86400";

const STATES = { [t("All")]: "", [t("Awaiting approval")]: "pending", [t("Staff")]: "staff", [t("Login disabled")]: "disabled", [t("Silenced")]: "silenced", [t("Suspended")]: "suspended" };
const ORIGINS = [["", t("All")], ["local", t("This site")], ["remote", t("Other servers")]];
const AGES = [["", t("All")], ["3600", t("Last hour")], [DAY, t("Last 24 hours")], ["604800", t("Last 7 days")]];
/** The filters under "More filters", by their names in the API and in the page's URL. */
const FURTHER = ["origin", "max_age", "by_domain", "email", "ip", "invite_id"];

/** @typedef {Record<string, string>} Filter */

/** @type {(filter: Filter) => string} The parameters of the API. */
const parametersOf = ({ account, status, ...further }) => query({ ...further, username: account.trim(), [status === "staff" ? "permissions" : "status"]: status });

/** @param {{ filter: Filter, change: (changes: Filter) => void }} props */
function Filters({ filter, change }) {
  const [isOpen] = useState(FURTHER.some((name) => filter[name]));
  const isNew = filter.origin === "local" && filter.max_age === DAY;
  /** @param {{ target: HTMLInputElement }} event */
  const onInput = ({ target }) => change({ [target.name]: target.value });
  /** @type {(name: string, label: string, example?: string) => unknown} */
  const field = (name, label, example) => html`<label>${label} <input type="search" name=${name} value=${filter[name]} placeholder=${example} dir="ltr" autocapitalize="none" onInput=${onInput} /></label>`;
  /** @type {(name: string, label: string, options: string[][]) => unknown} */
  const select = (name, label, options) =>
    html`<label>${label} <select name=${name} value=${filter[name]} onChange=${onInput}>${options.map(([value, text]) => html`<option value=${value}>${text}</option>`)}</select></label>`;
  return html`<div class="form admin-search">
      ${field("account", t("Find by username"))}
      <label class="check">
        <input type="checkbox" data-action="new-accounts" checked=${isNew} onChange=${() => change({ origin: isNew ? "" : "local", max_age: isNew ? "" : DAY })} />
        ${t("Only sign-ups of the last 24 hours")}
      </label>
      <details open=${isOpen}>
        <summary>${t("More filters")}</summary>
        <div class="admin-filters">
          ${select("origin", t("Location"), ORIGINS)} ${select("max_age", t("First seen"), AGES)} ${field("by_domain", t("Domain"), "example.org")}
          ${field("email", t("E-mail address"), "@example.org")} ${field("ip", t("IP address or range"), "192.0.2.0/24")} ${filter.invite_id && field("invite_id", t("Same invite"))}
        </div>
      </details>
    </div>
    <div class="admin-states"><${Choice} options=${STATES} chosen=${filter.status} onChoose=${(/** @type {string} */ status) => change({ status })} /></div>`;
}

/** @param {{ initial: URLSearchParams }} props */
function AccountList({ initial }) {
  const [filter, setFilter] = useState({ account: initial.get("q") ?? "", ...Object.fromEntries(["status", ...FURTHER].map((name) => [name, initial.get(name) ?? ""])) });
  const wanted = parametersOf(filter);
  const [shown, setShown] = useState(wanted);
  useEffect(() => {
    const show = () => {
      const { account: q, ...others } = filter;
      setShown(wanted);
      // A reload starts from the address.
      if (shown !== wanted) go(`/admin/accounts?${query({ q, ...others })}`, { replace: true });
    };
    const timer = setTimeout(show, TYPING_PAUSE);
    return () => clearTimeout(timer);
  }, [wanted]);
  // A selection belongs to one filter, so it goes as soon as that changes.
  return html`<${Filters} filter=${filter} change=${(/** @type {Filter} */ changes) => setFilter({ ...filter, ...changes })} />
    ${shown === wanted && html`<${Selectable} key=${shown} parameters=${shown} />`}`;
}

export default function Accounts() {
  const domain = place.value.query.get("server");
  return domain ? html`<${Server} domain=${domain} />` : html`<${AccountList} initial=${place.value.query} />`;
}
