// What lets one in: the password, and the browsers, apps and machines that have access.

import { html, useEffect, useState } from "./vendor/preact-htm.js";
import { get, getAll, remove } from "./api.js";
import { closeDialog, confirm, openDialog, useForm } from "./dialog.js";
import { icon } from "./icons.js";
import { isOn as hasSingleKeys } from "./keys.js";
import { federates } from "./lib/federation.js";
import { t } from "./lib/i18n.js";
import { onDemand } from "./lib/on-demand.js";
import { repeatWhileVisible } from "./lib/refresh.js";
import { logOut, me } from "./me.js";
import { relate, richNameOf } from "./people.js";
import { notice } from "./posts.js";
import { Appearance } from "./settings/appearance.js";
import { ReadingSettings } from "./settings/reading.js";
import { PrivacySettings } from "./settings/privacy.js";
import { ProfilePictures } from "./settings/profile-pictures.js";
import { Current, PasswordForm, Whose } from "./settings/password.js";
import { isMachine, leave, readAccess } from "./settings/session.js";
import { SingleKeys } from "./settings/shortcuts.js";
import { useSignal } from "./signal.js";
import { isAdmin, site } from "./site/site.js";
import { fullTime, shortTime } from "./time.js";
import { Top } from "./top.js";

const REREAD_EVERY = 15_000;

const NOT_EVERYWHERE =
  t("One of this server's hosts is unreachable, so access is not revoked there yet. If the device was stolen, wait until Cluster status shows all hosts online, then check this list again and change your password.");

const deviceName = (device) => device.name || t("Gaggle command-line client");

function Device({ device, onRevoke }) {
  const name = deviceName(device);
  const revoke = () => confirm(t("Revoke access for “{name}”?", { name }), t("Revoke"), () => onRevoke(device));
  return html`<li>
    <div>
      <b>${name}</b>
      <p class="acct">${device.this ? t("This browser") : t("Added {date}", { date: fullTime(device.added) }) + (isMachine(device) ? ` (${device.id.slice(0, 8)})` : "")}</p>
    </div>
    ${
      device.this
        ? html`<button class="quiet-button" data-action="leave" onClick=${() => leave()}>${t("Log out")}</button>`
        : html`<button class="quiet-button" data-action="revoke" aria-label=${t("Revoke {name}", { name })} onClick=${revoke}>${t("Revoke")}</button>`
    }
  </li>`;
}

/** This browser first, then the newest. */
const inOrder = (devices) => [...devices].reverse().sort((one, other) => other.this - one.this);

/** People of whom one wants to hear less, and the way back. */
function Silenced({ title, list, action, text, empty = null }) {
  const [accounts, setAccounts] = useState(null);
  useEffect(() => void getAll(`/api/v1/${list}`).then(setAccounts, () => {}), [list]);
  if (!accounts?.length) return accounts && empty;
  const end = async ({ id }) => {
    if (await relate({ id }, action)) setAccounts((known) => known.filter((one) => one.id !== id));
  };
  const row = (account) =>
    html`<li key=${account.id}>
      <div>
        <a href="/@${account.acct}"><b>${richNameOf(account)}</b></a>
        <p class="acct">@${account.acct}${account.mute_expires_at && ` · ${t("Until {date}", { date: shortTime(account.mute_expires_at) })}`}</p>
      </div>
      <button class="quiet-button" aria-label=${`${text} ${account.acct}`} onClick=${() => end(account)}>${text}</button>
    </li>`;
  return html`<section class="settings">
    ${title && html`<h2>${title}</h2>`}
    <ul class="devices">${accounts.map(row)}</ul>
  </section>`;
}

const SILENCED = {
  mutes: { title: t("Muted users"), list: "mutes", action: "unmute", text: t("Unmute") },
  blocks: { title: t("Blocked users"), list: "blocks", action: "unblock", text: t("Unblock") },
};

/** @param {{ list: keyof typeof SILENCED }} props */
export const SilencedPage = ({ list }) =>
  html`<${Top} title=${SILENCED[list].title} hasBack /><${Silenced} ...${SILENCED[list]} title="" empty=${html`<p class="empty">${t("No accounts match.")}</p>`} />`;

