// Creates and edits alarms on a single metric.

import { localArn } from "../../api/arn.js";
import { call } from "../../api/client.js";
import { may } from "../../app/own-access.js";
import { href, navigate } from "../../app/router.js";
import { linkButton, submitButton } from "../../ui/buttons.js";
import { note, notice, page, panel } from "../../ui/content.js";
import { commandPreview } from "../../ui/dialog.js";
import { fill, h } from "../../ui/dom.js";
import { field, input, integerInput, optionalLabel, select, tiles } from "../../ui/fields.js";
import { afterTyping } from "../../ui/filters.js";
import { flash } from "../../ui/flash.js";
import { form, protectInput } from "../../ui/form.js";
import { DAY_SECONDS } from "../../ui/format.js";
import { slot } from "../../ui/loading.js";
import { InputError } from "../../ui/problem.js";
import { alarmChart, shownSeconds } from "./alarm.js";
import { COMPARISONS, MISSING_DATA, describeCondition, findAlarm, loadAlarm } from "./alarms.js";
import { metricFields } from "./metric-fields.js";

/** One week of one-minute periods. */
const EVALUATION_PERIODS_MAX = 10_080;
const COUNTER = {
  Namespace: "Strongroom",
  Statistic: "Sum",
  Period: 300,
  ComparisonOperator: "GreaterThanThreshold",
  TreatMissingData: "notBreaching",
};

/** @type {Record<string, [label: string, description: string, settings: Partial<Alarm>]>} */
const TEMPLATES = {
  denied: ["Many denied calls", "More than 10 in 5 minutes.", { ...COUNTER, MetricName: "DeniedCalls", Threshold: 10 }],
  calls: [
    "Many calls",
    "More than 10,000 in 5 minutes, over all keys and services.",
    { ...COUNTER, MetricName: "Calls", Threshold: 10_000 },
  ],
  deletion: [
    "Use of a key pending deletion",
    "Any attempt, while you can still cancel.",
    { ...COUNTER, MetricName: "PendingDeletionKeyUse", Threshold: 0 },
  ],
  expiry: [
    "Imported key material expires",
    "Less than 30 days remain.",
    {
      ...COUNTER,
      MetricName: "SecondsUntilKeyMaterialExpiration",
      Statistic: "Minimum",
      ComparisonOperator: "LessThanThreshold",
      Threshold: 30 * DAY_SECONDS,
    },
  ],
  custom: ["Another metric", "Latency, key usage or a custom metric.", {}],
};

export function createAlarmPage() {
  const template = tiles(
    "Start from",
    Object.entries(TEMPLATES).map(([value, [label, description]]) => [value, label, description]),
  );
  const name = input({ required: true });
  const outlet = h("div", { class: "stack" });
  // Each template keeps its edits while another is selected.
  /** @type {Record<string, ReturnType<typeof conditionFields>>} */
  const conditions = {};
  const condition = () => (conditions[template.value()] ??= conditionFields(TEMPLATES[template.value()][2]));
  template.element.addEventListener("input", () => fill(outlet, condition().element));
  fill(outlet, condition().element);
  const notification = notificationFields({});
  async function check() {
    // PutMetricAlarm would replace an alarm of the same name.
    if (await findAlarm(name.value)) {
      throw new InputError("The name is already in use", `There is already an alarm named ${name.value}.`);
    }
  }
  const content = [
    panel({ title: "Alarm" }, field("Alarm name", name), template.element),
    outlet,
    notification.element,
  ];
  return page(
    { title: "Create alarm", parents: [["Alarms", href(["alarms"])]] },
    alarmForm(
      content,
      "Create alarm",
      () => ({ AlarmName: name.value, ...condition().value(), ...notification.value() }),
      check,
    ),
  );
}

/** @param {string} AlarmName */
export async function editAlarmPage(AlarmName) {
  const alarm = await loadAlarm(AlarmName);
  /** @type {import("../../ui/content.js").PageHeader} */
  const header = {
    title: "Edit alarm",
    parents: [
      ["Alarms", href(["alarms"])],
      [AlarmName, href(["alarms", AlarmName])],
    ],
  };
  if (alarm.Metrics) {
    return page(header, notice("info", "This alarm uses metric math", "Edit it with aws cloudwatch put-metric-alarm."));
  }
  const [condition, notification] = [conditionFields(alarm), notificationFields(alarm)];
  // PutMetricAlarm replaces the whole alarm, so the settings that the form lacks are sent unchanged.
  const { ActionsEnabled, OKActions, InsufficientDataActions, Unit, EvaluateLowSampleCountPercentile } = alarm;
  function request() {
    const settings = condition.value();
    const dependent = {
      Unit: settings.MetricName === alarm.MetricName ? Unit : undefined,
      EvaluateLowSampleCountPercentile: settings.ExtendedStatistic && EvaluateLowSampleCountPercentile,
    };
    return {
      AlarmName,
      ActionsEnabled,
      OKActions,
      InsufficientDataActions,
      ...dependent,
      ...settings,
      ...notification.value(),
    };
  }
  async function check() {
    const stored = await loadAlarm(AlarmName);
    if (
      stored.AlarmConfigurationUpdatedTimestamp === alarm.AlarmConfigurationUpdatedTimestamp &&
      stored.ActionsEnabled === ActionsEnabled
    ) {
      return;
    }
    throw new InputError("Someone else has changed this alarm", "Open the alarm again, and repeat your change.");
  }
  return page(header, alarmForm([condition.element, notification.element], "Save alarm", request, check));
}

