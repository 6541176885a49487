// The key report: its findings, and its export. The server renders the files.

import { call } from "../api/client.js";
import { mapPages, pages } from "../api/pages.js";
import { session } from "../api/worker.js";
import { resourceHref } from "../app/links.js";
import { route } from "../app/router.js";
import { link, menu, menuItem } from "../ui/buttons.js";
import { emptyState, page, panel, status } from "../ui/content.js";
import { fill, h } from "../ui/dom.js";
import { exportFile } from "../ui/export.js";
import { searchableTable, selectFilter } from "../ui/filters.js";
import { humanize } from "../ui/format.js";

const FORMATS = { executive: "Executive summary (HTML)", html: "Printable page (HTML)", csv: "CSV", json: "JSON" };
const TONES = /** @type {const} */ ({ high: "danger", medium: "warning", low: "info", unknown: "neutral" });
const SEVERITIES = Object.keys(TONES);
/** The responses that are sorted together. Each covers up to 1,000 keys or users. */
const BATCH_PAGES = 11;
const PARTLY_SORTED = " This list is too long to sort as a whole. Choose a severity to see all of its findings.";

export function reportPage() {
  const order = h("strong");
  const refresh = () => findings.refresh();
  const severity = selectFilter(
    "Severity",
    "severity",
    [["", "All severities"], ...options(SEVERITIES, humanize)],
    refresh,
  );
  const unused = daysFilter("Unused after", "unused", ["30", "45", "90", "180", "365"], "90", refresh);
  const rotation = daysFilter("Rotation due after", "rotation", ["90", "180", "365", "730", "1095"], "365", refresh);
  const thresholds = () => ({ UnusedDays: Number(unused.value), RotationDays: Number(rotation.value) });
  /** @type {ReturnType<typeof searchableTable>} */
  const findings = searchableTable({
    label: "Findings",
    searchLabel: "Search findings",
    source: () =>
      mapPages(
        inBatches(
          pages("strongroom:GetKeyReport", thresholds(), (response) => response.Findings),
          () => fill(order, PARTLY_SORTED),
        ),
        (rows) => rows.filter((row) => !severity.value || row.Severity === severity.value).sort(bySeverity),
      ),
    columns: [
      ["Resource", resourceName],
      ["Finding", (row) => row.Title, "nowrap"],
      ["Severity", (row) => status(TONES[row.Severity], humanize(row.Severity)), "nowrap"],
      ["Detail", (row) => row.Detail],
    ],
    text: (row) => [row.Title, row.Name, row.Resource, row.Detail].join("\n"),
    empty: () => emptyState(severity.value ? "No findings of this severity" : "No findings"),
    toolbar: [severity, unused, rotation],
  });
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
        description: [
          "An export has all findings, and who can use each key, secret, parameter, KMIP space and HSM key.",
          order,
        ],
      },
      findings.element,
    ),
  );
}

/**
 * @param {AsyncGenerator<ReportFinding[], ReportFinding[]>} source
 * @param {() => void} onSplit Called if there is more than one batch.
 * @returns {AsyncGenerator<ReportFinding[], ReportFinding[]>}
 */
async function* inBatches(source, onSplit) {
  for (;;) {
    const batch = [];
    while (batch.length < BATCH_PAGES) {
      const { done, value } = await source.next();
      batch.push(value);
      if (done) return batch.flat();
    }
    onSplit();
    yield batch.flat();
  }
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
  return SEVERITIES.indexOf(a.Severity) - SEVERITIES.indexOf(b.Severity) || a.Name.localeCompare(b.Name);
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
  return exportFile(`key-report-${session().account}-${region}${ending}`, "keys", chunks());
}
