// Searches audit events on the server.

import { collect, mapPages, pages } from "../../api/pages.js";
import { flash } from "../../ui/flash.js";

/** @typedef {AuditEvent & { record: AuditRecord }} ParsedEvent */
/**
 * @typedef {object} Search An event must match all members that are not empty.
 * @property {string} [outcome]
 * @property {string} [principal]
 * @property {string} [resource]
 * @property {string[]} [operations]
 * @property {string} [attribute] A lookup attribute of CloudTrail, which must have `value`.
 * @property {string} [value]
 * @property {number} [start]
 * @property {number} [end]
 * @property {boolean} [hidesReads] Omits the calls with which the console fills its pages.
 * @property {number} [limit] The size of a page.
 */
/**
 * @typedef {object} Coverage What the pages so far included, and what they may have missed.
 * @property {string[]} synonyms
 * @property {number} sessions
 * @property {number} start The time before which nothing was searched.
 * @property {string[]} gaps
 * @property {string[]} notes Cautions that do not make the search incomplete.
 * @property {string[]} replicas The ARNs of the resource's copies, whose events are in other Regions.
 */

const EVENT_MARGIN_SECONDS = 60;

/**
 * Yields the events that match a search and `isWanted`, newest first.
 * @param {Search} search
 * @param {(event: ParsedEvent) => boolean} [isWanted]
 * @param {(coverage: Coverage) => void} [onPage]
 * @returns {AsyncGenerator<ParsedEvent[], ParsedEvent[]>}
 */
export function eventPages(search, isWanted = () => true, onPage = flashLimits) {
  const input = {
    Outcome: search.outcome || undefined,
    Principal: search.principal || undefined,
    Resource: search.resource || undefined,
    Operations: search.operations?.length ? search.operations : undefined,
    LookupAttribute: search.value ? { AttributeKey: search.attribute, AttributeValue: search.value } : undefined,
    StartTime: search.start,
    EndTime: search.end,
    ExcludeConsoleReads: search.hidesReads,
    Limit: search.limit,
  };
  /** @type {Set<string>} */
  const gaps = new Set();
  /** @type {Set<string>} */
  const notes = new Set();
  /** @type {string[]} */
  let replicas = [];
  let start = 0;
  return mapPages(
    pages("strongroom:SearchEvents", input, (page) => {
      for (const reason of page.IncompleteReasons ?? []) gaps.add(reason);
      for (const note of page.Notes ?? []) notes.add(note);
      start = Math.max(start, page.HistoryStart ?? 0);
      replicas = page.ReplicaArns ?? replicas;
      const [synonyms, sessions] = [page.Synonyms ?? [], page.SessionCount ?? 0];
      onPage({ synonyms, sessions, start, gaps: [...gaps], notes: [...notes], replicas });
      return page.Events;
    }),
    (events) => events.map((event) => ({ ...event, record: JSON.parse(event.CloudTrailEvent) })).filter(isWanted),
  );
}

/**
 * @param {string} id
 * @param {number} [time] The event's approximate time, which saves a scan of the whole history.
 */
export async function findEvent(id, time) {
  const around = time ? { start: time - EVENT_MARGIN_SECONDS, end: time + EVENT_MARGIN_SECONDS } : {};
  return (await collect(eventPages({ attribute: "EventId", value: id, ...around }), 1)).at(0);
}

/**
 * Shows the gaps and notes of a search.
 * @param {Pick<Coverage, "gaps" | "notes">} limits
 */
export function flashLimits({ gaps, notes }) {
  const sentences = gaps.length > 0 ? ["Events may be missing.", ...gaps, ...notes] : notes;
  if (sentences.length > 0) flash(sentences.join(" "), "warning");
}
