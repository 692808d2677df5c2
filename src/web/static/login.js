// Logging in and registering.

import { html, useEffect, useState } from "./vendor/preact-htm.js";
import { get } from "./api.js";
import { PasswordField } from "./components/password.js";
import { openDialog } from "./dialog.js";
import { federates } from "./lib/federation.js";
import { rich, t } from "./lib/i18n.js";
import { onDemand } from "./lib/on-demand.js";
import { OTHERS, SIGN_UP_STATES, findMe, logIn, loggedOut, me, signUp } from "./me.js";
import { go, place } from "./router.js";
import { showAppearance } from "./settings/appearance.js";
import { Signal, useSignal } from "./signal.js";
import { SiteIcon, Tagline, site } from "./site/site.js";
import { Choice } from "./top.js";

/** Here a name is enough to register. */
const isOwnMachine = /^(localhost|127\..*|\[::1\])$/.test(location.hostname);

/** What the service says of itself; `null` if it does not tell, `undefined` while it is not known. */
export const service = new Signal(undefined);

export const findService = () => get("/api/v2/instance").then((found) => service.set(found), () => service.set(null));

/** Whether strangers may read here. */
export const isPublic = (instance) => instance?.configuration.timelines_access.live_feeds.local === "public";

const focus = (element) => element?.focus();

const SsoOffer = onDemand(() => import("./sso/offer.js"));
const StillLoggedIn = onDemand(() => import("./settings/accounts.js"), "StillLoggedIn");

