// Decorative line icons on a 24-pixel grid.

import { svg } from "./dom.js";

const RING = "M3 12a9 9 0 1 0 18 0a9 9 0 1 0-18 0";
const PATHS = {
  alarm: "M6 16v-5a6 6 0 0 1 12 0v5l2 2H4zM10 21h4",
  audit: "M6 3h9l4 4v14H6zM14 3v5h5M9.5 13h6M9.5 17h6",
  bucket: "M4 6.5c0-3.3 16-3.3 16 0s-16 3.3-16 0l2 12.5c.4 2.6 11.6 2.6 12 0l2-12.5",
  certificate: "M7 9a5 5 0 1 0 10 0a5 5 0 1 0-10 0M9 13.5L8 21l4-2 4 2-1-7.5",
  chart: "M4 4v16h16M8 15l4-5 3 3 5-6",
  check: "M5 12.5l4.5 4.5L19 7.5",
  chip: "M6 6h12v12H6zM10 10h4v4h-4zM9 3v3M15 3v3M9 18v3M15 18v3M3 9h3M3 15h3M18 9h3M18 15h3",
  close: "M6 6l12 12M18 6L6 18",
  copy: "M9 9h11v11H9zM5 15H4V4h11v1",
  danger: `${RING}M9 9l6 6M15 9l-6 6`,
  dashboard: "M4 4h7v9H4zM15 4h5v5h-5zM15 13h5v7h-5zM4 17h7v3H4z",
  down: "M7 10l5 5 5-5",
  empty: "M3 13l3-8h12l3 8v6H3zM3 13h5l1.5 2.5h5L16 13h5",
  folder: "M3 5h6l2 3h10v11H3z",
  globe: `${RING}M3 12h18M12 3c-5 5-5 13 0 18c5-5 5-13 0-18`,
  group:
    "M5.5 9a3.5 3.5 0 1 0 7 0a3.5 3.5 0 1 0-7 0M2.5 20c.5-6.5 12.5-6.5 13 0M16 5.7a3.5 3.5 0 0 1 0 6.6M18 15.5c2 .7 3.3 2.2 3.5 4.5",
  home: "M3 11.5L12 4l9 7.5M5.5 9.5V20h13V9.5M10 20v-6h4v6",
  info: `${RING}M12 11v5M12 8v.01`,
  key: "M3 15.5a4.5 4.5 0 1 0 9 0a4.5 4.5 0 1 0-9 0M11 12l9-9M17 6l3 3M14 9l2 2",
  layers: "M12 3l9 5-9 5-9-5zM3 12.5l9 5 9-5M3 16.5l9 5 9-5",
  lock: "M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4M12 15v2",
  menu: "M4 6h16M4 12h16M4 18h16",
  more: "M12 5.5v.5M12 11.7v.5M12 18v.5",
  neutral: `${RING}M8 12h8`,
  next: "M10 7l5 5-5 5",
  policy: "M5 3h14v18H5zM9 8h6M9 14.5l2 2 4-4",
  previous: "M14 7l-5 5 5 5",
  refresh: "M20 12a8 8 0 1 1-2.5-5.8L20 8.5M20 4v4.5h-4.5",
  role: "M4 6h16v14H4zM9 3v5M15 3v5M10 13a2 2 0 1 0 4 0a2 2 0 1 0-4 0M8 20c0-3.5 8-3.5 8 0",
  search: "M4 10.5a6.5 6.5 0 1 0 13 0a6.5 6.5 0 1 0-13 0M15.5 15.5L20 20",
  server: "M4 4h16v7H4zM4 13h16v7H4zM8 7.5v.01M8 16.5v.01",
  shield: "M12 3l8 3v6c0 4.5-3.5 7.5-8 9c-4.5-1.5-8-4.5-8-9V6zM9 12l2 2 4-4",
  success: `${RING}M8 12.5l2.7 2.7L16 9.5`,
  user: "M8 8a4 4 0 1 0 8 0a4 4 0 1 0-8 0M4.5 20c.5-7 14.5-7 15 0",
  warning: "M12 4l9.5 16h-19zM12 10v4M12 17v.01",
};

/** @typedef {keyof typeof PATHS} IconName */

/** @param {IconName} name */
export function icon(name) {
  return svg("svg", { class: "icon", viewBox: "0 0 24 24", "aria-hidden": "true" }, svg("path", { d: PATHS[name] }));
}
