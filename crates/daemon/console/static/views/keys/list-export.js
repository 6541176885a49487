// Exports the keys that match the filters, in the format of `strongroom key list --csv`.

import { route } from "../../app/router.js";
import { csvRow, exportFile } from "../../ui/export.js";
import { deniedAction, keyPages } from "./search.js";

const KEYS_PER_REQUEST = 1000;

/** @param {number | undefined} seconds */
const time = (seconds) => seconds && new Date(seconds * 1000).toISOString().replace(/\.\d+/, "");

/** Each column needs the permissions of a filter. @type {[header: string, filter: string, cell: (row: InventoryKey) => string | number | undefined][]} */
const COLUMNS = [
  ["Aliases", "alias", (row) => row.Aliases?.join(", ")],
  ["Description", "description", (row) => row.Metadata?.Description],
  ["Tags", "tag", (row) => row.Tags?.map((tag) => `${tag.TagKey}=${tag.TagValue}`).join(", ")],
  ["KeyState", "state", (row) => row.Metadata?.KeyState],
  ["KeySpec", "spec", (row) => row.Metadata?.KeySpec],
  ["KeyUsage", "usage", (row) => row.Metadata?.KeyUsage],
  ["Origin", "origin", (row) => row.Metadata?.Origin],
  ["KeyManager", "state", (row) => row.Metadata?.KeyManager],
  ["CreationDate", "state", (row) => time(row.Metadata?.CreationDate)],
  ["DeletionDate", "state", (row) => time(row.Metadata?.DeletionDate)],
  ["RotationEnabled", "rotation", (row) => (row.RotationEnabled ? "yes" : "no")],
  ["RotationPeriodInDays", "rotation", (row) => row.RotationPeriodInDays],
  ["NextRotationDate", "rotation", (row) => time(row.NextRotationDate)],
  ["MaterialDate", "material-older-than", (row) => time(row.MaterialDate)],
  ["LastUsedDate", "unused-for", (row) => time(row.LastUsedDate) ?? "never"],
];

/** @param {Record<string, string>} filters */
export function exportKeys(filters) {
  return exportFile(`keys-${route().region}.csv`, "keys", () => chunks(filters));
}

/** An ID never changes, so this order neither skips nor repeats a key. @param {Record<string, string>} filters */
async function* chunks(filters) {
  let [written, total, unchecked] = [0, 0, 0];
  const source = keyPages(
    { filters, sort: "id", limit: KEYS_PER_REQUEST },
    (...counts) => ([total, unchecked] = counts),
  );
  yield { text: csvRow(["KeyId", "Arn", ...COLUMNS.map(([header]) => header), "Denied"]), done: 0 };
  for (;;) {
    const { done, value } = await source.next();
    written += value.length;
    yield { text: value.map(line).join(""), done: written, total };
    if (done) break;
  }
  if (unchecked === 0) return;
  const reason = `${unchecked} more may match, but you cannot read the values that the filters test`;
  yield { text: csvRow([`INCOMPLETE: ${reason}`]), done: written, total };
}

/** @param {InventoryKey} row */
function line(row) {
  const cells = COLUMNS.map(([, filter, cell]) => {
    if (row.Damaged) return "(damaged)";
    return deniedAction(row, filter) ? "(denied)" : cell(row);
  });
  return csvRow([row.KeyId, row.Arn, ...cells, row.Denied.join(", ")]);
}
