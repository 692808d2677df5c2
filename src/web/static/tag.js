// What was written with a hashtag.

import { html, useEffect, useState } from "./vendor/preact-htm.js";
import { get } from "./api.js";
import { Menu } from "./dialog.js";
import { t } from "./lib/i18n.js";
import { Feed, useList } from "./lists.js";
import { LoginOffer } from "./login.js";
import { me } from "./me.js";
import { act } from "./outbox.js";
import { Post } from "./post.js";
import { Top } from "./top.js";

export function Tag({ name }) {
  const [tag, setTag] = useState(null);
  const address = `/api/v1/tags/${encodeURIComponent(name)}`;
  useEffect(() => void get(address).then(setTag, () => {}), [address]);
  const list = useList(`/api/v1/timelines/tag/${encodeURIComponent(name)}`, { stream: `hashtag:${name.toLowerCase()}` });
  const change = () => act(`${address}/${tag.following ? "unfollow" : "follow"}`).then((changed) => changed && setTag(changed));
  const feature = () => act(`${address}/${tag.featuring ? "unfeature" : "feature"}`).then((changed) => changed && setTag(changed));
  return html`
    <${Top} title=${`#${name}`} hasBack>
      ${
        me.value &&
        tag &&
        html`<button
          class=${tag.following ? "quiet-button" : "button"}
          data-action="follow"
          aria-pressed=${String(tag.following)}
          onClick=${change}
        >
          ${tag.following ? t("Following") : t("Follow")}
        </button>
        <${Menu} label=${t("Hashtag options")} items=${[["pin", tag.featuring ? t("Remove from profile") : t("Feature on profile"), feature]]} />`
      }
    <//>
    <${Feed}
      forVisitors=${html`<${LoginOffer} />`}
      list=${list}
      label=${`#${name}`}
      render=${(id) => html`<${Post} id=${id} />`}
      empty=${t("No posts with #{name} yet.", { name })}
    />
  `;
}
