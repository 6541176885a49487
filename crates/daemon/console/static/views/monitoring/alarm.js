// The page of one alarm.

import { pages } from "../../api/pages.js";
import { may } from "../../app/own-access.js";
import { href, navigate, reload } from "../../app/router.js";
import { linkButton, menu, menuItem } from "../../ui/buttons.js";
import { chart } from "../../ui/chart.js";
import {
  chips,
  copyable,
  disclosure,
  emptyState,
  lines,
  mono,
  note,
  page,
  panel,
  properties,
  stack,
} from "../../ui/content.js";
import { confirmChange } from "../../ui/dialog.js";
import { fill } from "../../ui/dom.js";
import { refreshButton } from "../../ui/filters.js";
import { dateTime, duration, humanize, timestamp } from "../../ui/format.js";
import { loaded, slot } from "../../ui/loading.js";
import { pagedTable } from "../../ui/table.js";
import { MISSING_DATA, actionsStatus, describeCondition, freshBadge, loadAlarm, periodOf } from "./alarms.js";
import { metricWarnings } from "./metric-warnings.js";
import { fetchSeries, rangeFilter, timeRange } from "./metrics.js";

/** @typedef {import("./alarms.js").Condition} Condition */

/** @param {string} name */
export async function alarmPage(name) {
  const alarm = await loadAlarm(name);
  const graph = slot();
  const draw = () => graph.show(() => alarmChart(alarm, range.seconds()));
  const range = rangeFilter(draw, shownSeconds(alarm));
  draw();
  const state = stack(stateParts(alarm));
  const badge = freshBadge(alarm, (changed) => {
    fill(state, stateParts(changed));
    draw();
  });
  const { Namespace = "", MetricName, Dimensions } = alarm;
  const warnings =
    MetricName && loaded(() => metricWarnings({ Namespace, MetricName, Dimensions, Stat: statisticOf(alarm) }));
  const verb = alarm.ActionsEnabled ? "Disable" : "Enable";
  const actions = [
    !alarm.Metrics && linkButton("Edit", href(["alarms", name, "edit"])),
    menu(
      "Actions",
      may(`cloudwatch:${verb}AlarmActions`) && menuItem(`${verb} alarm actions`, () => toggleActions(alarm)),
      may("cloudwatch:DeleteAlarms") && menuItem("Delete", () => deleteAlarm(name)),
    ),
  ];
  return page(
    {
      title: name,
      parents: [["Alarms", href(["alarms"])]],
      badge,
      description: alarm.AlarmDescription,
      actions,
    },
    panel(
      { title: describeCondition(alarm), actions: [range.element, refreshButton(reload)] },
      warnings,
      graph.element,
    ),
    state,
  );
}

/** @param {Alarm} alarm */
const stateParts = (alarm) => [details(alarm), may("cloudwatch:DescribeAlarmHistory") && history(alarm.AlarmName)];

/** @param {Condition} alarm */
const statisticOf = (alarm) => alarm.Statistic ?? alarm.ExtendedStatistic ?? "";

/** Returns the time that a chart of an alarm covers by default. @param {Condition} alarm */
export const shownSeconds = (alarm) => Math.max(3 * 3600, 2 * periodOf(alarm) * alarm.EvaluationPeriods);

/**
 * Draws an alarm's metric in the alarm's own period, so that each point is comparable with the threshold.
 * @param {Condition & Pick<Alarm, "Namespace" | "Dimensions" | "Unit">} alarm
 * @param {number} seconds
 * @param {string} [region]
 */
export async function alarmChart(alarm, seconds, region) {
  const { Namespace = "", MetricName = "", Dimensions, Unit } = alarm;
  const range = timeRange(seconds, periodOf(alarm));
  const Stat = statisticOf(alarm);
  const queries = alarm.Metrics ?? [
    {
      Label: MetricName,
      MetricStat: { Metric: { Namespace, MetricName, Dimensions }, Period: range.period, Stat, Unit },
    },
  ];
  const style = ["Sum", "SampleCount"].includes(Stat) ? "bars" : "lines";
  return chart({
    title: Number.isNaN(alarm.Threshold) ? MetricName : describeCondition(alarm),
    series: await fetchSeries(queries, range, region),
    range,
    style,
    threshold: Number.isNaN(alarm.Threshold) ? undefined : alarm.Threshold,
  });
}

/** @param {Alarm} alarm */
function details(alarm) {
  /** @type {(label: string, topics?: string[]) => [string, Child] | false} */
  const topics = (label, list = []) => list.length > 0 && [label, lines(list.map(mono))];
  return panel(
    { title: "Details" },
    properties(
      ["ARN", copyable("ARN", alarm.AlarmArn)],
      ["Last state update", dateTime(alarm.StateUpdatedTimestamp)],
      ["Actions", actionsStatus(alarm)],
      alarm.Namespace && ["Namespace", alarm.Namespace],
      ["Period", duration(periodOf(alarm))],
      [
        "Datapoints to alarm",
        `${alarm.DatapointsToAlarm ?? alarm.EvaluationPeriods} out of ${alarm.EvaluationPeriods}`,
      ],
      ["Missing data", MISSING_DATA[alarm.TreatMissingData ?? "missing"]],
      Boolean(alarm.Dimensions?.length) && [
        "Dimensions",
        chips((alarm.Dimensions ?? []).map(({ Name, Value }) => `${Name} = ${Value}`)),
      ],
      topics("When in alarm, notify", alarm.AlarmActions),
      topics("When OK, notify", alarm.OKActions),
      topics("When data is insufficient, notify", alarm.InsufficientDataActions),
    ),
    alarm.StateReason && disclosure("Reason for the current state", note(alarm.StateReason)),
  );
}

/** @param {string} AlarmName */
function history(AlarmName) {
  const list = pagedTable({
    label: "History",
    columns: [
      ["Date", (item) => timestamp(item.Timestamp)],
      ["Type", (item) => humanize(item.HistoryItemType), "nowrap"],
      ["Description", (item) => item.HistorySummary],
    ],
    source: () =>
      pages(
        "cloudwatch:DescribeAlarmHistory",
        { AlarmName, ScanBy: "TimestampDescending" },
        (response) => response.AlarmHistoryItems,
      ),
    empty: () => emptyState("No history"),
    pageSize: 10,
  });
  return panel({ title: "History" }, list.element);
}

/** @param {Alarm} alarm */
function toggleActions({ AlarmName, ActionsEnabled }) {
  const verb = ActionsEnabled ? "Disable" : "Enable";
  confirmChange({
    title: `${verb} alarm actions`,
    content: note(
      ActionsEnabled
        ? "The alarm keeps changing its state, but notifies no one."
        : "The alarm notifies its topics from its next change of state.",
    ),
    confirm: `${verb} actions`,
    changes: () => [{ operation: `cloudwatch:${verb}AlarmActions`, input: { AlarmNames: [AlarmName] } }],
    success: `${verb}d the actions of ${AlarmName}.`,
  });
}

/** @param {string} name */
function deleteAlarm(name) {
  confirmChange({
    title: "Delete alarm",
    content: note(`Delete ${name}? This cannot be undone.`),
    confirm: "Delete alarm",
    variant: "danger",
    changes: () => [{ operation: "cloudwatch:DeleteAlarms", input: { AlarmNames: [name] } }],
    success: `Deleted alarm ${name}.`,
    then: () => navigate(href(["alarms"])),
  });
}
