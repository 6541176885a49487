// Shows what depends on a key and who calls it, as the server reports it. A check that fails or is still running is
// never taken for an all-clear.

import { call } from "../../api/client.js";
import { resourceHref, resourceLink } from "../../app/links.js";
import { href } from "../../app/router.js";
import { button, link } from "../../ui/buttons.js";
import { chips, emptyState, lines, muted, note, notice, panel, properties } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { DAY_SECONDS, date, dateTime, nowSeconds, relativeTime } from "../../ui/format.js";
import { problem } from "../../ui/problem.js";
import { table } from "../../ui/table.js";

const NAMES_MAX = 10;
const RECENT_SECONDS = 30 * DAY_SECONDS;

/** @param {Key} key */
export const dependentsPanel = (key) => panel({ title: "What depends on this key" }, dependents(key));

/**
 * Returns a block that shows the answer as its pages arrive.
 * @param {Key} key
 */
export function dependents(key) {
  const element = h("div", { class: "stack" });
  /** @param {string} [Marker] */
  const read = (Marker) => call("strongroom:ListKeyDependents", { KeyId: key.Arn, Marker });
  async function check() {
    const running = notice(
      "warning",
      "Checking what depends on this key",
      "Until the check ends, assume that the key is needed.",
    );
    /** @type {KeyDependents | undefined} */
    let answer;
    element.ariaBusy = "true";
    fill(element, running);
    try {
      answer = await read();
      while (answer.Use?.NextMarker) {
        fill(element, running, describe(key, answer));
        if (!element.isConnected) return;
        answer = withPage(answer, await read(answer.Use.NextMarker));
      }
      fill(element, describe(key, answer));
    } catch (error) {
      const failure = notice("warning", "The check did not finish", "Assume that the key is needed.");
      fill(element, failure, problem(error, button("Retry", check)), answer && describe(key, answer));
    } finally {
      element.ariaBusy = null;
    }
  }
  check();
  return element;
}

/**
 * Adds a further page of callers. It can repeat those of earlier pages.
 * @param {KeyDependents} answer
 * @param {KeyDependents} page
 * @returns {KeyDependents}
 */
function withPage(answer, { Use: more }) {
  if (!answer.Use || !more) throw new Error("A node runs an earlier version, which reports no callers.");
  const Callers = [...answer.Use.Callers, ...more.Callers];
  const IncompleteReasons = [...new Set([...answer.Use.IncompleteReasons, ...more.IncompleteReasons])];
  return { ...answer, Use: { ...answer.Use, Callers, IncompleteReasons, NextMarker: more.NextMarker } };
}

/**
 * @param {Key} key
 * @param {KeyDependents} answer
 */
function describe(key, { Dependents, IncompleteReasons, NotChecked, Use }) {
  const use = Use ?? { Callers: [], IncompleteReasons: ["A node runs an earlier version, which reports no callers."] };
  /** @param {DependentGroup} group */
  const item = ({ Title, Count, Consequence }) => h("li", {}, h("strong", {}, `${Title} (${Count}). `), Consequence);
  /** @type {[string, Child][]} */
  const rows = Dependents.map((group) => [group.Title, resources(key, group)]);
  if (rows.length === 0) rows.push(["Resources", IncompleteReasons.length > 0 ? "Unknown" : "None found"]);
  return [
    Dependents.length > 0 &&
      notice("danger", "Other resources depend on this key", "Without it:", h("ul", {}, Dependents.map(item))),
    IncompleteReasons.length > 0 &&
      notice(
        "warning",
        "Some resources could not be checked",
        lines(["They might depend on this key.", ...IncompleteReasons]),
      ),
    useWarnings(key, use),
    properties(...rows, ["Last use", lastUse(use)]),
    callerTable(use),
    note(NotChecked, " A key without callers can still be needed: backups and holders of a public key make no calls."),
  ];
}

/** @param {number | undefined} time */
const isRecent = (time = 0) => time > nowSeconds() - RECENT_SECONDS;

/**
 * @param {Key} key
 * @param {KeyUse} use
 */
function useWarnings(key, { LastUse, Callers, IncompleteReasons }) {
  const isUsed = isRecent(LastUse?.Time) || Callers.some(({ Failed, Time }) => !Failed && isRecent(Time));
  return [
    isUsed &&
      key.KeyState === "Enabled" &&
      notice("warning", "This key is in use", "Its callers will fail as soon as it becomes unusable."),
    Callers.some(({ Failed, Time }) => Failed && isRecent(Time)) &&
      notice("warning", "Calls to this key are failing", "Authorized callers still try to use it."),
    IncompleteReasons.length > 0 && notice("warning", "Some uses could not be checked", lines(IncompleteReasons)),
  ];
}

/** @param {KeyUse} use */
function lastUse({ LastUse }) {
  if (!LastUse) return "Unknown";
  return LastUse.Time ? [relativeTime(LastUse.Time), ` (${LastUse.Operation})`] : "None recorded";
}

/** @param {KeyUse} use */
function callerTable({ Callers, StartTime, IncompleteReasons, NextMarker }) {
  const byCaller = Map.groupBy(
    Callers.toSorted((a, b) => b.Time - a.Time),
    ({ Principal, Person, Service, Failed }) => JSON.stringify([Principal, Person, Service, Failed]),
  );
  /** @type {import("../../ui/table.js").Column<KeyCaller>[]} */
  const columns = [
    [
      "Caller",
      ({ Principal, Person, Service }) => [
        Person && [resourceLink(Person), " as "],
        resourceLink(Principal),
        Service && Service !== Principal && h("small", {}, `through ${Service}`),
      ],
    ],
    ["Latest operation", ({ Operation, Failed }) => (Failed ? `${Operation} (failed)` : Operation)],
    ["Time", ({ Time }) => dateTime(Time)],
  ];
  const empty =
    StartTime === undefined || NextMarker || IncompleteReasons.length > 0
      ? emptyState("The callers are unknown", "No caller was found, but the key might have callers.")
      : emptyState("No callers found", ["The audit log shows no use since ", date(StartTime), "."]);
  return table(
    "Recent callers",
    columns,
    Array.from(byCaller.values(), ([latest]) => latest),
    empty,
  );
}

/**
 * @param {Key} key
 * @param {DependentGroup} group
 */
function resources(key, { Type, Resources, Count }) {
  const own = Type === "grant" && href(["keys", key.KeyId], { tab: "grants" });
  const items = Resources.slice(0, NAMES_MAX).map(({ Name, Arn, Note }) => {
    const address = Arn === key.Arn ? own : resourceHref(Arn);
    const label = Note ? `${Name} (${Note})` : Name;
    return address ? link(label, address) : label;
  });
  return [chips(items), Count > NAMES_MAX && muted(` and ${Count - NAMES_MAX} more`)];
}
