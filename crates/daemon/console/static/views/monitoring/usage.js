// Usage of this account and Region: calls, denials, latency and the busiest keys.

import { collect } from "../../api/pages.js";
import { keyLink, resourceHref } from "../../app/links.js";
import { href } from "../../app/router.js";
import { link, linkButton } from "../../ui/buttons.js";
import { barList, chart } from "../../ui/chart.js";
import { card, columns, emptyState, figure, note, page, panel } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { refreshButton } from "../../ui/filters.js";
import { number } from "../../ui/format.js";
import { lazy, loaded, shared } from "../../ui/loading.js";
import { listAliases, shortAlias } from "../keys/key.js";
import { alarmPages } from "./alarms.js";
import {
  dimension,
  fetchSeries,
  grandTotal,
  listMetrics,
  metric,
  metricChart,
  metricQuery,
  rangeFilter,
  sumByLabel,
  total,
} from "./metrics.js";

/** @typedef {import("./metrics.js").Series} Series */
/** @typedef {import("./metrics.js").TimeRange} TimeRange */

const KEY_METRICS_MAX = 2000;
const BUSIEST_KEYS = 6;
const LATENCY_OPERATIONS = ["Encrypt", "Decrypt", "GenerateDataKey", "Sign", "GenerateMac", "DeriveSharedSecret"];

export function usagePage() {
  const content = h("div", { class: "page" });
  const draw = () => fill(content, overview(range.value()));
  const range = rangeFilter(draw);
  draw();
  return page(
    {
      title: "Usage",
      description: "Calls in this account and Region, from CloudWatch metrics.",
      actions: [range.element, refreshButton(draw)],
    },
    content,
  );
}

/** @param {TimeRange} range */
function overview(range) {
  const use = shared(() => keyUse(range));
  const denied = shared(() => counter("DeniedCalls", "Denied calls", range));
  const pendingDeletion = counter("PendingDeletionKeyUse", "Calls", range);
  const alarms = collect(alarmPages({ StateValue: "ALARM" }));
  /** @param {Series[]} series */
  const sum = (series) => number(grandTotal(series));
  const latency = LATENCY_OPERATIONS.map((Operation) =>
    metricQuery(Operation, metric("Strongroom", "Latency", { Service: "kms", Operation }), "p99", range),
  );
  return [
    card(
      h(
        "div",
        { class: "figures" },
        figure("Cryptographic operations", lazy(use().then(({ byOperation }) => sum(byOperation)))),
        figure("Denied calls", lazy(denied().then(sum))),
        figure("Calls to keys pending deletion", lazy(pendingDeletion.then(sum))),
        figure("Active alarms", lazy(alarms.then((list) => list.length))),
      ),
    ),
    columns(
      panel(
        { title: "Cryptographic operations", description: "Successful calls by operation" },
        loaded(async () => {
          const { byOperation, isPartial } = await use();
          return [
            chart({ title: "Cryptographic operations", series: byOperation, range, style: "bars" }),
            isPartial && note(`Only the first ${number(KEY_METRICS_MAX)} metrics are included.`),
          ];
        }),
      ),
      panel(
        { title: "Busiest keys", description: "Successful calls by key" },
        loaded(async () => busiestKeys((await use()).byKey)),
      ),
    ),
    columns(
      panel(
        {
          title: "Denied calls",
          description: "All services",
          actions: linkButton("View events", href(["audit"], { result: "denied" })),
        },
        loaded(async () => chart({ title: "Denied calls", series: await denied(), range, style: "bars" })),
      ),
      panel(
        { title: "Latency", description: "99th percentile, in milliseconds" },
        loaded(() => metricChart("Latency", latency, range, "lines")),
      ),
    ),
  ];
}

/**
 * @param {string} name
 * @param {string} label
 * @param {TimeRange} range
 */
function counter(name, label, range) {
  return fetchSeries([metricQuery(label, metric("Strongroom", name), "Sum", range)], range);
}

/** @param {TimeRange} range */
async function keyUse(range) {
  const found = await listMetrics(metric("AWS/KMS", "SuccessfulRequest"), KEY_METRICS_MAX);
  /** @param {Metric} each */
  const label = (each) =>
    `${dimension(each, "Operation")} ${dimension(each, "KeyArn") || dimension(each, "DestinationKeyArn")}`;
  const series = await fetchSeries(
    found.map((each) => metricQuery(label(each), each, "Sum", range)),
    range,
  );
  /** @param {number} part */
  const groupBy = (part) =>
    sumByLabel(series.map((each) => ({ ...each, label: each.label.split(" ")[part] }))).sort(
      (a, b) => total(b) - total(a),
    );
  return { byOperation: groupBy(0), byKey: groupBy(1), isPartial: found.length >= KEY_METRICS_MAX };
}

/** @param {Series[]} byKey */
function busiestKeys(byKey) {
  const used = byKey.filter((series) => total(series) > 0).slice(0, BUSIEST_KEYS);
  if (used.length === 0) return emptyState("No data", "No key was used in this time range.");
  /** A key whose aliases cannot be read is shown by its ID. @param {string} arn */
  async function name(arn) {
    const [alias] = await listAliases(arn).catch(() => []);
    return alias ? link(shortAlias(alias.AliasName), resourceHref(arn) ?? "") : keyLink(arn);
  }
  return barList(used.map((series) => [lazy(name(series.label)), total(series)]));
}
