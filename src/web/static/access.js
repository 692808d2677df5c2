// What lets one in: the password, and the browsers, apps and machines that have access.

import { html, useEffect, useState } from "./vendor/preact-htm.js";
import { get, getAll, post, remove } from "./api.js";
import { closeDialog, confirm, openDialog, useForm } from "./dialog.js";
import { icon } from "./icons.js";
import { SingleKeys } from "./keys.js";
import { leaving, logOut, me, setLeaving } from "./me.js";
import { onDemand } from "./lib/on-demand.js";
import { TAKEN_OVER, deliver } from "./outbox.js";
import { nameOf, relate } from "./people.js";
import { notice } from "./posts.js";
import { PrivacySettings } from "./settings/privacy.js";
import { ProfilePictures } from "./settings/profile-pictures.js";
import { go } from "./router.js";
import { fullTime, shortTime } from "./time.js";
import { Top } from "./top.js";

const NOT_EVERYWHERE =
  "One of this server's hosts is unreachable, so access is not revoked there yet. If the device was stolen, wait until Cluster status shows " +
  "all hosts online, then check this list again and change your password.";

const PASSWORD_CHARS_MIN = 8;

/** A field for a password. One that is new can be looked at: a slip would shut its owner out. */
export function PasswordField({ label, isNew, ...rest }) {
  const [isShown, setShown] = useState(false);
  return html`<div class="password">
    <label>
      ${label}
      <input
        name="password"
        type=${isShown ? "text" : "password"}
        autocapitalize="none"
        autocorrect=${false}
        spellcheck=${false}
        minlength=${isNew ? PASSWORD_CHARS_MIN : undefined}
        autocomplete=${isNew ? "new-password" : "current-password"}
        ...${rest}
      />
    </label>
    ${
      isNew &&
      html`<button type="button" class="link" onClick=${() => setShown(!isShown)}>${isShown ? "Hide" : "Show"} password</button>`
    }
  </div>`;
}

const readAccess = () => get("/api/gaggle/access");

/** Asks for the password that one has, if there is one: else a stolen phone would be enough to keep the account. */
const Current = ({ hasPassword, ...rest }) =>
  hasPassword && html`<${PasswordField} label="Current password" name="current_password" required ...${rest} />`;

/** Tells password managers whose password a form is about. They leave out fields of the type "hidden". */
const Whose = () => html`<input type="text" name="username" autocomplete="username" value=${me.value?.acct} readonly hidden />`;

function PasswordForm({ action, onDone, hasPassword = false, isFocused = false }) {
  const { onSubmit, isBusy, error } = useForm(async (form, until) => {
    await post("/api/gaggle/password", Object.fromEntries(new FormData(form)), {}, until);
    form.reset();
    onDone();
  });
  return html`<form class="form" onSubmit=${onSubmit}>
    <${Whose} />
    <${Current} hasPassword=${hasPassword} />
    <${PasswordField} label="New password" isNew required autofocus=${isFocused} />
    ${error && html`<p role="alert">${error}</p>`}
    <div class="choices"><button class="button" data-action="set-password" disabled=${isBusy}>${action}</button></div>
  </form>`;
}

let isLeaving = false;

/** Logs out, and goes on to an address. Whoever has no password sets one first, or could not come back. */
export async function leave(next) {
  if (isLeaving) return;
  isLeaving = true;
  const { id } = me.value;
  setLeaving({ id });
  const access = await readAccess().catch(() => null);
  // What was written is posted first.
  await deliver();
  isLeaving = false;
  // Another tab has done it meanwhile.
  if (leaving.value?.id !== id) return;
  const out = () => logOut(id, next);
  if (!access || access.password) return out();
  setLeaving(null);
  const isOnMachine = access.devices.some(isMachine);
  openDialog(
    "Set a password first",
    () =>
      html`<p class="hint">
          Your account has no password yet. Set one so that you can log back in as <b>@${me.value.acct}</b>.
        </p>
        <${PasswordForm} action="Set password and log out" isFocused onDone=${out} />
        ${
          isOnMachine &&
          html`<p class="hint">
            Or <button class="link" data-action="log-out" onClick=${out}>log out without a password</button>. To log back in, run${" "}
            <code>gaggle device add</code> on your computer and enter the code it prints.
          </p>`
        }`,
  );
}

