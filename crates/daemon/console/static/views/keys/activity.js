// The calls made with a key, as a chart and as events.

import { may } from "../../app/own-access.js";
import { href } from "../../app/router.js";
import { linkButton } from "../../ui/buttons.js";
import { chart } from "../../ui/chart.js";
import { emptyState, panel } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { slot } from "../../ui/loading.js";
import { replicaNotice } from "../audit/coverage.js";
import { EVENT_COLUMNS, eventTable } from "../audit/events.js";
import { eventPages, flashLimits } from "../audit/lookup.js";
import { fetchSeries, listMetrics, metric, metricQuery, rangeFilter, sumByLabel } from "../monitoring/metrics.js";
import { cryptographicOperations, isAsymmetric } from "./key.js";

/** @param {Key} key */
export function activityTab(key) {
  return [may("cloudwatch:GetMetricData") && callsPanel(key), may("cloudtrail:LookupEvents") && eventsPanel(key)];
}

/** @param {Key} key */
function callsPanel(key) {
  const calls = slot();
  const draw = () => calls.show(async () => callsChart(await keyCalls(key, range.value()), range.value()));
  const range = rangeFilter(draw);
  draw();
  return panel({ title: "Successful cryptographic operations", actions: range.element }, calls.element);
}

/** @param {Key} key */
function eventsPanel(key) {
  const replicas = h("div", { class: "table-notes" });
  const events = eventTable({
    columns: EVENT_COLUMNS.filter(([header]) => header !== "Resource"),
    source: () =>
      eventPages({ resource: key.Arn, hidesReads: true }, undefined, (coverage) => {
        flashLimits(coverage);
        fill(replicas, replicaNotice(coverage.replicas));
      }),
    empty: () => emptyState("No events", "The event history covers the last 90 days."),
    pageSize: 10,
  });
  const history = linkButton("View in event history", href(["audit"], { resource: key.Arn }));
  return panel({ title: "Recent events", actions: history }, replicas, events.element);
}

/**
 * @param {import("../../ui/chart.js").Series[]} series
 * @param {import("../../ui/chart.js").TimeRange} range
 */
function callsChart(series, range) {
  return chart({ title: "Successful cryptographic operations", series, range, style: "bars" });
}

/**
 * Returns the successful calls with a key, by operation. ListMetrics omits metrics that have been idle for two weeks,
 * so only ReEncrypt, whose dimensions include the other key, depends on it.
 * @param {Key} key
 * @param {import("../../ui/chart.js").TimeRange} range
 */
async function keyCalls(key, range) {
  const operations = cryptographicOperations(key);
  const direct = [
    ...operations.filter((name) => !name.startsWith("ReEncrypt")),
    ...(isAsymmetric(key) ? ["GetPublicKey"] : []),
  ];
  const queries = direct.map((Operation) =>
    metricQuery(Operation, metric("AWS/KMS", "SuccessfulRequest", { KeyArn: key.Arn, Operation }), "Sum", range),
  );
  for (const [dimension, label] of operations.includes("ReEncryptFrom")
    ? [
        ["SourceKeyArn", "ReEncryptFrom"],
        ["DestinationKeyArn", "ReEncryptTo"],
      ]
    : []) {
    const found = await listMetrics(metric("AWS/KMS", "SuccessfulRequest", { [dimension]: key.Arn }));
    queries.push(...found.map((each) => metricQuery(label, each, "Sum", range)));
  }
  return sumByLabel(await fetchSeries(queries, range));
}
