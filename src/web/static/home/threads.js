// Arranges a timeline so that the posts of a thread are together.

/**
 * @typedef {object} Item
 * @property {string} id
 * @property {string} [parent] The item that it replies to.
 * @property {boolean} [isQuiet] Whether its thread stays where the thread's other items put it.
 */

/**
 * Puts each thread where its newest item is, with every reply after its parent.
 * @param {Item[]} items Newest first.
 * @returns {{ id: string, isJoined: boolean }[]} `isJoined` means that the next row belongs to the same thread.
 */
export function groupThreads(items) {
  const byId = new Map(items.map((item) => [item.id, item]));
  /** @type {Map<string | undefined, string[]>} */
  const replies = new Map();
  for (const { id, parent } of items) if (parent) replies.set(parent, [id, ...(replies.get(parent) ?? [])]);
  /** @type {(item: Item) => string} */
  const rootOf = ({ id, parent = "" }) => {
    const above = byId.get(parent);
    return above ? rootOf(above) : id;
  };
  /** @type {(id: string) => string[]} */
  const threadOf = (id) => [id, ...(replies.get(id) ?? []).flatMap(threadOf)];
  const placed = new Set(items.filter((item) => !item.isQuiet).map(rootOf));
  const roots = new Set(items.filter((item) => !item.isQuiet || !placed.has(rootOf(item))).map(rootOf));
  return [...roots].map(threadOf).flatMap((ids) => ids.map((id, index) => ({ id, isJoined: index < ids.length - 1 })));
}
