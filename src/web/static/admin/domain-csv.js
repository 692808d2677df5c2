// Splits CSV files of domains. It imports nothing, so that a test can run it without a browser.

/** The most bytes of one request, with room for JSON's escapes. */
const PIECE_BYTES_MAX = 30_000;

/** @type {(text: string) => { header: string, rows: string[] }} A quoted field may span lines. A plain list of domains gets a header. */
function parse(text) {
  const rows = (text.match(/(?:"[^"]*"|[^\r\n])+/g) ?? []).filter((row) => row.trim());
  const hasHeader = /(^|,)"?#?domain"?(,|$)/.test(rows[0]?.trim() ?? "");
  return hasHeader ? { header: rows[0], rows: rows.slice(1) } : { header: "#domain", rows };
}

/** @type {(text: string) => string[]} Files of whole rows that each fit a request and start with the header. */
export function pieces(text) {
  const { header, rows } = parse(text);
  /** @type {string[][]} */
  const all = [];
  let bytes = Infinity;
  for (const row of rows) {
    const size = new TextEncoder().encode(row).length + 1;
    if (bytes + size > PIECE_BYTES_MAX) {
      all.push([header]);
      bytes = 0;
    }
    all[all.length - 1].push(row);
    bytes += size;
  }
  return all.map((lines) => `${lines.join("\n")}\n`);
}

/** @type {(text: string) => string[]} The distinct values of the first column. */
export const domainsIn = (text) => [...new Set(parse(text).rows.map((row) => row.split(",")[0].replaceAll('"', "").trim().toLowerCase()))];
