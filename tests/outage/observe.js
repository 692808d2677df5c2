// Runs in the web UI before its own scripts. It fills in forms, and records when posts and stream events arrive.

(() => {
  /** @type {Map<string, {text: string, began: number, ended?: number, acknowledged?: boolean}>} */
  const attempts = new Map();
  /** @type {number[]} */
  const events = [];
  const now = () => Date.now() / 1_000;
  let timer = 0;

  const realFetch = window.fetch;
  window.fetch = async (path, options) => {
    const response = await realFetch(path, options);
    const attempt = path === "/api/v1/statuses" && response.ok && attempts.get(JSON.parse(options.body).status);
    if (attempt) Object.assign(attempt, { ended: now(), acknowledged: true });
    return response;
  };

  window.WebSocket = class extends WebSocket {
    /** @param {string} url */
    constructor(url) {
      super(url);
      this.addEventListener("message", ({ data }) => JSON.parse(data).event === "update" && events.push(now()));
    }
  };

  /**
   * Types into fields, and presses a button once the page has rendered the change.
   * @param {Record<string, string>} fields Texts by selector.
   * @param {string} button
   */
  function submit(fields, button) {
    for (const [selector, value] of Object.entries(fields)) {
      const field = document.querySelector(selector);
      if (!field) return false;
      field.value = value;
      field.dispatchEvent(new Event("input", { bubbles: true }));
    }
    setTimeout(() => document.querySelector(button).click());
    return true;
  }

  function post() {
    const text = `Chromium ${attempts.size}`;
    attempts.set(text, { text, began: now() });
    submit({ ".compose-here textarea": text }, "main [data-action=send]");
  }

  window.outage = {
    logIn: (name, password) => submit({ "[name=username]": name, "[name=password]": password }, "[data-action=log-in]"),
    canPost: () => document.querySelector(".compose-here textarea") !== null,
    start: () => void (timer = setInterval(post, 1_000)),
    stop: () => clearInterval(timer),
    attempts: () => [...attempts.values()],
    events: () => events,
  };
})();