/** A link works once, and may have opened in the browser of a messenger. */
async function offerPassword() {
  const { password, devices } = await readAccess();
  if (password || devices.some(isMachine)) return;
  openDialog(
    "Set a password",
    () =>
      html`<p class="hint">Choose a password to log in as <b>@${me.value.acct}</b> on other devices and in apps.</p>
        <${PasswordForm} action="Set password" isFocused onDone=${closeDialog} />`,
  );
}

/** Goes on with logging out where another tab, or this one before it was loaded anew, has begun to. */
export function goOnLeaving() {
  const goOn = () => {
    const { id, isSure } = leaving.value ?? {};
    if (id && id === me.value?.id) isSure ? logOut(id) : leave();
  };
  // Whoever has come in by a link wants to stay.
  if (me.value && new URLSearchParams(location.search).has("entered")) {
    setLeaving(null);
    go("/", { replace: true });
    offerPassword().catch(() => {});
  }
  goOn();
  return leaving.watch(() => setTimeout(goOn, TAKEN_OVER));
}

/** Asks whoever opened the login link of somebody else whether to log in as that person here. */
export function askToSwitch() {
  const { search } = location;
  const query = new URLSearchParams(search);
  const name = query.get("username");
  if (!me.value || !name || !query.has("code")) return;
  go("/", { replace: true });
  confirm(`You are logged in as @${me.value.acct}. Switch to @${name.toLowerCase()}?`, "Switch account", () => leave(`/login${search}`));
}

/** The command `gaggle` calls itself so; older ones gave no name. */
const isMachine = ({ name }) => !name || name.startsWith("gaggle on ");
const deviceName = (device) => device.name || "Gaggle command-line client";

function Device({ device, onRevoke }) {
  const name = deviceName(device);
  const revoke = () => confirm(`Revoke access for “${name}”?`, "Revoke", () => onRevoke(device));
  return html`<li>
    <div>
      <b>${name}</b>
      <p class="acct">${device.this ? "This browser" : `Added ${fullTime(device.added)}${isMachine(device) ? ` (${device.id.slice(0, 8)})` : ""}`}</p>
    </div>
    ${
      device.this
        ? html`<button class="quiet-button" data-action="leave" onClick=${() => leave()}>Log out</button>`
        : html`<button class="quiet-button" data-action="revoke" aria-label=${`Revoke ${name}`} onClick=${revoke}>Revoke</button>`
    }
  </li>`;
}

/** This browser first, then the newest. */
const inOrder = (devices) => [...devices].reverse().sort((one, other) => other.this - one.this);

/** People of whom one wants to hear less, and the way back. */
function Silenced({ title, list, action, text }) {
  const [accounts, setAccounts] = useState([]);
  useEffect(() => void getAll(`/api/v1/${list}`).then(setAccounts, () => {}), [list]);
  if (accounts.length === 0) return null;
  const end = async ({ id }) => {
    if (await relate({ id }, action)) setAccounts((known) => known.filter((one) => one.id !== id));
  };
  const row = (account) =>
    html`<li key=${account.id}>
      <div>
        <a href="/@${account.acct}"><b>${nameOf(account)}</b></a>
        <p class="acct">@${account.acct}${account.mute_expires_at && ` · Until ${shortTime(account.mute_expires_at)}`}</p>
      </div>
      <button class="quiet-button" aria-label=${`${text} ${account.acct}`} onClick=${() => end(account)}>${text}</button>
    </li>`;
  return html`<section class="settings">
    <h2>${title}</h2>
    <ul class="devices">${accounts.map(row)}</ul>
  </section>`;
}

