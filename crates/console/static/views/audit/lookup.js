// Reads audit events with LookupEvents, within its quota.

import { sleep } from "../../api/client.js";
import { collect, pages } from "../../api/pages.js";
import { listAliases } from "../keys/key.js";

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
 * Yields a key's events that match `isWanted`, newest first. As in CloudTrail, a lookup finds a cryptographic operation
 * only by the name that its caller used, so this merges a lookup for each of the key's names.
 * @param {Key} key
 * @param {(event: ParsedEvent) => boolean} isWanted
 * @param {Pick<Lookup, "start" | "end">} [time]
 * @returns {AsyncGenerator<ParsedEvent[], ParsedEvent[]>}
 */
export async function* keyEventPages(key, isWanted, time = {}) {
  // Without permission to list aliases, the lookups by ID and ARN remain.
  const aliases = await listAliases(key.Arn).catch(() => []);
  const names = [key.Arn, key.KeyId, ...aliases.flatMap((alias) => [alias.AliasName, alias.AliasArn])];
  // A lookup has returned every event that is newer than its horizon.
  const lookups = names.map((value) => ({
    source: eventPages({ attribute: "ResourceName", value, ...time }, () => true),
    horizon: Infinity,
  }));
  const seen = new Set();
  /** An alias can have named another key before. @param {ParsedEvent} event */
  const isOfKey = ({ record }) => !record.resources?.length || record.resources.some(({ ARN }) => ARN === key.Arn);
  /** @type {ParsedEvent[]} */
  let waiting = [];
  for (let horizon = Infinity; ;) {
    for (const lookup of lookups.filter((each) => each.horizon === horizon)) {
      const { done, value } = await lookup.source.next();
      lookup.horizon = done ? -Infinity : (value.at(-1)?.EventTime ?? lookup.horizon);
      waiting.push(
        ...value.filter(
          (event) => isWanted(event) && isOfKey(event) && !seen.has(event.EventId) && seen.add(event.EventId),
        ),
      );
    }
    horizon = Math.max(...lookups.map((each) => each.horizon));
    const ready = waiting.filter((event) => event.EventTime >= horizon).sort((a, b) => b.EventTime - a.EventTime);
    waiting = waiting.filter((event) => event.EventTime < horizon);
    if (horizon === -Infinity) return ready;
    yield ready;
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
