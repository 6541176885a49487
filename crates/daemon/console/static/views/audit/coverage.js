// Says what a search included, and why it may have missed events.

import { parseArn } from "../../api/arn.js";
import { arnLink } from "../../app/links.js";
import { href, route } from "../../app/router.js";
import { link } from "../../ui/buttons.js";
import { chips, lines, notice } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { count, DAY_SECONDS, nowSeconds, timestamp } from "../../ui/format.js";

/** @typedef {import("./lookup.js").Coverage} Coverage */
/** @typedef {import("./lookup.js").Search} Search */

const SYNONYMS_SHOWN = 5;
/** The default period, less an hour for the difference between the clocks of the browser and the server. */
const HISTORY_SECONDS = 90 * DAY_SECONDS - 3600;

/**
 * Returns the reasons for which a search is incomplete.
 * @param {Search} search
 * @param {Coverage} coverage
 */
export function gapsOf(search, { start, gaps }) {
  const earliest = search.start ?? Math.min(search.end ?? Infinity, nowSeconds() - HISTORY_SECONDS);
  if (earliest >= start) return gaps;
  const time = `${new Date(start * 1000).toISOString().slice(0, 19)}Z`;
  return [...gaps, `Events before ${time} may be too old, pruned, deleted or lost in a restore.`];
}

/**
 * Links to the events of each replica.
 * @param {string[]} arns
 * @param {import("../../app/router.js").Query} [filters] The other filters of the event history.
 */
export function replicaNotice(arns, filters) {
  const links = arns.map((resource) => {
    const region = parseArn(resource)?.region;
    return link(`Events in ${region}`, href(["audit"], { ...filters, resource }, region));
  });
  return arns.length > 0 && notice("info", "The events of replicas are in their own Regions", chips(links));
}

/**
 * @param {Search} search
 * @param {Coverage} coverage
 */
export function coverageNotes(search, coverage) {
  const [gaps, { start, synonyms, sessions }] = [gapsOf(search, coverage), coverage];
  const shown = synonyms.slice(0, SYNONYMS_SHOWN).map((name, index) => [index > 0 && ", ", arnLink(name)]);
  const hidden = synonyms.length - shown.length;
  return [
    gaps.length > 0 && notice("warning", "Events may be missing", lines(gaps)),
    coverage.notes.length > 0 && notice("info", "Limits of this search", lines(coverage.notes)),
    replicaNotice(coverage.replicas, Object.fromEntries(route().query)),
    h(
      "p",
      { class: "description" },
      shown.length > 0 && ["Also searched for ", shown, hidden > 0 && ` and ${hidden} more`, ". "],
      sessions > 0 && `Includes ${count(sessions, "session")} that this principal started. `,
      start > 0 && ["The history is continuous since ", timestamp(start), "."],
    ),
  ];
}
