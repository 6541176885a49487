// Renders the widgets of a dashboard body. The server stores bodies verbatim, so every member can be missing.

import { parseArn } from "../../api/arn.js";
import { resourceHref } from "../../app/links.js";
import { link } from "../../ui/buttons.js";
import { barList, chart } from "../../ui/chart.js";
import { card, emptyState, figure, note, panel } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { duration, number } from "../../ui/format.js";
import { lazy, loaded } from "../../ui/loading.js";
import { markdown } from "../../ui/markdown.js";
import { alarmChart } from "./alarm.js";
import { freshBadge, loadAlarm } from "./alarms.js";
import { fetchSeries, latest, timeRange } from "./metrics.js";

/** @typedef {{ type?: string, x?: number, y?: number, width?: number, height?: number, properties?: Record<string, any> }} Widget */
/** @typedef {{ seconds: number, until?: number }} Interval */

export const GRID_COLUMNS = 24;
export const DEFAULT_SIZE = 6;
const DEFAULT_PERIOD_SECONDS = 300;
const POINTS_MAX = 400;
const DEFAULT_TITLES = new Map([
  ["text", "Text"],
  ["alarm", "Alarms"],
  ["metric", "Metrics"],
]);

/** @param {Widget} widget */
export function widgetTitle({ type, properties }) {
  return typeof properties?.title === "string" && properties.title
    ? properties.title
    : (DEFAULT_TITLES.get(String(type)) ?? "Widget");
}

/**
 * @param {Widget} widget
 * @param {Interval} interval
 * @param {HTMLElement} control
 */
export function renderWidget(widget, interval, control) {
  const content = loaded(async () => widgetContent(widget, interval));
  const element = widget.type === "text" ? card(content) : panel({ title: widgetTitle(widget) }, content);
  const { x, y, width = DEFAULT_SIZE, height = DEFAULT_SIZE } = widget;
  element.classList.add("widget");
  element.style.setProperty("--width", String(Math.min(width, GRID_COLUMNS - (x ?? 0))));
  element.style.setProperty("--height", String(height));
  // Rows follow from the order of the widgets, so that widgets never overlap.
  if (x !== undefined && y !== undefined) element.style.setProperty("--column", String(x + 1));
  element.append(control);
  return element;
}

/**
 * @param {Widget} widget
 * @param {Interval} interval
 */
async function widgetContent(widget, interval) {
  const { type, properties = {} } = widget;
  if (type === "text") return markdown(String(properties.markdown ?? ""));
  if (type === "alarm") return h("ul", { class: "alarm-list" }, (properties.alarms ?? []).map(alarmItem));
  if (type !== "metric") return emptyState("Unsupported widget", `The console does not show widgets of type ${type}.`);
  const [alarm] = properties.annotations?.alarms ?? [];
  if (alarm) return alarmChart(await alarmByArn(alarm), interval.seconds, parseArn(alarm)?.region);
  return metricContent(widgetTitle(widget), properties, interval);
}

/** @param {string} arn */
const alarmName = (arn) => parseArn(arn)?.resource.replace(/^alarm:/, "") ?? arn;

/** @param {string} arn */
const alarmByArn = (arn) => loadAlarm(alarmName(arn), parseArn(arn)?.region);

/** @param {string} arn */
function alarmItem(arn) {
  const address = resourceHref(arn);
  return h("li", {}, address ? link(alarmName(arn), address) : arn, lazy(alarmByArn(arn).then(freshBadge)));
}

/**
 * @param {string} title
 * @param {Record<string, any>} properties
 * @param {Interval} interval
 */
async function metricContent(title, properties, { seconds, until }) {
  /** Long ranges use longer periods than the widget names. @param {number} period */
  const fit = (period) => (seconds / period > POINTS_MAX ? Math.max(period, timeRange(seconds).period) : period);
  const queries = widgetQueries(properties, fit);
  const periods = queries.flatMap((query) => query.MetricStat?.Period ?? []);
  const range = timeRange(seconds, periods.length > 0 ? Math.min(...periods) : undefined, until);
  const series = await fetchSeries(queries, range, properties.region);
  switch (properties.view) {
    case "singleValue":
    case "gauge":
      return h(
        "div",
        { class: "figures" },
        series.map((each) => figure(each.label, each.points.size > 0 ? number(latest(each) ?? 0) : "–")),
      );
    case "bar":
    case "pie":
    case "table":
      return [
        barList(series.map((each) => [each.label, latest(each)])),
        note(`Latest value of each series, over ${duration(range.period)}.`),
      ];
    default:
      return chart({
        title,
        series,
        range,
        style: properties.stacked ? "bars" : "lines",
        threshold: properties.annotations?.horizontal?.[0]?.value,
      });
  }
}

/**
 * @param {Record<string, any>} properties
 * @param {(period: number) => number} fit
 * @returns {import("./metrics.js").Query[]}
 */
function widgetQueries({ metrics = [], stat = "Average", period = DEFAULT_PERIOD_SECONDS }, fit) {
  /** @type {string[]} */
  let previous = [];
  return metrics.map((/** @type {any[]} */ row) => {
    const options = row.find((item) => typeof item === "object") ?? {};
    const shared = { Id: options.id, ReturnData: options.visible !== false };
    if (options.expression) return { ...shared, Expression: options.expression, Label: options.label };
    previous = expandRow(
      row.filter((item) => typeof item === "string"),
      previous,
    );
    const [Namespace, MetricName, ...rest] = previous;
    const Dimensions = rest.flatMap((Name, index) => (index % 2 === 0 ? [{ Name, Value: rest[index + 1] }] : []));
    const Label = options.label || [MetricName, ...Dimensions.map(({ Value }) => Value)].join(" ");
    return {
      ...shared,
      Label,
      MetricStat: {
        Metric: { Namespace, MetricName, Dimensions },
        Stat: options.stat ?? stat,
        Period: fit(options.period ?? period),
      },
    };
  });
}

/**
 * Expands the shorthands of a metrics row: "." repeats one item of the previous row, and "..." as many as are missing.
 * @param {string[]} row
 * @param {string[]} previous
 */
function expandRow(row, previous) {
  const filled = row.flatMap((item) =>
    item === "..." ? Array(Math.max(0, previous.length - row.length + 1)).fill(".") : [item],
  );
  return filled.map((item, index) => (item === "." ? previous[index] : item));
}
