// Opens the page while no door answers, so that it can say that it reconnects where the browser would show an error.
//
// The page is asked for each time, and kept as it was last answered, with all files that it names. Their addresses change with them, so
// those of two versions are never mixed.

/** A machine that is gone does not refuse; it is silent. */
const SILENCE_MAX = 4_000;

// The first visit has not passed through here.
addEventListener("install", (event) => event.waitUntil(fetch("/").then(keep).catch(() => {}).then(() => skipWaiting())));
addEventListener("activate", (event) => event.waitUntil(registration.navigationPreload?.enable()));

/**
 * Keeps the page, which has the same text at all its places, and forgets the version before. Somebody else may be logged in when it is
 * opened.
 */
async function keep(answer) {
  const text = (await answer.text()).replace(/data-session="\w*"/, 'data-session=""');
  const files = text.match(/\/static\/[^"]+/g) ?? [];
  // A form shows what its link says, and may name files so.
  if (files.length === 0 || !text.includes('data-session=""')) return;
  const version = files[0].split("/")[2];
  const cache = await caches.open(version);
  if (!(await cache.match("/"))) await cache.addAll(files);
  await cache.put("/", new Response(text, { headers: answer.headers }));
  await cache.add(GATEWAYS).catch(() => {});
  const others = (await caches.keys()).filter((name) => name !== version);
  await Promise.all(others.map((name) => caches.delete(name)));
}

/** The browser has begun to ask already, while this was started. */
const ask = async (event) => (await event.preloadResponse) ?? fetch(event.request);

async function open(event) {
  const asked = ask(event).then((answer) => {
    const isPage = answer.headers.get("Content-Type")?.startsWith("text/html");
    if (answer.ok && isPage) event.waitUntil(keep(answer.clone()));
    return answer;
  });
  const silence = new Promise((done) => setTimeout(done, SILENCE_MAX));
  const answer = await Promise.race([asked, silence]).catch(() => null);
  if (answer && answer.status < 500) return answer;
  // A late answer is better than none.
  return (await caches.match("/")) ?? asked;
}

const GATEWAYS = "/api/gaggle/gateways";
/** After this time, a file is also requested from the other gateways on this machine. */
const FILE_WAIT = 500;

const localGateways = async () => (await caches.match(GATEWAYS))?.json() ?? [];

// A page that has moved to another gateway still loads its modules from the first one's origin, even on its first visit.
addEventListener("activate", (event) => event.waitUntil(localGateways().then((all) => all.length > 0 && clients.claim())));

async function fetchFile(request) {
  const own = fetch(request);
  const quick = await Promise.race([own.catch(() => null), new Promise((done) => setTimeout(done, FILE_WAIT))]);
  if (quick) return quick;
  const from = async (origin) => {
    const response = await fetch(origin + new URL(request.url).pathname);
    // Without its URL, a module's imports resolve against the page's origin.
    return new Response(response.body, response);
  };
  return Promise.any([own, ...(await localGateways()).map(from)]);
}

/** A cache that cannot be read counts as empty. */
async function findFile(request) {
  const kept = await caches.match(request).catch(() => undefined);
  return kept ?? fetchFile(request);
}

addEventListener("fetch", (event) => {
  const { request } = event;
  // Some browsers say of whatever is sent from here that it comes from our page, also if it is the form of another.
  if (request.method !== "GET") return;
  const { pathname } = new URL(request.url);
  if (pathname.startsWith("/static/")) event.respondWith(findFile(request));
  // A link that lets somebody in works once.
  else if (request.mode === "navigate") event.respondWith(/^\/(login|auth|oauth|api)\b/.test(pathname) ? ask(event) : open(event));
});

addEventListener("push", (event) => {
  const { title, body, icon, path, notification_id: id } = event.data.json();
  // A message may arrive twice, and then replaces itself.
  event.waitUntil(registration.showNotification(title, { body, icon, data: path, tag: String(id) }));
});

/** Gives the site the browser's new subscription, with the same choices. If this fails, the next start of the page does it. */
async function renewPush({ oldSubscription, newSubscription }) {
  const path = "/api/v1/push/subscription";
  const response = await fetch(path);
  if (!response.ok) return;
  const { alerts, policy, server_key: key } = await response.json();
  const options = oldSubscription?.options ?? { userVisibleOnly: true, applicationServerKey: key.replaceAll("=", "") };
  const renewed = newSubscription ?? (await registration.pushManager.subscribe(options));
  const body = JSON.stringify({ subscription: { ...renewed.toJSON(), standard: true }, data: { alerts, policy } });
  await fetch(path, { method: "POST", headers: { "Content-Type": "application/json" }, body });
}

addEventListener("pushsubscriptionchange", (event) => event.waitUntil(renewPush(event)));

async function openPlace(path) {
  const open = (await clients.matchAll({ type: "window" })).at(0);
  await (open ? (await open.focus()).navigate(path) : clients.openWindow(path));
}

addEventListener("notificationclick", (event) => {
  event.notification.close();
  event.waitUntil(openPlace(event.notification.data ?? "/notifications"));
});