/** The hashtags that one follows. */
function Hashtags() {
  const [tags, setTags] = useState([]);
  useEffect(() => void getAll("/api/v1/followed_tags").then(setTags, () => {}), []);
  if (tags.length === 0) return null;
  return html`<section class="settings">
    <h2>${t("Followed hashtags")}</h2>
    <p class="chips">${tags.map(({ name }) => html`<a key=${name} href="/tags/${name}">#${name}</a>`)}</p>
  </section>`;
}

/** Whom to ask. */
function Contact() {
  const [contact, setContact] = useState("");
  useEffect(() => void get("/api/v2/instance").then((instance) => setContact(instance.contact.email), () => {}), []);
  if (!contact) return null;
  return html`<section class="settings" data-about="contact">
    <h2>${t("Help")}</h2>
    <p>${t("To report abuse or a compromised account, contact {contact}. Include links to any relevant posts.", { contact })}</p>
  </section>`;
}

/** Asks once more before the end of the account. */
function EndForm({ id, hasPassword }) {
  const { onSubmit, isBusy, error } = useForm(async (form, until) => {
    await remove("/api/gaggle/account", {}, Object.fromEntries(new FormData(form)), until);
    await logOut(id);
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    <${Whose} />
    <${Current} hasPassword=${hasPassword} autofocus />
    ${error && html`<p role="alert">${error}</p>`}
    ${isBusy && html`<p class="hint" role="status">${t("The server may already have received this request. If so, Cancel will not undo it.")}</p>`}
    <div class="choices">
      <button type="button" class="quiet-button" autofocus=${!hasPassword} onClick=${closeDialog}>${t("Cancel")}</button>
      <button class="button danger" data-action="confirm" disabled=${isBusy}>${t("Delete")}</button>
    </div>
  </form>`;
}

/** The end of the account. */
function End({ hasPassword }) {
  const { id, acct } = me.value;
  const ask = () =>
    openDialog(
      t("Delete @{name} and all its posts? This cannot be undone.", { name: acct }),
      () => html`<${EndForm} id=${id} hasPassword=${hasPassword} />`,
    );
  return html`<section class="settings">
    <h2>${t("Delete account")}</h2>
    <p>${t("Your profile and posts will be permanently removed, and your username cannot be reused. Backups may retain your data for a while.")}</p>
    <p class="choices">
      <button class="quiet-button" data-action="delete-account" onClick=${ask}>${t("Delete @{name}", { name: acct })}</button>
    </p>
  </section>`;
}

const bringIntoView = (element) => element?.scrollIntoView({ block: "center" });

const Archives = onDemand(() => import("./archives/view.js"));
const DomainBlocks = onDemand(() => import("./personal/domain-blocks.js"));
const AutoDelete = onDemand(() => import("./settings/auto-delete.js"));
const Migration = onDemand(() => import("./federation/migration.js"));
const Push = onDemand(() => import("./settings/push.js"));
const Security = onDemand(() => import("./settings/security.js"));
const SingleSignOn = onDemand(() => import("./sso/settings.js"));

/** The titles of the groups of settings, in their order. */
const GROUPS = { privacy: t("Privacy"), notifications: t("Notifications"), reading: t("Reading"), security: t("Security"), data: t("Import and export") };

const Group = ({ name, children }) => html`<div class="group" id="settings-${name}" role="group" aria-label=${GROUPS[name]} tabindex="-1">${children}</div>`;

function showGroup(name) {
  const group = document.getElementById(`settings-${name}`);
  group.scrollIntoView();
  group.focus({ preventScroll: true });
}

