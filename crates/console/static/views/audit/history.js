// Searches the event history.

import { call } from "../../api/client.js";
import { KEY_ID } from "../../app/links.js";
import { parameter, setParameters } from "../../app/router.js";
import { submitButton } from "../../ui/buttons.js";
import { card, emptyState, page } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { checkbox, field, input, select, showError, validate } from "../../ui/fields.js";
import { DAY_SECONDS, nowSeconds } from "../../ui/format.js";
import { keyEventPages } from "../keys/events.js";
import { listAliases } from "../keys/key.js";
import { EVENT_COLUMNS, eventTable, isConsoleRead, isDeniedEvent } from "./events.js";
import { eventPages } from "./lookup.js";

/** @type {[string, string][]} */
const ATTRIBUTES = [
  ["EventName", "Event name"],
  ["Username", "User name"],
  ["ResourceName", "Resource name"],
  ["ResourceType", "Resource type"],
  ["EventSource", "Event source"],
  ["AccessKeyId", "Access key ID"],
  ["EventId", "Event ID"],
  ["ReadOnly", "Read-only"],
];
/** @type {Record<string, string>} */
const EXAMPLES = {
  EventName: "Decrypt",
  ResourceName: "alias/name, key ID or ARN",
  ResourceType: "AWS::KMS::Key",
  EventSource: "kms.amazonaws.com",
  ReadOnly: "false",
};
/** @type {[string, string][]} */
const PERIODS = [
  ["", "Last 90 days"],
  ["3600", "Last hour"],
  [String(DAY_SECONDS), "Last 24 hours"],
  [String(7 * DAY_SECONDS), "Last 7 days"],
  ["custom", "Custom"],
];

export function historyPage() {
  const list = eventTable({
    columns: EVENT_COLUMNS,
    source: search,
    empty: () => emptyState("No events", "No event matches these filters. IAM events are recorded in us-east-1."),
  });
  return page(
    {
      title: "Event history",
      description: "Management events of the last 90 days in this account and Region, from the audit log.",
    },
    card(filters(list.refresh), list.element),
  );
}

/** @returns {ReturnType<typeof eventPages>} */
async function* search() {
  const [attribute, period, result] = [parameter("attribute", "EventName"), parameter("period"), parameter("result")];
  const showsReads = parameter("reads") === "shown" || attribute === "EventId";
  const time =
    period === "custom"
      ? { start: Number(parameter("start")) || undefined, end: Number(parameter("end")) || undefined }
      : { start: Number(period) ? Math.floor(nowSeconds() - Number(period)) : undefined };
  /** @param {import("./lookup.js").ParsedEvent} event */
  function isWanted(event) {
    const hasResult =
      result === "denied" ? isDeniedEvent(event) : result !== "failed" || Boolean(event.record.errorCode);
    return hasResult && (showsReads || !isConsoleRead(event));
  }
  const value = parameter("value");
  const key = attribute === "ResourceName" && (await keyNamed(value));
  if (!key) return yield* eventPages({ attribute, value, ...time }, isWanted);
  // Without permission to list aliases, the lookups by ID and ARN remain.
  return yield* keyEventPages(key, await listAliases(key.Arn).catch(() => []), isWanted, time);
}

/** Returns undefined unless `text` names a key that the caller may describe. @param {string} text */
async function keyNamed(text) {
  if (!KEY_ID.test(text) && !/^alias\/|^arn:[^:]+:kms:/.test(text)) return undefined;
  return (await call("kms:DescribeKey", { KeyId: text }).catch(() => undefined))?.KeyMetadata;
}

/** @param {() => void} refresh */
function filters(refresh) {
  const attribute = select(ATTRIBUTES, parameter("attribute"));
  const value = input({ value: parameter("value") });
  const result = select(
    [
      ["", "Any result"],
      ["denied", "Denied"],
      ["failed", "Denied or failed"],
    ],
    parameter("result"),
  );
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

  /** @param {Event} event */
  function apply(event) {
    event.preventDefault();
    update();
    if (!validate(element)) return;
    const times = custom.hidden
      ? { start: undefined, end: undefined }
      : { start: toSeconds(start.value), end: toSeconds(end.value) };
    if (Number(times.start) > Number(times.end)) return showError(end, "The end is before the start.");
    const text = value.value.trim();
    setParameters({
      attribute: text && attribute.value,
      value: text,
      result: result.value,
      period: period.value,
      ...times,
      reads: reads.control.checked ? "shown" : undefined,
    });
    refresh();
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
    { class: "stack", novalidate: true, onsubmit: apply, onchange: update },
    row,
    custom,
    reads.element,
  );
  for (const control of [result, period, reads.control]) control.addEventListener("change", apply);
  update();
  return element;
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
