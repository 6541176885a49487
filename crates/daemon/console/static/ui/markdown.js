// The Markdown of text widgets: headings, lists, paragraphs, code, emphasis and web links. Everything else stays text.

import { h } from "./dom.js";

const INLINE = /(`[^`]+`|\*\*[^*]+\*\*|\*[^*\s][^*]*\*|\[[^[\]]+\]\(https?:\/\/[^\s()]+\))/;
const LIST_ITEM = /^\s*(?:[-*+]|\d+\.)\s+/;

/** @param {string} text */
export function markdown(text) {
  const parts = text
    .split(/^```.*$/m)
    .map((part, index) => (index % 2 === 1 ? h("pre", {}, part.trim()) : blocks(part)));
  return h("div", { class: "markdown" }, parts);
}

/** @param {string} text */
function blocks(text) {
  const separated = text.replace(/^#{1,6} .*$/gm, "\n$&\n");
  return separated.split(/\n\s*\n/).map((block) => {
    const lines = block.trim().split("\n");
    const heading = /^#{1,6} (.*)/.exec(lines[0]);
    if (heading) return h("h2", {}, inline(heading[1]));
    if (!lines.every((line) => LIST_ITEM.test(line))) return lines[0] && h("p", {}, inline(lines.join(" ")));
    return h(
      /^\d/.test(lines[0]) ? "ol" : "ul",
      {},
      lines.map((line) => h("li", {}, inline(line.replace(LIST_ITEM, "")))),
    );
  });
}

/** @param {string} text */
function inline(text) {
  return text.split(INLINE).map((part, index) => {
    if (index % 2 === 0) return part;
    if (part.startsWith("`")) return h("code", {}, part.slice(1, -1));
    if (part.startsWith("**")) return h("strong", {}, part.slice(2, -2));
    if (part.startsWith("*")) return h("em", {}, part.slice(1, -1));
    const [label, href] = part.slice(1, -1).split("](");
    return h("a", { href, title: href, target: "_blank", rel: "noopener noreferrer" }, label);
  });
}
