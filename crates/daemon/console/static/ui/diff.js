// Shows the lines that differ between two texts.

import { h } from "./dom.js";

/** Beyond this many line pairs, the changed region is shown as one removal and one insertion. */
const COMPARISONS_MAX = 4_000_000;
const CONTEXT_LINES = 3;

/** @typedef {[mark: " " | "-" | "+", text: string]} Line */

/**
 * @param {string} before
 * @param {string} after
 */
export function diff(before, after) {
  const lines = compare(before ? before.split("\n") : [], after.split("\n"));
  const isShown = lines.map((_, index) =>
    lines.slice(Math.max(0, index - CONTEXT_LINES), index + CONTEXT_LINES + 1).some(([mark]) => mark !== " "),
  );
  const rows = lines.map(([mark, text], index) => {
    if (!isShown[index]) return isShown[index - 1] !== false && h("span", { class: "muted" }, "  ⋯\n");
    return h(mark === " " ? "span" : mark === "+" ? "ins" : "del", {}, `${mark} ${text}\n`);
  });
  return h("div", { class: "code diff" }, h("pre", { tabindex: 0, role: "group", "aria-label": "Changes" }, rows));
}

/**
 * Aligns two lists by their longest common subsequence.
 * @param {string[]} before
 * @param {string[]} after
 */
function compare(before, after) {
  const width = after.length + 1;
  const isSmall = before.length * after.length <= COMPARISONS_MAX;
  const common = new Uint16Array(isSmall ? (before.length + 1) * width : 0);
  /** @type {(i: number, j: number) => number} */
  const at = (i, j) => common[i * width + j] ?? 0;
  for (let i = before.length - 1; isSmall && i >= 0; i--) {
    for (let j = after.length - 1; j >= 0; j--) {
      common[i * width + j] = before[i] === after[j] ? at(i + 1, j + 1) + 1 : Math.max(at(i + 1, j), at(i, j + 1));
    }
  }
  /** @type {Line[]} */
  const lines = [];
  for (let i = 0, j = 0; i < before.length || j < after.length;) {
    if (before[i] === after[j]) {
      lines.push([" ", before[i++]]);
      j++;
    } else if (j === after.length || (i < before.length && at(i + 1, j) >= at(i, j + 1))) {
      lines.push(["-", before[i++]]);
    } else lines.push(["+", after[j++]]);
  }
  return lines;
}
