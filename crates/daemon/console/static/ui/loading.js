// Content that arrives later. Each part of a page loads and fails on its own.

import { button } from "./buttons.js";
import { fill, h } from "./dom.js";
import { problem, unknown } from "./problem.js";
import { orDash } from "./content.js";

export function skeleton() {
  return h("div", { class: "skeleton" }, h("span", { class: "visually-hidden" }, "Loading"), h("i"), h("i"), h("i"));
}

/** A block whose content can be loaded repeatedly. A slow response never replaces a newer one. */
export function slot() {
  const element = h("div", { class: "slot" });
  let generation = 0;
  /** @param {() => Child | Promise<Child>} load */
  async function show(load) {
    const mine = ++generation;
    element.ariaBusy = "true";
    fill(element, skeleton());
    const content = await (async () => load())().catch((error) =>
      problem(
        error,
        button("Retry", () => show(load)),
      ),
    );
    if (mine !== generation) return;
    element.ariaBusy = null;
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
  });
  return element;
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
