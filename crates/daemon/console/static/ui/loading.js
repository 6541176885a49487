// Content that arrives later. Each part of a page loads and fails on its own.

import { confirmReload } from "../app/unsaved.js";
import { button, rowButton } from "./buttons.js";
import { fill, h } from "./dom.js";
import { problem, unknown } from "./problem.js";
import { card, orDash, page } from "./content.js";

const FRESH_MILLISECONDS = 10_000;

export function skeleton() {
  return h("div", { class: "skeleton" }, h("span", { class: "visually-hidden" }, "Loading"), h("i"), h("i"), h("i"));
}

/**
 * Opens `address` in place of the view at `from`, unless the user has left that. Returns the page to show meanwhile.
 * @param {string} from
 * @param {string} title
 * @param {string} address
 */
export function redirect(from, title, address) {
  if (location.hash === from) location.replace(address);
  return page({ title }, h("div", { "aria-busy": "true" }, card(skeleton())));
}

/** A block whose content can be loaded repeatedly. A slow response never replaces a newer one. */
export function slot() {
  const element = h("div", { class: "slot" });
  let generation = 0;
  /** @param {() => Child | Promise<Child>} load */
  async function show(load) {
    const mine = ++generation;
    element.ariaBusy = "true";
    // What follows the block stays in place while it loads.
    element.style.minHeight = `${element.offsetHeight}px`;
    fill(element, skeleton());
    const content = await (async () => load())().catch((error) =>
      problem(
        error,
        button("Retry", () => show(load)),
      ),
    );
    if (mine !== generation) return;
    element.ariaBusy = null;
    element.style.minHeight = "";
    fill(element, content);
  }
  return { element, show };
}

/**
 * A block that shows a placeholder, then its content or an error.
 * @param {() => Promise<Child>} load
 */
export function loaded(load) {
  const { element, show } = slot();
  show(load);
  return element;
}

/**
 * A value in a table cell or a property. If it cannot be read, it is "Unknown".
 * @param {Promise<Child>} value
 */
export function lazy(value) {
  const element = h("span", { "aria-busy": "true" }, h("i", { class: "placeholder" }));
  value.then(orDash, unknown).then((content) => {
    element.ariaBusy = null;
    fill(element, content);
    // A paged table has one button for all its cells, and a dialog reads its values each time it opens.
    if (element.querySelector(".failed") && !element.closest(".paged-table, dialog")) {
      element.append(" ", rowButton("Retry", "this page", confirmReload));
    }
  });
  return element;
}

/**
 * Reads a long search, and passes on what is known after each response. Returns the block that shows its progress.
 * @template T
 * @param {() => AsyncGenerator<T, T>} start Each value includes the earlier ones.
 * @param {(known: T, isComplete: boolean) => void} onProgress
 * @param {number} [requestsMax] Requests after which the search pauses until the user continues it.
 */
export function searchProgress(start, onProgress, requestsMax = Infinity) {
  const element = h("div", { class: "table-notes" });
  let source = start();

  async function load() {
    element.ariaBusy = "true";
    fill(element, skeleton());
    try {
      let isComplete = false;
      for (let requests = 0; !isComplete && requests < requestsMax; requests++) {
        const { done, value } = await source.next();
        isComplete = Boolean(done);
        onProgress(value, isComplete);
        if (!element.isConnected) break;
      }
      fill(element, !isComplete && pausedSearch(load));
    } catch (error) {
      source = start();
      fill(element, problem(error, button("Retry", load)));
    }
    element.ariaBusy = null;
  }

  load();
  return element;
}

/** @param {() => unknown} resume */
export function pausedSearch(resume) {
  return h("div", { class: "more" }, "The search has not reached the end yet.", button("Continue search", resume));
}

/**
 * Repeats `update` while the view of `element` is open and visible.
 * @param {HTMLElement} element
 * @param {() => Promise<unknown>} update
 */
export function keepFresh(element, update) {
  setTimeout(async () => {
    // The view of an expired session is detached from the document, but stays in its frame.
    if (!element.closest("main")) return;
    if (element.isConnected && !document.hidden) await update();
    keepFresh(element, update);
  }, FRESH_MILLISECONDS);
}

/**
 * Lets several parts of a page use one response. A failure is not kept, so Retry sends the request again.
 * @template T
 * @param {() => Promise<T>} load
 */
export function shared(load) {
  /** @type {Promise<T> | undefined} */
  let response;
  return () =>
    (response ??= load().catch((error) => {
      response = undefined;
      throw error;
    }));
}