/** What stands below is shown where strangers may read. */
export function Login({ children }) {
  const invite = place.value.query.get("invite") ?? undefined;
  const [chosen, setNew] = useState(invite || place.value.path === "/signup" ? true : null);
  const [isBusy, setBusy] = useState(false);
  const isOldLink = place.value.query.has("old-link");
  const [error, setError] = useState(isOldLink ? t("This login link has expired or was already used. Log in below, or request a new link.") : "");
  const [needsSecondFactor, setNeedsSecondFactor] = useState(false);
  const instance = useSignal(service);
  const reason = useSignal(loggedOut);
  const { sso } = useSignal(site);
  const [wantsPassword, setWantsPassword] = useState(isOldLink);
  const hidesForm = Boolean(sso?.only) && !wantsPassword;
  const isPending = reason === SIGN_UP_STATES.sign_up_pending;
  // An applicant's cookie becomes valid with the approval.
  useEffect(() => {
    const timer = isPending && setInterval(() => document.hidden || findMe(""), 10_000);
    return () => clearInterval(timer);
  }, [isPending]);
  const privacy = useSignal(federates)
    ? t("Log in to read here. Profiles and posts are also shared with other servers, unless a post is local-only.")
    : t("This site is private. Only its members can see posts and profiles.");
  const rules = instance?.registrations;
  const needsApproval = Boolean(rules?.approval_required) && !invite;
  const needsInvite = Boolean(rules?.invites_enabled) && !needsApproval;
  const isPasswordOptional = isOwnMachine && !invite && !needsInvite && !needsApproval;
  const isDeepLink = !["/", "/signup"].includes(place.value.path);
  const canRegister = invite || rules?.enabled || needsInvite;
  // The first person of a new service has nothing to log in with.
  const isNew = chosen ?? Boolean(canRegister && instance.usage.users.active_month === 0);

  const submit = async (event) => {
    event.preventDefault();
    const form = new FormData(event.target);
    const name = form.get("username").trim().replace(/^@/, "");
    setBusy(true);
    setError("");
    try {
      if (isNew) await signUp(name, form.get("password"), form.get("invite") || invite, { email: form.get("email"), reason: form.get("reason") });
      else await logIn(name, { password: form.get("password"), code: form.get("code") || undefined, otp_attempt: form.get("otp_attempt") });
      // A sign-up that awaits approval stays on this page.
      if (isNew) choose(false);
      setBusy(false);
      if (place.value.path === "/signup" || isOldLink) go("/", { replace: true });
    } catch (refusal) {
      setError(SIGN_UP_STATES[refusal.reason] ?? refusal.message);
      setBusy(false);
      if (refusal.code === "mfa_required") setNeedsSecondFactor(true);
      else event.target.elements[isNew ? "username" : "password"].focus();
    }
  };
  const choose = (isMine) => {
    setNew(isMine);
    setError("");
  };

  return html`<section class="login" aria-label=${t("Log in")}>
    <div class="welcome">
      <${SiteIcon} />
      <h1 tabindex="-1">${instance?.title ?? "Gaggle"}</h1>
      <${Tagline} />
      <button class="link" data-action="appearance" onClick=${showAppearance}>${t("Theme and language")}</button>
    </div>
    ${localStorage.getItem(OTHERS) && html`<${StillLoggedIn} />`}
    ${sso && html`<${SsoOffer} name=${sso.name} ...${hidesForm && { reason, onPassword: () => setWantsPassword(true) }} />`}
    <form class="form" hidden=${hidesForm} onSubmit=${submit}>
      ${
        instance &&
        !isNew &&
        (isDeepLink || !isPublic(instance)) &&
        html`<p data-about="why">${isPublic(instance) ? t("Log in to see this page.") : privacy}</p>`
      }
      ${canRegister && html`<${Choice} options=${{ [t("Log in")]: false, [t("Create account")]: true }} chosen=${isNew} onChoose=${choose} />`}
      ${isNew && !invite && rules && !rules.enabled && html`<p>${rules.message}</p>`}
      ${
        isNew &&
        needsInvite &&
        html`<label>${t("Invite code")} <input name="invite" required defaultValue=${invite} autocapitalize="none" spellcheck=${false} /></label>`
      }
      <label>
        ${isNew ? t("Username (no spaces or accents)") : rules?.email_enabled ? t("Username or e-mail address") : t("Username")}
        <input name="username" required autocomplete="username" autocapitalize="none" spellcheck=${false} />
      </label>
      <${PasswordField}
        label=${isNew && isPasswordOptional ? t("Password (optional; needed to log in on other devices)") : t("Password")}
        isNew=${isNew}
        required=${isNew && !isPasswordOptional}
      />
      ${
        isNew &&
        (rules?.email_enabled || needsApproval) &&
        html`<label>${rules.email_required ? t("E-mail address (not shown to other users)") : t("E-mail address (optional, not shown to other users)")} <input name="email" required=${rules.email_required} type="email" autocomplete="email" /></label>`
      }
      ${
        isNew &&
        needsApproval &&
        html`<label>${t("Why do you want to join? A moderator reviews each sign-up.")} <textarea name="reason" rows="3" maxlength="420"></textarea></label>`
      }
      ${isNew && instance?.rules.length > 0 && html`<p class="hint">${rich("By creating an account, you agree to the {link}.", { link: html`<a href="/about">${t("rules")}</a>` })}</p>`}
      ${
        !isNew &&
        needsSecondFactor &&
        html`<label>${t("Two-factor code")} <input name="otp_attempt" ref=${focus} required autocomplete="one-time-code" autocapitalize="none" spellcheck=${false} /></label>`
      }
      ${!isNew && html`<button type="button" class="link forgot" data-action="forgot" onClick=${() => location.assign("/forgot")}>${t("Forgot password?")}</button>`}
      ${
        !isNew &&
        html`<details>
          <summary>${t("Log in without a password")}</summary>
          <label>
            <span>${rich("Login code from {command}", { command: html`<code>gaggle device add</code>` })}</span>
            <input name="code" autocomplete="one-time-code" autocapitalize="none" spellcheck=${false} />
          </label>
          <p class="hint">
            ${t("You can also ask the server administrator for a login link.")} ${instance?.contact.email}
          </p>
        </details>`
      }
      ${(error || reason) && html`<p role="alert" class=${(error || reason) === SIGN_UP_STATES.sign_up_pending ? "hint" : undefined}>${error || reason}</p>`}
      <button class="button" data-action=${isNew ? "register" : "log-in"} disabled=${isBusy}>
        ${isNew ? t("Create account") : t("Log in")}
      </button>
    </form>
  </section>
    ${isPublic(instance) && children}`;
}

export const askToLogIn = () => openDialog(t("Log in"), () => html`<${Login} />`);

/** Offers a visitor a login, after which the same place is shown again. */
export const LoginOffer = () =>
  !useSignal(me) &&
  html`<p class="empty">${t("Members may see more here.")} <button class="quiet-button" data-action="offer-login" onClick=${askToLogIn}>${t("Log in")}</button></p>`;
