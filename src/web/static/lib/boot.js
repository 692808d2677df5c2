// Reloads a page whose code or styles fail to load, at another gateway if its own is gone. The server inlines this script into the page.
//
// Some browsers remember that a module has failed until the page reloads, so importing it again would not help.

{
  const KEPT = "failed loads";
  const PAUSE_MAX = 30_000;
  /** How long the first load may go without receiving a file. It doubles with each reload, for slow networks. */
  const STALL = 10_000;
  const failures = Number(history.state?.[KEPT] ?? 0);
  let [hasFailed, isLoaded, received] = [false, false, -1];

  /** @type {(origin: string) => Promise<string>} */
  const check = async (origin) => {
    const response = await fetch(`${origin}/api/v1/streaming/health`, { cache: "no-store", signal: AbortSignal.timeout(STALL) });
    return (await response.text()) === "OK" ? origin : Promise.reject(new Error("not a gateway"));
  };
  /** @returns {Promise<string>} */
  const findOther = async () => Promise.any(JSON.parse(localStorage.getItem("gateways") ?? "[]").map(check));

  const recover = async () => {
    hasFailed = true;
    for (let count = failures; ; count++) {
      await new Promise((done) => setTimeout(done, Math.min(PAUSE_MAX, 250 * 2 ** count)));
      const origin = await check(location.origin).catch(findOther).catch(() => "");
      if (!hasFailed) return;
      if (!origin) continue;
      history.replaceState({ ...history.state, [KEPT]: failures + 1 }, "");
      return origin === location.origin ? location.reload() : location.replace(origin + location.href.slice(location.origin.length));
    }
  };

  const timer = setInterval(() => {
    const { length } = performance.getEntriesByType("resource");
    if (length === received && !hasFailed) recover();
    received = length;
  }, STALL * 2 ** Math.min(failures, 4));

  /** @param {Event} event */
  const onError = ({ target }) => {
    if (!(target instanceof Element) || !target.matches("script, [rel=stylesheet]") || isLoaded) return;
    clearInterval(timer);
    removeEventListener("DOMContentLoaded", onLoaded);
    if (!hasFailed) recover();
  };
  const onLoaded = () => {
    clearInterval(timer);
    [hasFailed, isLoaded] = [false, true];
    if (failures > 0) history.replaceState({ ...history.state, [KEPT]: 0 }, "");
  };
  addEventListener("error", onError, true);
  addEventListener("DOMContentLoaded", onLoaded);
}
