// Searches the event history.

import { parameter, setParameters } from "../../app/router.js";
import { button, submitButton } from "../../ui/buttons.js";
import { card, emptyState, page } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { checkbox, field, input, select, showError, validate } from "../../ui/fields.js";
import { DAY_SECONDS, nowSeconds } from "../../ui/format.js";
import { coverageNotes } from "./coverage.js";
import { EVENT_COLUMNS, eventTable } from "./events.js";
import { exportEvents } from "./export.js";
import { eventPages } from "./lookup.js";

/** @type {[string, string][]} */
const ATTRIBUTES = [
  ["ResourceType", "Resource type"],
  ["EventSource", "Event source"],
  ["AccessKeyId", "Access key ID"],
  ["EventId", "Event ID"],
  ["ReadOnly", "Read-only"],
];
/** @type {Record<string, string>} */
const EXAMPLES = {
  ResourceType: "AWS::KMS::Key",
  EventSource: "kms.amazonaws.com",
  ReadOnly: "false",
};
/** @type {[string, string][]} */
const RESULTS = [
  ["", "Any result"],
  ["success", "Success"],
  ["denied", "Denied"],
  ["failed", "Denied or failed"],
];
/** @type {[string, string][]} */
const PERIODS = [
  ["", "Last 90 days"],
  ["3600", "Last hour"],
  [String(DAY_SECONDS), "Last 24 hours"],
  [String(7 * DAY_SECONDS), "Last 7 days"],
  ["custom", "Custom"],
];

export function historyPage() {
  const notes = h("div");
  const list = eventTable({
    columns: EVENT_COLUMNS,
    source() {
      // A late page of an earlier search must not describe this one.
      const [search, own] = [currentSearch(), h("div", { class: "stack" })];
      fill(notes, own);
      return eventPages(search, undefined, (coverage) => fill(own, coverageNotes(search, coverage)));
    },
    empty: () =>
      emptyState(
        "No events",
        "No event matches these filters. IAM events are in us-east-1. This history omits calls on S3 objects, and calls without a valid signature or token. For a person who signs in with a token, only the token's subject finds every call.",
      ),
  });
  const search = filters(list.refresh);
  /** @param {"csv" | "jsonl"} format */
  const save = (format) => search.apply() && exportEvents(currentSearch(), format);
  return page(
    {
      title: "Event history",
      description: "Management events of the last 90 days in this account and Region. IAM events are in us-east-1.",
      actions: [button("Export CSV", () => save("csv")), button("Export JSON", () => save("jsonl"))],
    },
    card(search.element, notes, list.element),
  );
}

/** @returns {import("./lookup.js").Search} */
function currentSearch() {
  const [attribute, period, operation] = [parameter("attribute"), parameter("period"), parameter("operation")];
  const showsReads = parameter("reads") === "shown" || attribute === "EventId";
  const time =
    period === "custom"
      ? { start: Number(parameter("start")) || undefined, end: Number(parameter("end")) || undefined }
      : { start: Number(period) ? Math.floor(nowSeconds() - Number(period)) : undefined };
  return {
    outcome: parameter("result"),
    principal: parameter("principal"),
    resource: parameter("resource"),
    operations: operation ? [operation] : [],
    attribute,
    value: parameter("value"),
    hidesReads: !showsReads,
    ...time,
  };
}

function nameFilters() {
  const principal = input({ value: parameter("principal"), placeholder: "User, email, role or access key" });
  const resource = input({ value: parameter("resource"), placeholder: "Name, alias, label, ID or ARN" });
  const operation = input({ value: parameter("operation"), placeholder: "Decrypt" });
  return {
    element: h(
      "div",
      { class: "lookup" },
      field("Principal", principal),
      field("Key or resource", resource),
      field("Operation", operation),
    ),
    values: () => ({
      principal: principal.value.trim(),
      resource: resource.value.trim(),
      operation: operation.value.trim(),
    }),
  };
}

/** @param {() => void} refresh */
function filters(refresh) {
  const names = nameFilters();
  const attribute = select(ATTRIBUTES, parameter("attribute"));
  const value = input({ value: parameter("value") });
  const result = select(RESULTS, parameter("result"));
  const period = select(PERIODS, parameter("period"));
  const [start, end] = ["start", "end"].map((name) =>
    input({ type: "datetime-local", value: toLocalTime(parameter(name)) }),
  );
  const custom = h("div", { class: "actions" }, field("From", start), field("To", end));
  const reads = checkbox("Show the console's own read calls", { checked: parameter("reads") === "shown" });

  function update() {
    value.placeholder = EXAMPLES[attribute.value] ?? "";
    custom.hidden = period.value !== "custom";
  }

  /** Searches for what the form shows. Returns false if that is not valid. */
  function apply() {
    update();
    if (!validate(element)) return false;
    const times = custom.hidden
      ? { start: undefined, end: undefined }
      : { start: toSeconds(start.value), end: toSeconds(end.value) };
    if (Number(times.start) > Number(times.end)) {
      showError(end, "The end is before the start.");
      return false;
    }
    const text = value.value.trim();
    setParameters({
      ...names.values(),
      attribute: text && attribute.value,
      value: text,
      result: result.value,
      period: period.value,
      ...times,
      reads: reads.control.checked ? "shown" : undefined,
    });
    refresh();
    return true;
  }

  /** @param {SubmitEvent} event */
  function onsubmit(event) {
    event.preventDefault();
    apply();
  }

  const row = h(
    "div",
    { class: "lookup" },
    field("Lookup attribute", attribute),
    field("Value", value),
    field("Result", result),
    field("Time range", period),
    submitButton("Search"),
  );
  const element = h(
    "form",
    { class: "stack", novalidate: true, onsubmit, onchange: update },
    names.element,
    row,
    custom,
    reads.element,
  );
  for (const control of [result, period, reads.control]) control.addEventListener("change", apply);
  update();
  return { element, apply };
}

/** @param {string} seconds */
function toLocalTime(seconds) {
  const moment = new Date(Number(seconds) * 1000);
  return moment.getTime() > 0
    ? new Date(moment.getTime() - moment.getTimezoneOffset() * 60_000).toISOString().slice(0, 16)
    : "";
}

/** @param {string} localTime */
function toSeconds(localTime) {
  return localTime ? String(new Date(localTime).getTime() / 1000) : undefined;
}
