// The token keys of an HSM cluster, and the periods in which their uses are recorded.

import { pages } from "../api/pages.js";
import { may } from "../app/own-access.js";
import { href } from "../app/router.js";
import { link } from "../ui/buttons.js";
import { emptyState, lines, mono, muted, note, notice, panel } from "../ui/content.js";
import { fill, h } from "../ui/dom.js";
import { count, dateTime, timestamp } from "../ui/format.js";
import { pagedTable } from "../ui/table.js";

const LIST = "strongroom:ListHsmKeys";
const GAPS_SHOWN = 10;

/** @param {string} ClusterId */
export function hsmKeysPanel(ClusterId) {
  if (!may(LIST)) {
    return panel({ title: "Keys" }, note("To see the keys of this cluster, you need ", mono(LIST), " on it."));
  }
  const coverage = h("div", { class: "stack" });
  const list = pagedTable({
    label: "Keys",
    columns: [
      ["Label", (key) => [labelOf(ClusterId, key), h("small", {}, mono(key.Reference))]],
      ["Type", (key) => [key.KeyType, h("small", {}, key.Class)]],
      ["Users", usersOf],
      ["Quorum", quorumsOf],
      ["Extractable", (key) => (key.Extractable ? "Yes" : "No")],
      ["Last use", lastUseOf],
    ],
    source: () =>
      pages(LIST, { ClusterId }, (response) => {
        fill(coverage, coverageNotes(response.Coverage));
        return response.Keys;
      }),
    empty: () => emptyState("No token keys"),
  });
  const description = "The token keys of all HSM users. Session keys are not listed.";
  return panel({ title: "Keys", description }, coverage, list.element);
}

/**
 * Links to the key's events by its reference, because several keys can have one label.
 * @param {string} cluster
 * @param {HsmKey} key
 */
function labelOf(cluster, { Label, Reference }) {
  return link(Label || "No label", href(["audit"], { resource: `${cluster}/${Reference}` }));
}

/** @param {HsmKey} key */
function usersOf({ Owner, SharedWith }) {
  const shared = SharedWith.length > 0 && h("small", {}, `Shared with ${SharedWith.join(", ")}`);
  return [Owner ?? muted("A deleted user"), shared];
}

/** @param {HsmKey} key */
function quorumsOf({ UseQuorum, ManagementQuorum }) {
  const quorums = Object.entries({ use: UseQuorum, manage: ManagementQuorum }).filter(([, size]) => size > 0);
  return quorums.length > 0 ? lines(quorums.map(([verb, size]) => `${count(size, "approval")} to ${verb}`)) : "None";
}

/** @param {HsmKey} key */
function lastUseOf({ LastUse: last, UnusedSince: since }) {
  const certainty = since === undefined ? "Uses are not recorded" : ["Known to be unused only since ", dateTime(since)];
  return [
    last ? dateTime(last.Time) : muted("None recorded"),
    last && h("small", {}, last.User ? `${last.Use} by ${last.User}` : last.Use),
    (!last || since !== last.Time) && h("small", {}, certainty),
  ];
}

/** @param {HsmUseCoverage} coverage */
function coverageNotes({ RecordedSince, CompleteUntil, Gaps }) {
  if (RecordedSince === undefined) return notice("warning", "The uses of this cluster's keys are not recorded yet");
  const hidden = Gaps.length - GAPS_SHOWN;
  const shown = Gaps.slice(-GAPS_SHOWN).map(({ From, Until, HsmId, Cause }) => [
    From === undefined ? "Before " : ["From ", timestamp(From), " to "],
    timestamp(Until),
    HsmId && ` on ${HsmId}`,
    ` (${Cause})`,
  ]);
  return [
    shown.length > 0 &&
      notice(
        "warning",
        "Uses may be missing in these periods",
        lines(shown),
        hidden > 0 && `The key report also has ${count(hidden, "earlier period")}.`,
      ),
    note("Uses are recorded since ", timestamp(RecordedSince), "."),
    CompleteUntil !== undefined && note("Uses after ", timestamp(CompleteUntil), " may not be shown yet."),
  ];
}
