// The list of alarms, and how an alarm is described.

import { parseArn } from "../../api/arn.js";
import { call } from "../../api/client.js";
import { ApiError } from "../../api/error.js";
import { pages } from "../../api/pages.js";
import { href } from "../../app/router.js";
import { link, linkButton } from "../../ui/buttons.js";
import { card, emptyState, muted, page, status } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { searchableTable, selectFilter } from "../../ui/filters.js";
import { count, dateTime, duration, number } from "../../ui/format.js";
import { keepFresh } from "../../ui/loading.js";
import { unknown } from "../../ui/problem.js";

/** @typedef {Pick<Alarm, "MetricName" | "Statistic" | "ExtendedStatistic" | "Period" | "Metrics" | "Threshold" | "ComparisonOperator" | "EvaluationPeriods" | "DatapointsToAlarm">} Condition */

/** @type {Record<string, string>} */
export const COMPARISONS = {
  GreaterThanThreshold: "greater than",
  GreaterThanOrEqualToThreshold: "at least",
  LessThanOrEqualToThreshold: "at most",
  LessThanThreshold: "less than",
};

/** @type {Record<string, string>} */
export const MISSING_DATA = {
  missing: "Treat as missing",
  notBreaching: "Treat as good (not breaching)",
  breaching: "Treat as bad (breaching)",
  ignore: "Ignore (keep the alarm state)",
};

/** @type {Record<string, [Tone, string]>} */
const STATES = {
  ALARM: ["danger", "In alarm"],
  OK: ["success", "OK"],
  INSUFFICIENT_DATA: ["neutral", "Insufficient data"],
};

/** @param {Alarm} alarm */
export const alarmBadge = (alarm) => status(...STATES[alarm.StateValue]);

/**
 * A badge that follows the alarm's state while it is shown.
 * @param {Alarm} alarm
 * @param {(changed: Alarm) => void} [onChange]
 */
export function freshBadge(alarm, onChange) {
  const element = h("span", {}, alarmBadge(alarm));
  let shown = alarm;
  keepFresh(element, async () => {
    try {
      const current = await loadAlarm(alarm.AlarmName, parseArn(alarm.AlarmArn)?.region);
      fill(element, alarmBadge(current));
      if (current.StateUpdatedTimestamp !== shown.StateUpdatedTimestamp || current.StateValue !== shown.StateValue) {
        onChange?.(current);
      }
      shown = current;
    } catch (error) {
      fill(element, unknown(error));
    }
  });
  return element;
}

/** @param {object} [filter] @param {string} [region] */
export function alarmPages(filter = {}, region = undefined) {
  return pages(
    "cloudwatch:DescribeAlarms",
    { ...filter, MaxRecords: 100 },
    (response) => response.MetricAlarms,
    region,
  );
}

/** @param {string} name @param {string} [region] */
export async function findAlarm(name, region) {
  return (await call("cloudwatch:DescribeAlarms", { AlarmNames: [name] }, region)).MetricAlarms?.at(0);
}

/** @param {string} name @param {string} [region] */
export async function loadAlarm(name, region) {
  const alarm = await findAlarm(name, region);
  if (!alarm) throw new ApiError({ code: "ResourceNotFound", message: `There is no alarm ${name}.` });
  return alarm;
}

/** @param {Condition} alarm */
export function periodOf(alarm) {
  return alarm.Period ?? alarm.Metrics?.find((query) => query.MetricStat)?.MetricStat?.Period ?? 60;
}

/**
 * Describes an alarm in one sentence, such as "Sum of DeniedCalls is greater than 10 in 5 minutes".
 * @param {Condition} alarm
 */
export function describeCondition(alarm) {
  const result = alarm.Metrics?.find((query) => query.ReturnData !== false);
  const subject = result
    ? (result.Label ?? result.Expression ?? result.Id)
    : `${alarm.Statistic ?? alarm.ExtendedStatistic} of ${alarm.MetricName}`;
  const { EvaluationPeriods: periods, DatapointsToAlarm: breaching = periods } = alarm;
  const length = duration(periodOf(alarm));
  const time = periods === 1 ? length : `${breaching} of ${count(periods, "period")} of ${length}`;
  return `${subject} is ${COMPARISONS[alarm.ComparisonOperator]} ${number(alarm.Threshold)} in ${time}`;
}

export function alarmList() {
  const create = `${href(["alarms"])}?create`;
  const states = Object.entries(STATES).map(([value, [, label]]) => /** @type {[string, string]} */ ([value, label]));
  const state = selectFilter("Alarm state", "state", [["", "Any state"], ...states], () => list.refresh());
  /** @type {ReturnType<typeof searchableTable>} */
  const list = searchableTable({
    label: "Alarms",
    searchLabel: "Search alarms",
    columns: [
      ["Name", (alarm) => link(alarm.AlarmName, href(["alarms", alarm.AlarmName]))],
      ["State", alarmBadge],
      ["Condition", describeCondition],
      ["Last state update", (alarm) => dateTime(alarm.StateUpdatedTimestamp)],
      ["Actions", actionsStatus, "nowrap"],
    ],
    source: () => alarmPages({ StateValue: state.value || undefined }),
    text: (alarm) => alarm.AlarmName,
    toolbar: state,
    isLive: true,
    empty: () =>
      state.value
        ? emptyState("No alarms in this state")
        : emptyState(
            "No alarms",
            "An alarm watches a metric and can post to a webhook.",
            linkButton("Create your first alarm", create),
          ),
  });
  return page(
    {
      title: "Alarms",
      description: "Alarms are evaluated every minute.",
      actions: linkButton("Create alarm", create, "primary"),
    },
    card(list.element),
  );
}

/** @param {Alarm} alarm */
export function actionsStatus({ ActionsEnabled, AlarmActions = [], OKActions = [], InsufficientDataActions = [] }) {
  if (AlarmActions.length + OKActions.length + InsufficientDataActions.length === 0) return muted("No actions");
  return ActionsEnabled ? "Enabled" : status("warning", "Disabled");
}
