// Splits CSV files of domains. It imports nothing, so that a test can run it without a browser.

/** The most bytes of one request, with room for JSON's escapes. */
const PIECE_BYTES_MAX = 30_000;

/** @type {(text: string) => { header: string, rows: string[] }} A quoted field may span lines. */
function parse(text) {
  const rows = (text.match(/(?:"[^"]*"|[^\r\n])+/g) ?? []).filter((row) => row.trim());
  const at = rows.findIndex((row) => /(^|[,;\t|])\s*"?#?domain"?\s*([,;\t|]|$)/i.test(row) && !/\.|\b(suspend|silence|limit|noop)\b/i.test(row));
  // A title may precede the header.
  return { header: rows.slice(0, at + 1).join("\n"), rows: rows.slice(at + 1) };
}

/** @type {(text: string) => string[]} Files of whole rows that each fit a request and start with the header. */
export function pieces(text) {
  const isJson = /^\s*\[\s*[{"]/.test(text);
  const { header, rows } = isJson ? { header: "", rows: JSON.parse(text).map((/** @type {unknown} */ item) => JSON.stringify(item)) } : parse(text);
  /** @type {string[][]} */
  const all = [];
  let bytes = Infinity;
  for (const row of rows) {
    const size = new TextEncoder().encode(row).length + 1;
    if (bytes + size > PIECE_BYTES_MAX) {
      all.push(header ? [header] : []);
      bytes = 0;
    }
    all[all.length - 1].push(row);
    bytes += size;
  }
  return all.map((lines) => (isJson ? `[${lines}]` : `${lines.join("\n")}\n`));
}

/** @type {(text: string) => string[]} The distinct values of the first column. */
export const domainsIn = (text) => [...new Set(parse(text).rows.map((row) => row.split(/[,;\t|]/)[0].replaceAll('"', "").trim().toLowerCase()))];
