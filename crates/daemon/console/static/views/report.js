// The key report: its findings, and its export. The server renders the files.

import { call } from "../api/client.js";
import { accumulate, onePage, pages } from "../api/pages.js";
import { session } from "../api/worker.js";
import { resourceHref } from "../app/links.js";
import { parameter, route } from "../app/router.js";
import { link, menu, menuItem } from "../ui/buttons.js";
import { emptyState, page, panel, status, withCode } from "../ui/content.js";
import { fill, h } from "../ui/dom.js";
import { exportFile } from "../ui/export.js";
import { matches, noMatches, refreshButton, searchFilter, selectFilter } from "../ui/filters.js";
import { humanize } from "../ui/format.js";
import { searchProgress } from "../ui/loading.js";
import { pagedTable } from "../ui/table.js";

const FORMATS = { executive: "Executive summary (HTML)", html: "Printable page (HTML)", csv: "CSV", json: "JSON" };
const TONES = /** @type {const} */ ({ high: "danger", medium: "warning", low: "info", unknown: "neutral" });
const SEVERITIES = Object.keys(TONES);
/** The report reads all principals and secrets before its first finding, so a preview of some keys precedes it. */
const PREVIEW = { Preview: true, Limit: 50 };
/** A response covers up to 1,000 resources. After this many, the search pauses until the user continues it. */
const REQUESTS_MAX = 50;
const collator = new Intl.Collator("en");

export function reportPage() {
  const progress = h("div");
  let known = { rows: /** @type {ReportFinding[]} */ ([]), isComplete: false };
  const refresh = () => findings.refresh();
  const severity = selectFilter(
    "Severity",
    "severity",
    [["", "All severities"], ...options(SEVERITIES, humanize)],
    refresh,
  );
  const unused = daysFilter("Unused after", "unused", ["30", "45", "90", "180", "365"], "90", read);
  const rotation = daysFilter("Rotation due after", "rotation", ["90", "180", "365", "730", "1095"], "365", read);
  const thresholds = () => ({ UnusedDays: Number(unused.value), RotationDays: Number(rotation.value) });
  /** @param {ReportFinding} row */
  const isWanted = (row) =>
    ["", row.Severity].includes(severity.value) &&
    matches([row.Title, row.Name, row.Resource, row.Detail].join("\n"), parameter("search"));
  function empty() {
    if (!known.isComplete) return undefined;
    if (parameter("search")) return noMatches(parameter("search"));
    return emptyState(severity.value ? "No findings of this severity" : "No findings");
  }
  /** @type {ReturnType<typeof pagedTable>} */
  const findings = pagedTable({
    label: "Findings",
    source: () => onePage(known.rows.filter(isWanted)),
    columns: [
      ["Resource", resourceName],
      ["Finding", (row) => row.Title, "nowrap"],
      ["Severity", (row) => status(TONES[row.Severity], humanize(row.Severity)), "nowrap"],
      ["Detail", (row) => withCode(row.Detail)],
    ],
    empty,
    toolbar: [searchFilter("Search findings", refresh), severity, unused, rotation, refreshButton(read)],
  });

  function read() {
    // A late response to an earlier search must not replace this one.
    const own = (known = { rows: /** @type {ReportFinding[]} */ ([]), isComplete: false });
    /** @type {(rows: ReportFinding[], isComplete: boolean) => void} */
    function update(rows, isComplete) {
      // A refresh returns to the first page.
      const hasChanged = rows.length !== own.rows.length || (isComplete && !rows.some(isWanted));
      Object.assign(own, { rows: rows.sort(bySeverity), isComplete });
      if (own === known && hasChanged) refresh();
    }
    refresh();
    fill(
      progress,
      searchProgress(() => knownFindings(thresholds()), update, REQUESTS_MAX),
    );
  }

  read();
  const exports = Object.entries(FORMATS).map(([format, label]) => menuItem(label, () => save(format, thresholds())));
  return page(
    {
      title: "Key report",
      description: "Evidence for an audit of this account and Region. It does not establish compliance.",
      actions: menu("Export", ...exports),
    },
    panel(
      {
        title: "Findings",
        description: "An export has all findings, and who can use each key, secret, parameter, KMIP space and HSM key.",
      },
      findings.element,
      progress,
    ),
  );
}

/**
 * Yields all findings that are known after each response.
 * @param {object} thresholds
 * @returns {AsyncGenerator<ReportFinding[], ReportFinding[]>}
 */
async function* knownFindings(thresholds) {
  const { region } = route();
  const { Findings = [] } = await call("strongroom:GetKeyReport", { ...thresholds, ...PREVIEW }, region);
  yield Findings;
  return yield* accumulate(pages("strongroom:GetKeyReport", thresholds, (response) => response.Findings, region));
}

/**
 * @param {string[]} values
 * @param {(value: string) => string} label
 * @returns {[string, string][]}
 */
const options = (values, label) => values.map((value) => [value, label(value)]);

/**
 * @param {string} label
 * @param {string} name
 * @param {string[]} choices
 * @param {string} fallback
 * @param {() => void} onChange
 */
function daysFilter(label, name, choices, fallback, onChange) {
  const labelled = options(choices, (days) => `${label} ${days} days`);
  return selectFilter(label, name, labelled, onChange, fallback);
}

/**
 * @param {ReportFinding} a
 * @param {ReportFinding} b
 */
function bySeverity(a, b) {
  return SEVERITIES.indexOf(a.Severity) - SEVERITIES.indexOf(b.Severity) || collator.compare(a.Name, b.Name);
}

/** @param {ReportFinding} finding */
function resourceName({ Resource, Name }) {
  const address = resourceHref(Resource);
  const name = Name.replace(/^alias\//, "");
  return address ? link(name, address) : name;
}

/**
 * @param {string} Format
 * @param {object} thresholds
 */
function save(Format, thresholds) {
  const { region } = route();
  async function* chunks() {
    let Marker, total;
    do {
      /** @type {Responses["strongroom:GetKeyReport"]} */
      const response = await call("strongroom:GetKeyReport", { ...thresholds, Format, Marker }, region);
      total ??= response.KeysTotal;
      yield { text: response.Content ?? "", done: response.KeysDone, total };
      Marker = response.NextMarker;
    } while (Marker);
  }
  const ending = Format === "executive" ? "-executive.html" : `.${Format}`;
  return exportFile(`key-report-${session().account}-${region}${ending}`, "keys", chunks);
}
