// Tables. A paged table requests only as much of a list as it shows, and renders cells only for visible rows.

import { isDenied } from "../api/error.js";
import { button, iconButton, rowButton } from "./buttons.js";
import { orDash } from "./content.js";
import { fill, h } from "./dom.js";
import { number } from "./format.js";
import { keepFresh, pausedSearch, skeleton } from "./loading.js";
import { problem } from "./problem.js";

/**
 * @template T
 * @typedef {[header: string, cell: (row: T) => Child, className?: string]} Column
 */

/**
 * @template T
 * @typedef {object} PagedOptions
 * @property {string} label
 * @property {Column<T>[]} columns
 * @property {() => AsyncGenerator<T[], T[]>} source
 * @property {() => Child} empty
 * @property {Child} [toolbar]
 * @property {() => number} [total] The length of the list, if the server has counted it.
 * @property {number} [pageSize]
 * @property {number} [requestsMax] Requests after which a sparse search pauses until the user continues it.
 * @property {boolean} [isLive] Reads the list again at intervals. Its rows must be plain data.
 */

export const PAGE_SIZE = 20;

/**
 * A table of rows that are already known.
 * @template T
 * @param {string} label
 * @param {Column<T>[]} columns
 * @param {T[]} rows
 * @param {Child} [empty]
 */
export function table(label, columns, rows, empty) {
  if (rows.length === 0) return empty;
  return frame(
    label,
    columns,
    h(
      "tbody",
      {},
      rows.map((row) => tableRow(columns, row)),
    ),
  );
}

/**
 * @template T
 * @param {PagedOptions<T>} options
 * @returns {{ element: HTMLElement, refresh: () => void }}
 */
export function pagedTable(options) {
  const { label, columns, source, empty, toolbar, pageSize = PAGE_SIZE, requestsMax = Infinity } = options;
  const body = h("tbody");
  const grid = frame(label, columns, body);
  const message = h("div", { class: "table-message" });
  const footer = pagination(pageSize, show);
  const element = h(
    "div",
    { class: "paged-table" },
    toolbar && h("div", { class: "toolbar" }, toolbar),
    grid,
    message,
    footer.element,
  );
  explainUnknown(body, grid, () => refresh());
  let list = cursor(source());
  let start = 0;
  let generation = 0;

  /** @param {Child} content Shown below the rows. */
  function draw(content) {
    const visible = list.rows.slice(start, start + pageSize);
    body.append(...visible.slice(body.rows.length).map((row) => tableRow(columns, row)));
    footer.update(start, list.rows.length, list.isDone ? list.rows.length : options.total?.());
    grid.hidden = footer.element.hidden = visible.length === 0;
    fill(message, content);
  }

  /** Reads until one row beyond the page is known, so that Next never leads to an empty page. */
  async function load() {
    const mine = ++generation;
    const isWanted = () => !list.isDone && list.rows.length <= start + pageSize;
    element.ariaBusy = "true";
    for (let requests = 0; isWanted() && requests < requestsMax; requests++) {
      draw(body.rows.length < pageSize && skeleton());
      await list.advance();
      if (mine !== generation) return;
      if (!element.isConnected && requests > 0) break;
    }
    element.ariaBusy = null;
    if (list.error) draw(problem(list.error, button("Retry", refresh)));
    else if (isWanted()) draw(pausedSearch(load));
    else draw(list.rows.length === 0 && empty());
  }

  /** @param {number} first */
  function show(first) {
    start = first;
    fill(body);
    load();
  }

  function refresh() {
    list = cursor(source());
    show(0);
  }

  /** Reads in the background, and leaves an unchanged page as it is, so that the focus stays. */
  async function update() {
    if (element.ariaBusy || isDenied(list.error)) return;
    const [mine, current] = [generation, cursor(source())];
    while (!current.isDone && current.rows.length <= start + pageSize) await current.advance();
    if (mine !== generation || snapshot(current) === snapshot(list)) return;
    list = current;
    show(start < list.rows.length ? start : 0);
  }

  load();
  if (options.isLive) keepFresh(element, update);
  return { element, refresh };
}

/** The buttons and links of one row. @param {Child[]} actions */
export const rowActions = (...actions) => h("span", { class: "row-actions" }, actions);

/**
 * Names the causes of unknown cells once, above the table.
 * @param {HTMLElement} body
 * @param {HTMLElement} grid
 * @param {() => void} retry
 */
function explainUnknown(body, grid, retry) {
  const summary = h("p", { class: "description table-note" });
  grid.before(summary);
  new MutationObserver(() => {
    const causes = new Set([...body.querySelectorAll(".unknown")].map((cell) => cell.getAttribute("title")));
    fill(
      summary,
      causes.size > 0 && `Some values are unknown: ${[...causes].join("; ")}. `,
      body.querySelector(".failed") && rowButton("Retry", "the unknown values", retry),
    );
  }).observe(body, { childList: true, subtree: true });
}

/**
 * @param {number} pageSize
 * @param {(first: number) => void} onPage Receives the index of the first row to show.
 */
function pagination(pageSize, onPage) {
  let start = 0;
  const range = h("span", { role: "status" });
  const previous = iconButton("previous", "Previous page", () => start > 0 && onPage(start - pageSize));
  const next = iconButton("next", "Next page", () => next.ariaDisabled !== "true" && onPage(start + pageSize));
  /** @type {(first: number, known: number, total?: number) => void} */
  function update(first, known, total) {
    start = first;
    const last = Math.min(first + pageSize, known);
    fill(
      range,
      `${number(first + 1)}–${number(last)} of ${number(Math.max(known, total ?? 0))}${total === undefined ? "+" : ""}`,
    );
    previous.ariaDisabled = String(first === 0);
    next.ariaDisabled = String(last === known);
  }
  return { element: h("div", { class: "table-footer" }, range, previous, next), update };
}

/**
 * The rows that a list has yielded so far.
 * @template T
 * @param {AsyncGenerator<T[], T[]>} source
 */
function cursor(source) {
  const list = {
    rows: /** @type {T[]} */ ([]),
    isDone: false,
    error: /** @type {unknown} */ (undefined),
    async advance() {
      try {
        const { done, value } = await source.next();
        // A generator that has already ended returns undefined.
        list.rows.push(...(value ?? []));
        list.isDone = Boolean(done);
      } catch (error) {
        Object.assign(list, { error, isDone: true });
      }
    },
  };
  return list;
}

/** @param {{ rows: unknown[], isDone: boolean, error: unknown }} list */
const snapshot = ({ rows, isDone, error }) => JSON.stringify([rows, isDone, String(error)]);

/**
 * @template T
 * @param {string} label
 * @param {Column<T>[]} columns
 * @param {HTMLElement} body
 */
function frame(label, columns, body) {
  const headers = columns.map(([header, , className]) => h("th", { scope: "col", class: className }, header));
  return h(
    "div",
    { class: "table", tabindex: 0, role: "group", "aria-label": label },
    h("table", { "aria-label": label }, h("thead", {}, h("tr", {}, headers)), body),
  );
}

/**
 * @template T
 * @param {Column<T>[]} columns
 * @param {T} row
 */
function tableRow(columns, row) {
  const cells = columns.map(([header, cell, className]) =>
    h("td", { "data-label": header, class: className }, h("div", {}, orDash(cell(row)))),
  );
  return h("tr", {}, cells);
}