/**
 * @param {Child} content
 * @param {string} label
 * @param {() => { AlarmName: string }} request
 * @param {() => Promise<void>} check
 */
function alarmForm(content, label, request, check) {
  async function submit() {
    const alarm = request();
    await check();
    await call("cloudwatch:PutMetricAlarm", alarm);
    navigate(href(["alarms", alarm.AlarmName]));
    flash(`Saved alarm ${alarm.AlarmName}.`);
  }
  const preview = commandPreview(() => [{ operation: "cloudwatch:PutMetricAlarm", input: request() }]);
  return h(
    "div",
    { class: "narrow" },
    protectInput(
      form({
        content: [content, preview],
        actions: [linkButton("Cancel", href(["alarms"]), "plain"), submitButton(label)],
        submit,
      }),
    ),
  );
}

/** @param {Partial<Alarm>} alarm */
function conditionFields(alarm) {
  const { Namespace = "", MetricName = "", Dimensions, Period = 300, EvaluationPeriods = 1 } = alarm;
  const metric = metricFields({
    Namespace,
    MetricName,
    Dimensions,
    Period,
    Stat: alarm.Statistic ?? alarm.ExtendedStatistic ?? "Average",
  });
  const comparison = select(Object.entries(COMPARISONS), alarm.ComparisonOperator);
  const threshold = input({
    type: "number",
    step: "any",
    required: true,
    value: alarm.Threshold,
    "data-invalid": "Enter a number.",
  });
  const breaching = integerInput(alarm.DatapointsToAlarm ?? EvaluationPeriods, 1, EVALUATION_PERIODS_MAX);
  const periods = integerInput(EvaluationPeriods, 1, EVALUATION_PERIODS_MAX);
  const missing = select(Object.entries(MISSING_DATA), alarm.TreatMissingData);
  const summary = h("div");

  function value() {
    const { Stat, ...selected } = metric.value();
    const statistic = /^p\d/.test(Stat) ? { ExtendedStatistic: Stat } : { Statistic: Stat };
    return {
      ...selected,
      ...statistic,
      ComparisonOperator: comparison.value,
      Threshold: threshold.valueAsNumber,
      DatapointsToAlarm: breaching.valueAsNumber,
      EvaluationPeriods: periods.valueAsNumber,
      TreatMissingData: missing.value,
    };
  }

  function summarize() {
    summary.hidden = !value().MetricName || [threshold, breaching, periods].some((control) => !control.checkValidity());
    fill(summary, notice("info", undefined, `In alarm if ${describeCondition(value())}.`));
  }

  const preview = previewPanel(() => metric.isComplete() && periods.checkValidity() && value());
  summarize();
  const element = h(
    "div",
    { class: "stack", oninput: summarize },
    panel({ title: "Metric" }, metric.element),
    panel(
      { title: "Conditions" },
      h(
        "div",
        { class: "field-row" },
        field("Whenever the value is", comparison),
        field("Threshold", threshold),
        field("Datapoints to alarm", breaching),
        field("Evaluation periods", periods),
      ),
      field(
        "Missing data treatment",
        missing,
        "Counters have no data in a quiet minute, so treat their missing data as good.",
      ),
      summary,
    ),
    preview?.element,
  );
  if (preview) element.addEventListener("input", preview.update);
  return { element, value };
}

/**
 * Returns undefined if the person may not read metrics.
 * @param {() => Parameters<typeof alarmChart>[0] | false} settings Returns false while the form is incomplete.
 */
function previewPanel(settings) {
  if (!may("cloudwatch:GetMetricData")) return undefined;
  const graph = slot();
  function content() {
    const alarm = settings();
    return alarm ? alarmChart(alarm, shownSeconds(alarm)) : note("The preview appears when the form is complete.");
  }
  const draw = () => graph.show(content);
  draw();
  return { element: panel({ title: "Preview" }, graph.element), update: afterTyping(draw) };
}

/** @param {Partial<Alarm>} alarm */
function notificationFields({ AlarmActions = [], AlarmDescription = "" }) {
  const topics = input({ value: AlarmActions.join(", ") });
  const description = h("textarea", { rows: 2 }, AlarmDescription);
  /** @param {string} topic */
  const toArn = (topic) => (topic.startsWith("arn:") ? topic : localArn("sns", topic));
  return {
    element: panel(
      { title: "Notification" },
      field(
        optionalLabel("Topics to notify"),
        topics,
        "Names or ARNs, separated by commas. The server's configuration maps each topic to a webhook.",
      ),
      field(optionalLabel("Alarm description"), description),
    ),
    value: () => ({
      AlarmActions: topics.value
        .split(/[\s,]+/)
        .filter(Boolean)
        .map(toArn),
      AlarmDescription: description.value || undefined,
    }),
  };
}
