// A field for one resource, with suggestions. A user who may not list the resources can still type a value.

import { rowButton } from "./buttons.js";
import { emptyState } from "./content.js";
import { h } from "./dom.js";
import { field, input } from "./fields.js";
import { TYPING_PAUSE_MILLISECONDS } from "./filters.js";
import { pagedTable } from "./table.js";

/** @typedef {{ name: string, value: string, detail?: Child }} Suggestion */

const PAGE_SIZE = 5;

/**
 * @param {string} label
 * @param {string} hint
 * @param {(text: string) => AsyncGenerator<Suggestion[], Suggestion[]>} suggest
 * @param {import("./dom.js").Attributes} [attributes]
 * @param {() => void} [onChoose] Called after a suggestion has filled the field.
 */
export function picker(label, hint, suggest, attributes = {}, onChoose) {
  const control = input({ required: true, ...attributes });
  const value = () => control.value.trim();
  let timer = 0;
  /** @param {Suggestion} suggestion */
  function choose(suggestion) {
    control.value = suggestion.value;
    control.dispatchEvent(new Event("input", { bubbles: true }));
    clearTimeout(timer);
    control.focus();
    onChoose?.();
  }
  const list = pagedTable({
    label: "Suggestions",
    columns: [
      ["Name", ({ name, detail }) => [name, h("small", {}, detail)]],
      ["Actions", (suggestion) => rowButton("Select", suggestion.name, () => choose(suggestion)), "shrink"],
    ],
    source: () => suggest(value()),
    empty: () => emptyState("No suggestions"),
    pageSize: PAGE_SIZE,
  });
  control.addEventListener("input", () => {
    clearTimeout(timer);
    timer = setTimeout(() => control.isConnected && list.refresh(), TYPING_PAUSE_MILLISECONDS);
  });
  return { element: [field(label, control, hint), list.element], control, value };
}
