// Time series charts with a legend, a tooltip and a table of their data.

import { disclosure, emptyState } from "./content.js";
import { fill, h } from "./dom.js";
import { dateTime, number } from "./format.js";
import { plot, seriesClass } from "./plot.js";
import { table } from "./table.js";

/** @typedef {{ label: string, points: Map<number, number> }} Series Values by the start of their period. */
/** @typedef {{ start: number, end: number, period: number }} TimeRange In seconds. */

/**
 * @typedef {object} Chart
 * @property {string} title
 * @property {Series[]} series
 * @property {TimeRange} range
 * @property {"lines" | "bars"} style Bars are stacked.
 * @property {number} [threshold]
 */

/** @param {Chart} options */
export function chart(options) {
  const series = options.series.filter(({ points }) => points.size > 0);
  if (series.length === 0) {
    return h("div", { class: "chart" }, emptyState("No data", "There are no data points in this time range."));
  }
  const times = [...new Set(series.flatMap(({ points }) => [...points.keys()]))].sort((a, b) => b - a);
  const canvas = h("div", { class: "canvas", role: "img", "aria-label": `Chart: ${options.title}` });
  const tooltip = h("div", { class: "tooltip", hidden: true });
  /** @type {ReturnType<typeof plot> | undefined} */
  let drawn;
  new ResizeObserver(([{ contentRect }]) => {
    drawn = plot({ ...options, series }, contentRect.width, contentRect.height);
    fill(canvas, drawn.element, tooltip);
  }).observe(canvas);
  canvas.addEventListener("pointerleave", () => (tooltip.hidden = true));
  canvas.addEventListener("pointermove", ({ clientX }) => {
    const { left, width } = canvas.getBoundingClientRect();
    /** @param {number} time */
    const distance = (time) => Math.abs((drawn?.x(time) ?? 0) - (clientX - left));
    const time = times.reduce((nearest, other) => (distance(other) < distance(nearest) ? other : nearest));
    fill(tooltip, h("div", {}, h("strong", {}, dateTime(time)), legend(series, time)));
    tooltip.hidden = false;
    tooltip.style.left = `${drawn?.x(time)}px`;
    tooltip.classList.toggle("flipped", (drawn?.x(time) ?? 0) > width / 2);
  });
  return h("div", { class: "chart" }, canvas, legend(series), dataTable(options.title, series, times));
}

/**
 * Horizontal bars that compare a few totals.
 * @param {[label: Child, value: number | undefined][]} rows A row without a value shows a dash.
 */
export function barList(rows) {
  const largest = Math.max(...rows.map(([, value = 0]) => value));
  return h(
    "ul",
    { class: "bar-list" },
    rows.map(([label, value]) => {
      const bar = h("i");
      bar.style.width = `${largest > 0 ? (100 * Math.max(0, value ?? 0)) / largest : 0}%`;
      return h("li", {}, h("span", {}, label), h("strong", {}, value === undefined ? "–" : number(value)), bar);
    }),
  );
}

/**
 * @param {Series[]} series
 * @param {number} [time] Adds each series' value at this time.
 */
function legend(series, time) {
  return h(
    "ul",
    { class: "legend" },
    series.map(({ label, points }, index) => {
      const value = time === undefined ? undefined : points.get(time);
      return h(
        "li",
        {},
        h("i", { class: seriesClass(series, index) }),
        h("span", {}, label),
        value !== undefined && h("b", {}, number(value)),
      );
    }),
  );
}

/**
 * @param {string} title
 * @param {Series[]} series
 * @param {number[]} times
 */
function dataTable(title, series, times) {
  /** @type {import("./table.js").Column<number>[]} */
  const values = series.map(({ label, points }) => [
    label,
    (time) => points.has(time) && number(points.get(time) ?? 0),
    "numeric",
  ]);
  const target = h("div", { class: "chart-data" });
  const element = disclosure("Data table", target);
  element.addEventListener(
    "toggle",
    () => fill(target, table(`Data: ${title}`, [["Time", dateTime], ...values], times)),
    { once: true },
  );
  return element;
}
