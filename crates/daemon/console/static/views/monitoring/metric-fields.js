// Fields that select a metric, its statistic and its period, with suggestions from ListMetrics.

import { fill, h, uniqueId } from "../../ui/dom.js";
import { field, input, optionalLabel, pairEditor, plainOptions, select } from "../../ui/fields.js";
import { afterTyping } from "../../ui/filters.js";
import { duration } from "../../ui/format.js";
import { slot } from "../../ui/loading.js";
import { ACCOUNT_METRICS, dimensionsText, isCounter, metricWarnings } from "./metric-warnings.js";
import { listMetrics } from "./metrics.js";

/** @typedef {Metric & { Stat: string, Period: number }} MetricChoice */

const STATISTICS = ["Sum", "Average", "Minimum", "Maximum", "SampleCount", "p50", "p90", "p99"];
const PERIOD_SECONDS = [60, 300, 900, 3600, 6 * 3600, 86_400];
const SUGGESTIONS_MAX = 500;
/** Counters exist only after their first sample, so they are suggested regardless. @type {Metric[]} */
const BUILT_IN = [
  ...[...ACCOUNT_METRICS, "Latency"].map((MetricName) => ({ Namespace: "Strongroom", MetricName })),
  { Namespace: "AWS/CloudHSM", MetricName: "HsmUnhealthy" },
];

/** @type {MetricChoice} */
export const DENIED_CALLS = { Namespace: "Strongroom", MetricName: "DeniedCalls", Stat: "Sum", Period: 300 };

/** @param {MetricChoice} initial */
export function metricFields(initial) {
  const namespace = suggestingInput(initial.Namespace);
  const name = suggestingInput(initial.MetricName);
  const statistic = select(plainOptions([...new Set([...STATISTICS, initial.Stat])]), initial.Stat);
  const periods = [...new Set([...PERIOD_SECONDS, initial.Period])].sort((a, b) => a - b);
  const period = select(
    periods.map((seconds) => [String(seconds), duration(seconds)]),
    String(initial.Period),
  );
  const dimensions = pairEditor(
    ["Dimension name", "Dimension value"],
    "Add dimension",
    initial.Dimensions?.map(({ Name, Value }) => [Name, Value]),
  );
  const { hint, suggest } = suggestMetrics(namespace, name);
  const warnings = slot();
  const element = h(
    "div",
    { class: "stack", onchange: suggest, oninput },
    h(
      "div",
      { class: "field-row" },
      field("Namespace", namespace.control),
      field("Metric name", name.control),
      namespace.list,
      name.list,
    ),
    h("div", { class: "field-row" }, field("Statistic", statistic), field("Period", period)),
    h(
      "fieldset",
      {},
      h("legend", {}, optionalLabel("Dimensions")),
      h("div", { class: "stack compact" }, hint, dimensions.element),
    ),
    warnings.element,
  );
  /** @returns {MetricChoice} */
  const value = () => ({
    Namespace: namespace.control.value,
    MetricName: name.control.value,
    Dimensions:
      dimensions.value().length > 0 ? dimensions.value().map(([Name, Value]) => ({ Name, Value })) : undefined,
    Stat: statistic.value,
    Period: Number(period.value),
  });
  const isComplete = () => [...element.querySelectorAll("input")].every((control) => control.value);
  const check = () => warnings.show(() => isComplete() && metricWarnings(value()));
  const checkSoon = afterTyping(check);
  let [wasCounter, isStatisticChosen] = [isCounter(initial), false];

  /** The statistic follows the kind of metric until the user chooses one. @param {Event} event */
  function oninput({ target }) {
    isStatisticChosen ||= target === statistic;
    if (!isStatisticChosen && wasCounter !== isCounter(value())) statistic.value = wasCounter ? "Average" : "Sum";
    wasCounter = isCounter(value());
    checkSoon();
  }

  check();
  return { element, value, isComplete };
}

/**
 * Returns the hint for the dimensions, and the function that updates it and the suggestions.
 * @param {ReturnType<typeof suggestingInput>} namespace
 * @param {ReturnType<typeof suggestingInput>} name
 */
function suggestMetrics(namespace, name) {
  const hint = h("p", { class: "hint" });
  let known = BUILT_IN;

  function suggest() {
    const inNamespace = known.filter((each) => each.Namespace === namespace.control.value);
    namespace.suggest(known.map((each) => each.Namespace));
    name.suggest(inNamespace.map((each) => each.MetricName));
    const example = inNamespace.find((each) => each.MetricName === name.control.value && each.Dimensions?.length);
    fill(hint, "The dimensions must match the metric's exactly.", example && ` Example: ${dimensionsText(example)}.`);
  }

  // Suggestions are optional, so the form also works without permission to list metrics.
  listMetrics({}, SUGGESTIONS_MAX)
    .catch(() => [])
    .then((found) => {
      known = [...BUILT_IN, ...found];
      suggest();
    });
  suggest();
  return { hint, suggest };
}

/** @param {string} value */
function suggestingInput(value) {
  const list = h("datalist", { id: uniqueId() });
  /** @param {string[]} values */
  const suggest = (values) =>
    fill(
      list,
      [...new Set(values)].map((each) => h("option", { value: each })),
    );
  return { control: input({ value, required: true, list: list.id }), list, suggest };
}
