// Warns of a metric that would never have data, and of a statistic that would never change.

import { may } from "../../app/own-access.js";
import { chips, notice } from "../../ui/content.js";
import { DAY_SECONDS } from "../../ui/format.js";
import { fetchSeries, listMetrics, metricQuery, timeRange } from "./metrics.js";

const EXAMPLES_MAX = 5;
/** ListMetrics covers the same time. */
const SEARCHED_SECONDS = 14 * DAY_SECONDS;
/** Each sample of these metrics is one call, and has the value 1. */
const COUNTERS = /^(Strongroom (Calls|DeniedCalls|PendingDeletionKeyUse)|AWS\/KMS SuccessfulRequest)$/;
/** Without dimensions, these metrics of the namespace Strongroom are valid before their first sample. */
export const ACCOUNT_METRICS = [
  "Calls",
  "DeniedCalls",
  "PendingDeletionKeyUse",
  "SecondsUntilKeyMaterialExpiration",
  "OverdueSecretRotations",
];

/** @param {Metric} metric */
export const isCounter = ({ Namespace, MetricName }) => COUNTERS.test(`${Namespace} ${MetricName}`);

/** @param {Metric & { Stat: string }} choice */
export async function metricWarnings({ Namespace, MetricName, Dimensions, Stat }) {
  const metric = { Namespace, MetricName, Dimensions };
  return [
    isCounter(metric) &&
      !["Sum", "SampleCount"].includes(Stat) &&
      notice(
        "warning",
        `The ${Stat} of ${MetricName} is always 1`,
        "Each call counts as 1. Choose the statistic Sum for the number of calls.",
      ),
    (await isAbsent(metric)) && (await absenceNotice(metric)),
  ];
}

/** @param {Metric} metric */
async function isAbsent(metric) {
  const { Namespace, MetricName, Dimensions = [] } = metric;
  const isKnown = Namespace === "Strongroom" && ACCOUNT_METRICS.includes(MetricName) && Dimensions.length === 0;
  if (isKnown || !may("cloudwatch:GetMetricData")) return false;
  const range = timeRange(SEARCHED_SECONDS, DAY_SECONDS);
  const series = await fetchSeries([metricQuery(MetricName, metric, "SampleCount", range)], range);
  return series.every(({ points }) => points.size === 0);
}

/** @param {Metric} metric */
async function absenceNotice({ Namespace, MetricName, Dimensions = [] }) {
  const others = may("cloudwatch:ListMetrics") ? await listMetrics({ Namespace, MetricName }, EXAMPLES_MAX) : [];
  const examples = others.slice(0, EXAMPLES_MAX).map((other) => dimensionsText(other) || "no dimensions");
  const asksForOperation =
    Namespace === "Strongroom" && MetricName === "Calls" && Dimensions.some(({ Name }) => Name === "Operation");
  return notice(
    "warning",
    "No such series exists",
    "It has had no data for two weeks. The namespace, the name and all dimensions must match those of a series.",
    examples.length > 0 && [`${MetricName} has series such as these: `, chips(examples)],
    asksForOperation &&
      "To count the calls of one operation, choose the SampleCount of Latency, with Service and Operation.",
  );
}

/** @param {Metric} metric */
export const dimensionsText = ({ Dimensions = [] }) =>
  Dimensions.map(({ Name, Value }) => `${Name} = ${Value}`).join(", ");
