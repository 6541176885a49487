// The evidence that a key is still in use. Use that cannot be read is unknown, never absent.

import { call } from "../../api/client.js";
import { emptyState, note, notice, panel, properties } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { DAY_SECONDS, count, date, dateTime, nowSeconds, relativeTime } from "../../ui/format.js";
import { lazy, loaded, shared } from "../../ui/loading.js";
import { table } from "../../ui/table.js";
import { callerOf, isDeniedEvent, personOf } from "../audit/events.js";
import { eventPages, findEvent } from "../audit/lookup.js";
import { grandTotal, timeRange } from "../monitoring/metrics.js";
import { callsChart, keyCalls } from "./activity.js";
import { cryptographicOperations } from "./key.js";

/** @typedef {import("../audit/lookup.js").ParsedEvent} ParsedEvent */

const USE_SECONDS = 30 * DAY_SECONDS;
const EVENT_PAGES_MAX = 3;

/** @param {Key} key */
export function recentUsePanels(key) {
  const usage = shared(() => call("kms:GetKeyLastUsage", { KeyId: key.Arn }));
  const lastEvent = shared(async () => {
    const { KeyLastUsage: last } = await usage();
    return last?.CloudTrailEventId ? findEvent(last.CloudTrailEventId, last.Timestamp) : undefined;
  });
  async function lastCaller() {
    const [event, { KeyLastUsage }] = await Promise.all([lastEvent(), usage()]);
    return event ? callerOf(event) : KeyLastUsage?.Timestamp && "Unknown (not in this account's event history)";
  }
  async function callers() {
    const [found, last] = await Promise.all([recentCalls(key), lastEvent().catch(() => undefined)]);
    const isUnused = await usage().then(
      ({ KeyLastUsage }) => !KeyLastUsage?.Timestamp,
      () => false,
    );
    return callerTable(last ? [...found.events, last] : found.events, found.isComplete, isUnused);
  }
  const range = timeRange(USE_SECONDS);
  const calls = keyCalls(key, range);
  return [
    panel(
      { title: "Recent use" },
      whenReady(
        usage().then(useWarning, () =>
          notice("warning", "Recent use is unknown", "The last use could not be read. The key might be in use."),
        ),
      ),
      properties(
        ["Last used", lazy(usage().then(lastUse))],
        ["Last used by", lazy(lastCaller())],
        ["Successful calls in 30 days", lazy(calls.then((series) => count(grandTotal(series), "call")))],
      ),
      // The number of calls above reports a failure to read the metrics.
      whenReady(
        calls.then(
          (series) => callsChart(series, range),
          () => undefined,
        ),
      ),
      note("A key without recent use can still be needed: old backups and holders of a public key make no calls."),
    ),
    panel({ title: "Recent callers" }, loaded(callers)),
  ];
}

/** Takes no space unless there is content. @param {Promise<Node | undefined>} content */
function whenReady(content) {
  const placeholder = h("div", { hidden: true });
  content.then((node) => node && placeholder.replaceWith(node));
  return placeholder;
}

/** @param {number | undefined} time */
const isRecent = (time = 0) => time > nowSeconds() - USE_SECONDS;

/** @param {LastUsage} usage */
function useWarning({ KeyLastUsage }) {
  if (!isRecent(KeyLastUsage?.Timestamp)) return undefined;
  return notice("warning", "This key is in use", "Its callers will fail as soon as you schedule the deletion.");
}

/** @param {LastUsage} usage */
function lastUse({ KeyLastUsage: last, TrackingStartDate }) {
  if (last?.Timestamp) return [relativeTime(last.Timestamp), ` (${last.Operation})`];
  return ["None recorded", TrackingStartDate && [" since ", date(TrackingStartDate)]];
}

/** @param {Key} key */
async function recentCalls(key) {
  const operations = cryptographicOperations(key).map((name) => name.replace(/^ReEncrypt.*/, "ReEncrypt"));
  const source = eventPages({ resource: key.Arn, operations });
  const events = [];
  for (let requests = 0; requests < EVENT_PAGES_MAX; requests++) {
    const { done, value } = await source.next();
    events.push(...value);
    if (done) return { events, isComplete: true };
  }
  return { events, isComplete: false };
}

/**
 * @param {ParsedEvent[]} events
 * @param {boolean} isComplete Whether the lookups reached the end of the history.
 * @param {boolean} isUnused Whether KMS confirms that it has recorded no use.
 */
function callerTable(events, isComplete, isUnused) {
  if (events.length === 0) {
    return isComplete && isUnused
      ? emptyState("No callers found")
      : emptyState("Unknown", "No caller was found, but the key might have callers.");
  }
  /** @param {ParsedEvent} event */
  const caller = ({ record }) => {
    const { arn, invokedBy, accountId } = record.userIdentity;
    return `${personOf(record)} ${arn ?? invokedBy ?? accountId}`;
  };
  const callers = [
    ...Map.groupBy(
      events.toSorted((a, b) => b.EventTime - a.EventTime),
      caller,
    ).values(),
  ];
  /** @type {import("../../ui/table.js").Column<ParsedEvent[]>[]} */
  const columns = [
    ["Caller", ([latest]) => callerOf(latest)],
    ["Operations", (own) => [...new Set(own.map(operationLabel))].join(", ")],
    ["Latest call", ([latest]) => dateTime(latest.EventTime)],
  ];
  return [
    events.some((event) => hasFailed(event) && isRecent(event.EventTime)) &&
      notice(
        "warning",
        "Calls to this key are failing",
        "Authorized callers still try to use it. Failed calls do not count as use.",
      ),
    !isComplete && note("From the newest events only. There can be other callers."),
    table("Recent callers", columns, callers),
  ];
}

/** @param {ParsedEvent} event */
const hasFailed = (event) => Boolean(event.record.errorCode) && !isDeniedEvent(event);

/** @param {ParsedEvent} event */
function operationLabel(event) {
  if (isDeniedEvent(event)) return `${event.EventName} (denied)`;
  return hasFailed(event) ? `${event.EventName} (failed)` : event.EventName;
}
