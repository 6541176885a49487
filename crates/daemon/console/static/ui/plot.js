// Draws the axes, lines and bars of a chart as SVG.

import { svg } from "./dom.js";
import { DAY_SECONDS } from "./format.js";

/** @typedef {import("./chart.js").Chart} Chart */
/** @typedef {{ x: (time: number) => number, y: (value: number) => number }} Scales */

const MARGIN = { top: 10, right: 8, bottom: 24, left: 44 };
const COLORS = 8;
const TICK_SECONDS = [5, 10, 15, 30, 60, 120, 180, 360, 720]
  .map((minutes) => minutes * 60)
  .concat([1, 2, 7, 14, 30, 90].map((days) => days * DAY_SECONDS));
const TICK_PIXELS_MIN = 72;
const valueFormat = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });
const hourFormat = new Intl.DateTimeFormat("en-US", { hour: "2-digit", minute: "2-digit", hourCycle: "h23" });
const dayFormat = new Intl.DateTimeFormat("en-US", { month: "short", day: "numeric" });

/** These operations have the same color in every chart. */
const FIXED_COLORS = ["Encrypt", "Decrypt", "GenerateDataKey", "Sign", "Verify"];

/**
 * @param {import("./chart.js").Series[]} series
 * @param {number} index
 */
export function seriesClass(series, index) {
  const labels = series.map(({ label }) => label);
  const reserved = labels.some((label) => FIXED_COLORS.includes(label)) ? FIXED_COLORS : [];
  return `series-${[...new Set([...reserved, ...labels])].indexOf(labels[index]) % COLORS}`;
}

/**
 * @param {Chart} chart
 * @param {number} width
 * @param {number} height
 */
export function plot(chart, width, height) {
  const { range, threshold } = chart;
  const ticks = valueTicks(chart);
  const [low, high] = [ticks[0], ticks[ticks.length - 1]];
  const right = width - MARGIN.right;
  /** @type {Scales} */
  const { x, y } = {
    x: (time) => MARGIN.left + ((time - range.start) / (range.end - range.start)) * (right - MARGIN.left),
    y: (value) => MARGIN.top + ((high - value) / (high - low)) * (height - MARGIN.top - MARGIN.bottom),
  };
  /** @type {(value: number, className: string) => SVGElement} */
  const rule = (value, className) =>
    svg("line", { class: className, x1: MARGIN.left, x2: right, y1: y(value), y2: y(value) });
  const element = svg(
    "svg",
    { width, height },
    ticks.map((tick) => [
      rule(tick, "grid"),
      svg("text", { class: "y", x: MARGIN.left - 8, y: y(tick) + 4 }, valueFormat.format(tick)),
    ]),
    timeTicks(range, right - MARGIN.left).map(
      ([time, label]) => x(time) < right - 16 && svg("text", { x: x(time), y: height - 6 }, label),
    ),
    chart.style === "bars" ? bars(chart, { x, y }) : lines(chart, { x, y }),
    threshold !== undefined && [
      rule(threshold, "threshold"),
      svg(
        "text",
        { class: "threshold", x: MARGIN.left + 4, y: y(threshold) + 14 },
        `Threshold: ${valueFormat.format(threshold)}`,
      ),
    ],
  );
  return { element, x: (/** @type {number} */ time) => x(time + range.period / 2) };
}

/**
 * @param {Chart} chart
 * @param {Scales} scales
 */
function bars({ series, range }, { x, y }) {
  const slot = x(range.period) - x(0);
  const gap = Math.min(slot / 4, 4);
  /** @type {Map<number, number>} */
  const totals = new Map();
  return series.map(({ points }, index) => {
    const rectangles = [...points].map(([time, value]) => {
      const base = totals.get(time) ?? 0;
      totals.set(time, base + value);
      return `M${x(time) + gap / 2} ${y(base)}V${y(base + value)}h${Math.max(slot - gap, 1)}V${y(base)}z`;
    });
    return svg("path", { class: `bars ${seriesClass(series, index)}`, d: rectangles.join("") });
  });
}

/**
 * A missing period interrupts the line, and an isolated point becomes a dot.
 * @param {Chart} chart
 * @param {Scales} scales
 */
function lines({ series, range }, { x, y }) {
  return series.map(({ points }, index) => {
    const times = [...points.keys()].sort((a, b) => a - b);
    const step = times.reduce((least, time, i) => (i > 0 ? Math.min(least, time - times[i - 1]) : least), Infinity);
    /** @param {number} time */
    const position = (time) => `${x(time + range.period / 2)} ${y(points.get(time) ?? 0)}`;
    const path = times.map((time) => `${points.has(time - step) ? "L" : "M"}${position(time)}`);
    const dots = times
      .filter((time) => !points.has(time - step) && !points.has(time + step))
      .map((time) => `M${position(time)}h0`);
    return svg(
      "g",
      { class: seriesClass(series, index) },
      svg("path", { class: "line", d: path.join("") }),
      svg("path", { class: "line dots", d: dots.join("") }),
    );
  });
}

/**
 * Returns round values that span zero, the data and the threshold.
 * @param {Chart} chart
 */
function valueTicks({ series, style, threshold = 0 }) {
  /** @type {Map<number, number>} */
  const totals = new Map();
  let [low, high, isWhole] = [Math.min(0, threshold), Math.max(0, threshold), Number.isInteger(threshold)];
  for (const [time, value] of series.flatMap(({ points }) => [...points])) {
    const top = style === "bars" ? (totals.get(time) ?? 0) + value : value;
    totals.set(time, top);
    [low, high, isWhole] = [Math.min(low, top), Math.max(high, top), isWhole && Number.isInteger(value)];
  }
  const rough = Math.max(high / 4 - low / 4, isWhole ? 1 : 1e-9);
  const magnitude = 10 ** Math.floor(Math.log10(rough));
  const step = magnitude * ([1, 2, 5].find((factor) => factor * magnitude >= rough) ?? 10);
  const first = Math.floor(low / step);
  return Array.from({ length: Math.max(Math.ceil(high / step) - first, 1) + 1 }, (_, index) => (first + index) * step);
}

/**
 * Returns round local times and their labels.
 * @param {import("./chart.js").TimeRange} range
 * @param {number} width
 * @returns {[number, string][]}
 */
function timeTicks({ start, end }, width) {
  const step = TICK_SECONDS.find((seconds) => (seconds / (end - start)) * width >= TICK_PIXELS_MIN);
  if (!step) return [];
  const offset = new Date(end * 1000).getTimezoneOffset() * 60;
  const first = Math.ceil((start - offset) / step) * step + offset;
  return Array.from({ length: Math.ceil((end - first) / step) }, (_, index) => {
    const time = first + index * step;
    return [time, ((time - offset) % DAY_SECONDS === 0 ? dayFormat : hourFormat).format(time * 1000)];
  });
}
