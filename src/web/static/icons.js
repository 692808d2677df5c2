// Small drawings, 24 by 24, in the colour of the text around them.

import { h } from "./vendor/preact-htm.js";

const PATHS = {
  back: "M19 12H5m6-7-7 7 7 7",
  bell: "M6 9a6 6 0 0 1 12 0c0 6 2.5 7.5 2.5 7.5h-17S6 15 6 9m4 11a2.2 2.2 0 0 0 4 0",
  block: "M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18M5.6 5.6l12.8 12.8",
  bookmark: "M6 4.5A1.5 1.5 0 0 1 7.5 3h9A1.5 1.5 0 0 1 18 4.5V21l-6-4.5L6 21z",
  boost: "m16.5 3.5 3.5 3.5-3.5 3.5M20 7H8a4 4 0 0 0-4 4v1m3.5 8.5L4 17l3.5-3.5M4 17h12a4 4 0 0 0 4-4v-1",
  check: "m5 12.5 4.5 4.5L19 7.5",
  clock: "M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18m0 4.5V12l3 2",
  close: "m6 6 12 12M18 6 6 18",
  edit: "M4 20h4L19.5 8.5a2.1 2.1 0 0 0-4-4L4 16zM14 6l4 4",
  flag: "M5 21V4h13l-2.5 4.5L18 13H5",
  globe: "M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18M3 12h18M12 3c5 5 5 13 0 18M12 3c-5 5-5 13 0 18",
  home: "m3.5 11 8.5-7.5 8.5 7.5M6 9v11h4.5v-6h3v6H18V9",
  like: "M12 20.5S3.5 15.5 3.5 9.3A4.6 4.6 0 0 1 12 6.8a4.6 4.6 0 0 1 8.5 2.5c0 6.2-8.5 11.2-8.5 11.2",
  info: "M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18M12 11v5.5M12 7.5v.5",
  link: "M10 14a4 4 0 0 0 6 .4l3-3a4.2 4.2 0 0 0-6-6l-1.5 1.5M14 10a4 4 0 0 0-6-.4l-3 3a4.2 4.2 0 0 0 6 6l1.5-1.5",
  list: "M9 6h11M9 12h11M9 18h11M4 6h1M4 12h1M4 18h1",
  lock: "M5.5 10.5h13v10h-13zM8.5 10.5v-3a3.5 3.5 0 0 1 7 0v3",
  logout: "M10 4H5v16h5m5-4 4-4-4-4m4 4H9.5",
  mail: "M3.5 5.5h17v13h-17zM4 6.5l8 6.5 8-6.5",
  mesh: "M12 7.5a2.5 2.5 0 1 0 0-5 2.5 2.5 0 0 0 0 5M5 21a2.5 2.5 0 1 0 0-5 2.5 2.5 0 0 0 0 5m14 0a2.5 2.5 0 1 0 0-5 2.5 2.5 0 0 0 0 5M10.8 7.3 6.2 16.2m7-8.9 4.6 8.9M7.5 18.5h9",
  moon: "M20 14.5A8.5 8.5 0 1 1 9.5 4 7 7 0 0 0 20 14.5",
  more: "M5 12h.01M12 12h.01M19 12h.01",
  mute: "M4 9.5v5h3.5L12 18.5v-13L7.5 9.5zM16 9.5l5 5m0-5-5 5",
  picture: "M3.5 4.5h17v15h-17zM3.5 16l5-5 4.5 4.5 2.5-2.5 5 5M15.5 8.5h.01",
  play: "M8 5v14l11-7z",
  pin: "M12 15v6M8 3.5h8l-1 6.5 3 3v2H6v-2l3-3z",
  poll: "M5 20v-8m7 8V4m7 16V9",
  quote: "M10 12.5H4.5v-6H10v6c0 3-1.5 4.5-4 5.5m13.5-5.5H14v-6h5.5v6c0 3-1.5 4.5-4 5.5",
  trend: "m3.5 17 6-6 4 4 7-7.5M15 7.5h5.5V13",
  reply: "M9.5 6 4 11.5 9.5 17M4 11.5h9.5A6.5 6.5 0 0 1 20 18v1",
  search: "M10.5 17a6.5 6.5 0 1 0 0-13 6.5 6.5 0 0 0 0 13m5-1.5 5 5",
  settings: "M4 7h8m6 0h2M4 17h2m6 0h8M15 4.5v5M9 14.5v5",
  shield: "M12 3 4.5 6v5.5c0 4.5 3 8 7.5 9.5 4.5-1.5 7.5-5 7.5-9.5V6z",
  trash: "M4 6.5h16M9 6V3.5h6V6M6 6.5l1 14h10l1-14M10 10.5v6m4-6v6",
  user: "M12 12a4.2 4.2 0 1 0 0-8.4 4.2 4.2 0 0 0 0 8.4M4 20.5c0-4 3.5-6 8-6s8 2 8 6",
};

export const icon = (name) =>
  h("svg", { class: `icon icon-${name}`, viewBox: "0 0 24 24", "aria-hidden": "true" }, h("path", { d: PATHS[name] }));

/** The mark of the service: birds that fly in a wedge. */
export const mark = () => h("img", { class: "mark", src: "/icon.svg", alt: "", width: 32, height: 32 });
