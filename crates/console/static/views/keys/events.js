// The audit events of one key.

import { eventPages } from "../audit/lookup.js";

/** @typedef {import("../audit/lookup.js").ParsedEvent} ParsedEvent */

export const LOOKUP_CAVEAT =
  "The event history does not find calls through an alias that was since moved or deleted, nor ReEncrypt calls that did not name their source key.";

/**
 * Yields a key's events that match `isWanted`, newest first. As in CloudTrail, a lookup finds a cryptographic operation
 * only by the name that its caller used, so this merges a lookup for each of the key's names.
 * @param {Key} key
 * @param {Alias[]} aliases
 * @param {(event: ParsedEvent) => boolean} isWanted
 * @param {Pick<import("../audit/lookup.js").Lookup, "start" | "end">} [time]
 * @returns {AsyncGenerator<ParsedEvent[], ParsedEvent[]>}
 */
export async function* keyEventPages(key, aliases, isWanted, time = {}) {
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