export function Settings() {
  const [access, setAccess] = useState(null);
  const [error, setError] = useState("");
  const [isPartly, setPartly] = useState(false);
  const canMove = useSignal(federates);
  const takesPassword = !useSignal(site).sso?.only || isAdmin() || me.value?.bot;
  const read = () => readAccess().then(setAccess, (refusal) => setError(refusal.message));
  useEffect(() => void read(), []);
  // A confirmation by single sign-on ends after a while.
  useEffect(() => (access?.sso?.confirmed ? repeatWhileVisible(REREAD_EVERY, read) : undefined), [access?.sso?.confirmed]);
  const onRevoke = async ({ id }) => {
    const answer = await remove(`/api/gaggle/access/${id}`).catch((refusal) => notice.set(refusal.message));
    if (answer?.is_everywhere === false) setPartly(true);
    if (answer?.wasUnknown) notice.set(t("This session was not found. If it reappears, revoke it again."));
    read();
  };
  const onPassword = () => {
    notice.set(access.password ? t("Password saved. Your other browsers are logged out, and apps keep their access.") : t("Password saved. The sessions and apps listed below stay logged in."));
    read();
  };
  const others = access?.devices.filter((device) => !device.this) ?? [];
  const endAll = () =>
    confirm(t("Revoke all other sessions and apps? They will have to log in again."), t("Revoke"), () => Promise.all(others.map(onRevoke)));
  return html`
    <${Top} title=${t("Settings")} hasBack />
    <nav class="sections" aria-label=${t("Settings")}>
      ${Object.entries(GROUPS).map(([name, title]) => html`<button onClick=${() => showGroup(name)}>${title}</button>`)}
    </nav>
    ${error && html`<p class="empty" role="alert">${error}</p>`}
    <section class="settings"><h2>${t("Theme and language")}</h2><${Appearance} /></section>
    <section class="settings"><h2>${t("Avatar and header")}</h2><${ProfilePictures} /></section>
    <${Group} name="privacy">
      <${PrivacySettings} />
      <${AutoDelete} />
      <${Silenced} ...${SILENCED.mutes} />
      <${Silenced} ...${SILENCED.blocks} />
      ${canMove && html`<${DomainBlocks} />`}
      <a class="view-link" href="/settings/severed">${icon("block")} ${t("Cut follows")}</a>
      <a class="view-link" href="/settings/standing">${icon("shield")} ${t("Moderation decisions")}</a>
    <//>
    <${Group} name="notifications">
      <${Push} />
      <a class="view-link" href="/notifications/requests">${icon("filter")} ${t("Choose who can notify you")}</a>
    <//>
    <${Group} name="reading">
      <${ReadingSettings} />
      <section class="settings">
        <h2>${t("Keyboard shortcuts")}</h2>
        <${SingleKeys} isOn=${hasSingleKeys} />
        <p>${t("Turn this off if you use speech input or trigger shortcuts by accident. This setting applies to this browser only.")}</p>
      </section>
      <${Hashtags} />
      <a class="view-link" href="/filters">${icon("filter")} ${t("Filter posts by words")}</a>
    <//>
    <${Group} name="security">
      ${access?.sso && html`<${SingleSignOn} access=${access} />`}
      ${
        access &&
        html`<section class="settings" hidden=${!takesPassword}>
            <h2>${t("Password")}</h2>
            <p>
              ${access.password ? t("Use your password to log in on the web and in apps.") : t("Set a password to log in on other devices and in apps.")}
            </p>
            <${PasswordForm} action=${access.password ? t("Change password") : t("Set password")} hasPassword=${access.password} onDone=${onPassword} />
          </section>
          <${Security} access=${access} onChange=${read} />
          <section class="settings">
            <h2>${t("Sessions and apps")}</h2>
            <p>${t("These browsers, apps and devices have access to your account.")}</p>
            ${isPartly && html`<p role="alert" ref=${bringIntoView}>${NOT_EVERYWHERE}</p>`}
            <ul class="devices">
              ${inOrder(access.devices).map((device) => html`<${Device} key=${device.id} device=${device} onRevoke=${onRevoke} />`)}
            </ul>
            ${
              others.length > 1 &&
              html`<button class="quiet-button" data-action="revoke-all" onClick=${endAll}>${t("Revoke all others")}</button>`
            }
          </section>`
      }
      <${Contact} />
    <//>
    <${Group} name="data"><${Archives} />${access && canMove && html`<${Migration} hasPassword=${access.password} />`}${access && html`<${End} hasPassword=${access.password} />`}<//>
  `;
}
