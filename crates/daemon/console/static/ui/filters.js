// Search boxes and selectors whose values are kept in the address.

import { mapPages } from "../api/pages.js";
import { parameter, setParameters } from "../app/router.js";
import { iconButton } from "./buttons.js";
import { emptyState } from "./content.js";
import { h } from "./dom.js";
import { select } from "./fields.js";
import { icon } from "./icons.js";
import { pagedTable } from "./table.js";

export const TYPING_PAUSE_MILLISECONDS = 150;

/** Returns a function that runs `action` once its calls have paused. @param {() => unknown} action */
export function afterTyping(action) {
  let timer = 0;
  return () => {
    clearTimeout(timer);
    timer = setTimeout(action, TYPING_PAUSE_MILLISECONDS);
  };
}

/**
 * Calls `onSearch` on Enter, and after a pause in typing.
 * @param {string} label
 * @param {string} value
 * @param {(text: string) => void} onSearch
 */
export function searchBox(label, value, onSearch) {
  let searched = value;
  const search = () => {
    const text = input.value.trim();
    if (text === searched || !input.isConnected) return;
    searched = text;
    onSearch(text);
  };
  const input = h("input", {
    type: "search",
    value,
    placeholder: label,
    "aria-label": label,
    spellcheck: "false",
    autocomplete: "off",
  });
  input.addEventListener("input", afterTyping(search));
  // A button such as Export acts on what the box shows.
  input.addEventListener("blur", search);
  input.addEventListener("keydown", (event) => {
    if (event.key !== "Enter") return;
    event.preventDefault();
    search();
  });
  return h("div", { class: "search" }, icon("search"), input);
}

/**
 * A search box for the parameter `search`.
 * @param {string} label
 * @param {() => void} onChange
 */
export function searchFilter(label, onChange) {
  return searchBox(label, parameter("search"), (search) => {
    setParameters({ search });
    onChange();
  });
}

/**
 * A selector for one parameter. Its `value` is always one of the options.
 * @param {string} label
 * @param {string} name
 * @param {[value: string, label: string][]} options
 * @param {() => void} onChange
 */
export function selectFilter(label, name, options, onChange, fallback = options[0][0]) {
  const wanted = parameter(name, fallback);
  const control = select(options, options.some(([value]) => value === wanted) ? wanted : fallback);
  control.ariaLabel = label;
  control.addEventListener("change", () => {
    setParameters({ [name]: control.value === fallback ? undefined : control.value });
    onChange();
  });
  return control;
}

/** @param {() => void} onRefresh */
export function refreshButton(onRefresh) {
  return iconButton("refresh", "Refresh", onRefresh);
}

/**
 * Returns whether `text` contains `search`, ignoring case.
 * @param {string} text
 * @param {string} search
 */
export function matches(text, search) {
  return text.toLowerCase().includes(search.toLowerCase());
}

/** @param {string} search */
export function noMatches(search) {
  return emptyState("No matches", `Nothing matches “${search}”.`);
}

/**
 * A paged table with a search box that filters its rows by their `text`.
 * @template T
 * @param {import("./table.js").PagedOptions<T> & { searchLabel: string, text: (row: T) => string }} options
 */
export function searchableTable(options) {
  const refresh = () => list.refresh();
  /** @param {T[]} rows */
  const filter = (rows) => rows.filter((row) => matches(options.text(row), parameter("search")));
  /** @type {ReturnType<typeof pagedTable>} */
  const list = pagedTable({
    ...options,
    source: () => mapPages(options.source(), filter),
    empty: () => (parameter("search") ? noMatches(parameter("search")) : options.empty()),
    toolbar: [searchFilter(options.searchLabel, refresh), options.toolbar, refreshButton(refresh)],
  });
  return list;
}
