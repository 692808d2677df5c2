// Types of the Mastodon API entities, limited to the fields that the typed modules use.

/** @typedef {"public" | "unlisted" | "private" | "direct"} Visibility */

/**
 * @typedef {object} Account
 * @property {string} id
 * @property {string} acct The name, followed by `@domain` if the account is remote.
 * @property {Emoji[]} emojis
 * @property {boolean} [noindex] Whether search engines must keep out.
 * @property {boolean} indexable Whether searches find its public posts.
 * @property {boolean} hide_collections Whether its follows and followers are hidden.
 * @property {boolean} locked Whether new followers need approval.
 * @property {{ id: string, name: string }} [role] Present only for the logged-in account.
 * @property {boolean} [admin_offer] Whether the logged-in account may make itself the admin of a new site.
 * @property {{ privacy: Visibility, follow_requests_count?: number }} [source] Present only for the logged-in account.
 */

/**
 * @typedef {object} Status
 * @property {string} id
 * @property {string} created_at
 * @property {Account} account
 * @property {string} content HTML.
 * @property {string} spoiler_text The content warning, or an empty string.
 * @property {Visibility} visibility
 * @property {string | null} [language]
 * @property {string | null} [edited_at]
 * @property {{ id: string, acct: string }[]} mentions
 * @property {Emoji[]} emojis
 * @property {boolean} sensitive
 * @property {Attachment[]} media_attachments
 * @property {{ state: string } | null} [quote]
 * @property {boolean} [local_only] True if the post is for members or stays on a site that federates, and false if other servers may know it.
 * @property {true} [members_only] Present if only the accounts of this site may read it.
 */

/**
 * @typedef {object} Attachment
 * @property {string} id
 * @property {"image" | "video" | "gifv" | "audio" | "unknown"} type
 * @property {string | null} url Null while the file is being processed.
 * @property {string | null} preview_url
 * @property {string | null} description The alt text.
 * @property {string | null} blurhash
 * @property {{ original: { aspect?: number }, small?: object, focus?: { x: number, y: number } }} meta
 */

/**
 * @typedef {object} Emoji
 * @property {string} shortcode The name, without its colons.
 * @property {string} url
 * @property {string} static_url The first frame, if it is animated.
 * @property {string} [category]
 */

/**
 * @typedef {object} Conversation
 * @property {string} id
 * @property {Account[]} accounts The other participants.
 * @property {number} [missing_accounts] The further participants, whose accounts are deleted or suspended.
 * @property {boolean} unread
 * @property {Status} last_status
 */

export {};