/** The hashtags that one follows. */
function Hashtags() {
  const [tags, setTags] = useState([]);
  useEffect(() => void getAll("/api/v1/followed_tags").then(setTags, () => {}), []);
  if (tags.length === 0) return null;
  return html`<section class="settings">
    <h2>Followed hashtags</h2>
    <p class="chips">${tags.map(({ name }) => html`<a key=${name} href="/tags/${name}">#${name}</a>`)}</p>
  </section>`;
}

/** Whom to ask. */
function Contact() {
  const [contact, setContact] = useState("");
  useEffect(() => void get("/api/v2/instance").then((instance) => setContact(instance.contact.email), () => {}), []);
  if (!contact) return null;
  return html`<section class="settings" data-about="contact">
    <h2>Help</h2>
    <p>To report abuse or a compromised account, contact ${contact}. Include links to any relevant posts.</p>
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
    ${isBusy && html`<p class="hint" role="status">The server may already have received this request. If so, Cancel will not undo it.</p>`}
    <div class="choices">
      <button type="button" class="quiet-button" autofocus=${!hasPassword} onClick=${closeDialog}>Cancel</button>
      <button class="button danger" data-action="confirm" disabled=${isBusy}>Delete</button>
    </div>
  </form>`;
}

/** The end of the account. */
function End({ hasPassword }) {
  const { id, acct } = me.value;
  const ask = () =>
    openDialog(
      `Delete @${acct} and all its posts? This cannot be undone.`,
      () => html`<${EndForm} id=${id} hasPassword=${hasPassword} />`,
    );
  return html`<section class="settings">
    <h2>Delete account</h2>
    <p>Your profile and posts will be permanently removed, and your username cannot be reused. Backups may retain your data for a while.</p>
    <p class="choices">
      <button class="quiet-button" data-action="delete-account" onClick=${ask}>Delete @${acct}</button>
    </p>
  </section>`;
}

const bringIntoView = (element) => element?.scrollIntoView({ block: "center" });

const Archives = onDemand(() => import("./archives/view.js"));
const Push = onDemand(() => import("./settings/push.js"));
const Security = onDemand(() => import("./settings/security.js"));

/** The titles of the groups of settings, in their order. */
const GROUPS = { privacy: "Privacy", notifications: "Notifications", reading: "Reading", security: "Security", data: "Import and export" };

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
  const read = () => readAccess().then(setAccess, (refusal) => setError(refusal.message));
  useEffect(() => void read(), []);
  const onRevoke = async ({ id }) => {
    const answer = await remove(`/api/gaggle/access/${id}`).catch((refusal) => notice.set(refusal.message));
    if (answer?.is_everywhere === false) setPartly(true);
    if (answer?.wasUnknown) notice.set("This session was not found. If it reappears, revoke it again.");
    read();
  };
  const onPassword = () => {
    notice.set("Password saved. The sessions and apps listed below stay logged in.");
    read();
  };
  const others = access?.devices.filter((device) => !device.this) ?? [];
  const endAll = () =>
    confirm("Revoke all other sessions and apps? They will have to log in again.", "Revoke", () => Promise.all(others.map(onRevoke)));
  return html`
    <${Top} title="Settings" hasBack />
    <nav class="sections" aria-label="Settings">
      ${Object.entries(GROUPS).map(([name, title]) => html`<button onClick=${() => showGroup(name)}>${title}</button>`)}
    </nav>
    ${error && html`<p class="empty" role="alert">${error}</p>`}
    <section class="settings"><h2>Avatar and header</h2><${ProfilePictures} /></section>
    <${Group} name="privacy">
      <${PrivacySettings} />
      <${Silenced} title="Muted users" list="mutes" action="unmute" text="Unmute" />
      <${Silenced} title="Blocked users" list="blocks" action="unblock" text="Unblock" />
    <//>
    <${Group} name="notifications">
      <${Push} />
      <a class="view-link" href="/notifications/requests">${icon("filter")} Choose who can notify you</a>
    <//>
    <${Group} name="reading">
      <section class="settings">
        <h2>Keyboard shortcuts</h2>
        <${SingleKeys} />
        <p>Turn this off if you use speech input or trigger shortcuts by accident. This setting applies to this browser only.</p>
      </section>
      <${Hashtags} />
      <a class="view-link" href="/filters">${icon("filter")} Filter posts by words</a>
    <//>
    <${Group} name="security">
      ${
        access &&
        html`<section class="settings">
            <h2>Password</h2>
            <p>
              ${access.password ? "Use your password to log in on the web and in apps." : "Set a password to log in on other devices and in apps."}
            </p>
            <${PasswordForm} action=${access.password ? "Change password" : "Set password"} hasPassword=${access.password} onDone=${onPassword} />
          </section>
          <${Security} access=${access} onChange=${read} />
          <section class="settings">
            <h2>Sessions and apps</h2>
            <p>These browsers, apps and devices have access to your account.</p>
            ${isPartly && html`<p role="alert" ref=${bringIntoView}>${NOT_EVERYWHERE}</p>`}
            <ul class="devices">
              ${inOrder(access.devices).map((device) => html`<${Device} key=${device.id} device=${device} onRevoke=${onRevoke} />`)}
            </ul>
            ${
              others.length > 1 &&
              html`<button class="quiet-button" data-action="revoke-all" onClick=${endAll}>Revoke all others</button>`
            }
          </section>`
      }
      <${Contact} />
    <//>
    <${Group} name="data"><${Archives} />${access && html`<${End} hasPassword=${access.password} />`}<//>
  `;
}
