// Exports all events of a search, in the formats of `strongroom audit list`.

import { csvRow, exportFile } from "../../ui/export.js";
import { gapsOf } from "./coverage.js";
import { hsmDetailsOf, personOf, principalOf, resourceNames } from "./events.js";
import { eventPages } from "./lookup.js";

/** @typedef {import("./lookup.js").Search} Search */

const PAGE_SIZE = 500;
/** @type {[string, (record: AuditRecord) => string | null | undefined][]} */
const COLUMNS = [
  ["time", (record) => record.eventTime],
  ["source", (record) => record.eventSource],
  ["operation", (record) => record.eventName],
  ["region", (record) => record.awsRegion],
  ["account", (record) => record.recipientAccountId],
  ["principal", (record) => [personOf(record), principalOf(record)].filter(Boolean).join(" as ")],
  ["access_key_id", (record) => record.userIdentity.accessKeyId],
  ["source_address", (record) => record.sourceIPAddress],
  ["result", (record) => record.errorCode ?? "Success"],
  ["message", (record) => record.errorMessage],
  ["resources", (record) => resourceNames(record).join(" ")],
  ["event_id", (record) => record.eventID],
  ["request_id", (record) => record.requestID],
  ["parameters", parametersOf],
];

/** An HSM's event has no request, and its details say what was done. @param {AuditRecord} record */
function parametersOf(record) {
  const parameters = hsmDetailsOf(record) ?? record.requestParameters;
  return parameters && JSON.stringify(parameters);
}

/**
 * @param {Search} search
 * @param {"csv" | "jsonl"} format
 */
export function exportEvents(search, format) {
  return exportFile(`events.${format}`, "events", () => chunks(search, format));
}

/**
 * The notes of the search follow the events, and the last line of an incomplete search says so.
 * @param {Search} search
 * @param {"csv" | "jsonl"} format
 */
async function* chunks(search, format) {
  const isCsv = format === "csv";
  let done = 0;
  /** @type {{ gaps: string[], notes: string[] }} */
  let limits = { gaps: [], notes: [] };
  const source = eventPages({ ...search, limit: PAGE_SIZE }, undefined, (coverage) => {
    const replicas = coverage.replicas.map((arn) => `The replica ${arn} was not searched.`);
    limits = { gaps: [...gapsOf(search, coverage), ...replicas], notes: coverage.notes };
  });
  if (isCsv) yield { text: csvRow(COLUMNS.map(([name]) => name)), done };
  for (;;) {
    const page = await source.next();
    const rows = page.value.map(({ record, CloudTrailEvent }) =>
      isCsv ? csvRow(COLUMNS.map(([, cell]) => cell(record))) : `${CloudTrailEvent}\n`,
    );
    done += rows.length;
    yield { text: rows.join(""), done };
    if (page.done) break;
  }
  for (const [kind, sentences] of Object.entries({ note: limits.notes, incomplete: limits.gaps })) {
    if (sentences.length === 0) continue;
    const text = sentences.join(" ");
    const line = isCsv ? csvRow([`${kind.toUpperCase()}: ${text}`]) : `${JSON.stringify({ [kind]: text })}\n`;
    yield { text: line, done, warning: kind === "incomplete" ? `The export is incomplete. ${text}` : text };
  }
}
