// Reads audit events with LookupEvents, within its quota.

import { sleep } from "../../api/client.js";
import { collect, pages } from "../../api/pages.js";

/** @typedef {AuditEvent & { record: AuditRecord }} ParsedEvent */
/** @typedef {{ attribute?: string, value?: string, start?: number, end?: number }} Lookup */

/** LookupEvents allows two calls per second. */
const LOOKUP_WINDOW_MILLISECONDS = 1100;
const EVENT_MARGIN_SECONDS = 60;

/** When the last two lookups started, or will start. */
const lookupTimes = [-Infinity, -Infinity];

/**
 * Yields the events that match a lookup and `isWanted`, newest first.
 * @param {Lookup} lookup
 * @param {(event: ParsedEvent) => boolean} isWanted
 * @returns {AsyncGenerator<ParsedEvent[], ParsedEvent[]>}
 */
export async function* eventPages({ attribute, value, start, end }, isWanted) {
  const LookupAttributes = value ? [{ AttributeKey: attribute, AttributeValue: value }] : undefined;
  const source = pages(
    "cloudtrail:LookupEvents",
    { LookupAttributes, StartTime: start, EndTime: end },
    (page) => page.Events,
  );
  for (;;) {
    await waitForQuota();
    const page = await source.next();
    const events = page.value
      .map((event) => ({ ...event, record: JSON.parse(event.CloudTrailEvent) }))
      .filter(isWanted);
    if (page.done) return events;
    yield events;
  }
}

/**
 * @param {string} id
 * @param {number} [time] The event's approximate time, which saves a scan of the whole history.
 */
export async function findEvent(id, time) {
  const around = time ? { start: time - EVENT_MARGIN_SECONDS, end: time + EVENT_MARGIN_SECONDS } : {};
  return (
    await collect(
      eventPages({ attribute: "EventId", value: id, ...around }, () => true),
      1,
    )
  ).at(0);
}

function waitForQuota() {
  const now = performance.now();
  const start = Math.max(now, (lookupTimes.shift() ?? 0) + LOOKUP_WINDOW_MILLISECONDS);
  lookupTimes.push(start);
  return sleep(start - now);
}
