// Posts each line of standard input with Node's fetch, and prints whether it was acknowledged.

import process from "node:process";
import { createInterface } from "node:readline";

const [url, token, connection] = process.argv.slice(2);

/** @param {string} status */
async function post(status) {
  const headers = { Authorization: `Bearer ${token}`, Connection: connection };
  const response = await fetch(`${url}/api/v1/statuses`, { method: "POST", headers, body: new URLSearchParams({ status }) });
  await response.json();
  return response.ok;
}

createInterface(process.stdin).on("line", async (text) => {
  console.log(JSON.stringify({ [text]: await post(text).catch(() => false) }));
});
