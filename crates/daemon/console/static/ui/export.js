// Exports to a file. The download starts only after the last part has arrived.

import { button, download } from "./buttons.js";
import { stack } from "./content.js";
import { openDialog } from "./dialog.js";
import { fill, h } from "./dom.js";
import { flash } from "./flash.js";
import { number } from "./format.js";
import { problem } from "./problem.js";

/** A spreadsheet evaluates such a cell, even if it is quoted. */
const FORMULA = /^[\s\p{Cc}"]*[=+\-@]/u;
/** A spreadsheet that splits only at semicolons ignores our quotes, and begins a cell here. */
const CELL_BREAK = /(?<=[;\r\n])/;
const NEEDS_QUOTES = /[",;\t\r\n]/;

/**
 * Returns one line of a CSV file (RFC 4180). Text that looks like a formula gets a leading apostrophe.
 * @param {(string | number | boolean | null | undefined)[]} cells
 */
export function csvRow(cells) {
  const texts = cells.map((cell) => {
    const parts = String(cell ?? "").split(CELL_BREAK);
    return parts.map((part) => (FORMULA.test(part) ? `'${part}` : part)).join("");
  });
  return `${texts.map((text) => (NEEDS_QUOTES.test(text) ? `"${text.replaceAll('"', '""')}"` : text)).join(",")}\r\n`;
}

/**
 * Shows the progress of an export in a dialog. Closing the dialog cancels the export.
 * @param {string} name The file name.
 * @param {string} noun The plural of what `done` and `total` count.
 * @param {() => AsyncIterable<{ text: string, done: number, total?: number, warning?: string }>} chunks
 */
export async function exportFile(name, noun, chunks) {
  const bar = h("progress", { "aria-label": "Export progress" });
  const label = h("p", { role: "status" }, "Starting");
  const body = stack(bar, label);
  const cancel = button("Cancel", () => dialog.close());
  const dialog = openDialog(`Export ${name}`, () => stack(body, h("div", {}, cancel)));
  // The browser can keep blobs on disk, unlike strings.
  const parts = [];
  const warnings = [];
  try {
    for await (const { text, done, total, warning } of chunks()) {
      if (!dialog.open || !dialog.isConnected) return;
      parts.push(new Blob([text]));
      if (warning) warnings.push(warning);
      if (total) bar.value = done / total;
      fill(label, number(done), total ? ` of ${number(total)}` : "", ` ${noun}`);
    }
  } catch (error) {
    const retry = button("Retry", () => exportFile(name, noun, chunks));
    fill(body, problem(error, retry), h("p", {}, "No file was saved."));
    fill(cancel, "Dismiss");
    return;
  }
  if (!dialog.open || !dialog.isConnected) return;
  dialog.close();
  download(name, new Blob(parts));
  flash([`Exported ${name}.`, ...warnings].join(" "), warnings.length > 0 ? "warning" : "success");
}
