// Reads CloudWatch metrics as series for charts.

import { collect, pages } from "../../api/pages.js";
import { chart } from "../../ui/chart.js";
import { selectFilter } from "../../ui/filters.js";
import { DAY_SECONDS, duration, nowSeconds } from "../../ui/format.js";

/** @typedef {import("../../ui/chart.js").Series} Series */
/** @typedef {import("../../ui/chart.js").TimeRange} TimeRange */
/** @typedef {Omit<MetricQuery, "Id"> & { Id?: string }} Query */

const RANGE_SECONDS = [3600, 3 * 3600, 12 * 3600, DAY_SECONDS, 7 * DAY_SECONDS, 30 * DAY_SECONDS];
const PERIOD_SECONDS = [60, 300, 900, 1800, 3600, 3 * 3600, 12 * 3600, DAY_SECONDS];
const POINTS_MAX = 60;
/** GetMetricData's limit. */
const QUERIES_PER_REQUEST = 500;

/**
 * Returns the last `seconds` in whole periods, including the current one.
 * @param {number} seconds
 * @returns {TimeRange}
 */
export function timeRange(
  seconds,
  period = PERIOD_SECONDS.find((candidate) => seconds / candidate <= POINTS_MAX) ?? DAY_SECONDS,
  until = nowSeconds(),
) {
  const end = (Math.floor(until / period) + 1) * period;
  return { start: end - Math.ceil(seconds / period) * period, end, period };
}

/**
 * A selector for the parameter `range`.
 * @param {() => void} onChange
 */
export function rangeFilter(onChange, fallback = 3 * 3600) {
  const choices = [...new Set([...RANGE_SECONDS, fallback])].sort((a, b) => a - b);
  const element = selectFilter(
    "Time range",
    "range",
    choices.map((seconds) => [String(seconds), `Last ${duration(seconds).replace(/^1 /, "")}`]),
    onChange,
    String(fallback),
  );
  return { element, seconds: () => Number(element.value), value: () => timeRange(Number(element.value)) };
}

/**
 * @param {string} Namespace
 * @param {string} MetricName
 * @param {Record<string, string>} [dimensions]
 * @returns {Metric}
 */
export function metric(Namespace, MetricName, dimensions = {}) {
  const Dimensions = Object.entries(dimensions).map(([Name, Value]) => ({ Name, Value }));
  return { Namespace, MetricName, Dimensions: Dimensions.length > 0 ? Dimensions : undefined };
}

/**
 * @param {Metric} found
 * @param {string} name
 */
export const dimension = (found, name) => found.Dimensions?.find(({ Name }) => Name === name)?.Value ?? "";

/**
 * @param {Partial<Metric>} filter
 * @param {number} [countMax]
 */
export function listMetrics(filter, countMax) {
  return collect(
    pages("cloudwatch:ListMetrics", filter, (page) => page.Metrics),
    countMax,
  );
}

/**
 * @param {string} Label
 * @param {Metric} Metric
 * @param {string} Stat
 * @param {TimeRange} range
 * @returns {Query}
 */
export function metricQuery(Label, Metric, Stat, range) {
  return { Label, MetricStat: { Metric, Stat, Period: range.period } };
}

/**
 * Returns a series for each query that returns data, in the order of the queries.
 * @param {Query[]} queries
 * @param {TimeRange} range
 * @param {string} [region]
 * @returns {Promise<Series[]>}
 */
export async function fetchSeries(queries, { start, end }, region) {
  const named = queries.map((query, index) => ({ ...query, Id: query.Id ?? `console_${index}` }));
  /** @type {Map<string, Series>} */
  const series = new Map();
  for (let first = 0; first < named.length; first += QUERIES_PER_REQUEST) {
    const MetricDataQueries = named.slice(first, first + QUERIES_PER_REQUEST);
    const results = await collect(
      pages(
        "cloudwatch:GetMetricData",
        { MetricDataQueries, StartTime: start, EndTime: end },
        (page) => page.MetricDataResults,
        region,
      ),
    );
    for (const { Id, Label = Id, Timestamps, Values } of results) {
      // An expression can return several series under one ID, and a series can continue on the next page.
      const { points } = series.get(`${Id} ${Label}`) ?? { points: new Map() };
      series.set(`${Id} ${Label}`, { label: Label, points });
      Timestamps.forEach((time, index) => points.set(time, Values[index]));
    }
  }
  return [...series.values()];
}

/**
 * @param {string} title
 * @param {Query[]} queries
 * @param {TimeRange} range
 * @param {"lines" | "bars"} style
 */
export async function metricChart(title, queries, range, style) {
  return chart({ title, series: await fetchSeries(queries, range), range, style });
}

/** Adds up the series that have the same label. @param {Series[]} series */
export function sumByLabel(series) {
  return [...Map.groupBy(series, ({ label }) => label)].map(([label, group]) => {
    /** @type {Series["points"]} */
    const points = new Map();
    for (const [time, value] of group.flatMap((each) => [...each.points])) {
      points.set(time, (points.get(time) ?? 0) + value);
    }
    return { label, points };
  });
}

/** @param {Series} series */
export const total = ({ points }) => [...points.values()].reduce((sum, value) => sum + value, 0);

/** @param {Series} series */
export const latest = ({ points }) => points.get([...points.keys()].reduce((a, b) => Math.max(a, b), 0));

/** @param {Series[]} series */
export const grandTotal = (series) => series.reduce((sum, each) => sum + total(each), 0);
