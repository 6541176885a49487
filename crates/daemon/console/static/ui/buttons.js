// Buttons, links and menus.

import { opens, shownIf, whenAnswered } from "../app/offers.js";
import { fill, h, uniqueId } from "./dom.js";
import { icon } from "./icons.js";

/** @typedef {"normal" | "primary" | "danger" | "plain"} Variant */

const COPIED_MILLISECONDS = 2000;

/**
 * Suppresses the second click of a double click, which could land on whatever the first one revealed.
 * @param {MouseEvent} event
 */
export function ignoreDoubleClick(event) {
  if (event.detail < 2) return;
  event.preventDefault();
  event.stopPropagation();
}

/**
 * @param {Child} label
 * @param {() => unknown} onclick
 * @param {Variant} [variant]
 */
export function button(label, onclick, variant = "normal") {
  return h("button", { type: "button", class: `button ${variant}`, onclick }, label);
}

/**
 * A button in a table row. Its accessible name includes the row's subject.
 * @param {string} label
 * @param {string} subject
 * @param {() => unknown} onclick
 */
export function rowButton(label, subject, onclick) {
  return h("button", { type: "button", class: "link-button", "aria-label": `${label} ${subject}`, onclick }, label);
}

/**
 * @param {import("./icons.js").IconName} name
 * @param {string} label
 * @param {() => unknown} onclick
 */
export function iconButton(name, label, onclick) {
  return h("button", { type: "button", class: "icon-button", "aria-label": label, title: label, onclick }, icon(name));
}

/**
 * @param {string} label
 * @param {Variant} [variant]
 */
export function submitButton(label, variant = "primary") {
  return h("button", { type: "submit", class: `button ${variant}` }, label);
}

/**
 * A link, which becomes plain text if the person may not open its page.
 * @param {Child} label
 * @param {string} href
 */
export function link(label, href) {
  const element = h("a", { href }, label);
  return whenAnswered(element, opens(href), (isOffered) => isOffered || element.removeAttribute("href"));
}

/**
 * A button that opens a page. It is hidden if the person may not open that page.
 * @param {string} label
 * @param {string} href
 * @param {Variant} [variant]
 */
export function linkButton(label, href, variant = "normal") {
  return shownIf(h("a", { href, class: `button ${variant}` }, label), opens(href));
}

/**
 * @param {string} subject
 * @param {() => string} text
 */
export function copyButton(subject, text) {
  const outcome = h("span", { class: "visually-hidden", role: "status" });
  const control = iconButton("copy", `Copy ${subject}`, async () => {
    const isCopied = await navigator.clipboard.writeText(text()).then(
      () => true,
      () => false,
    );
    fill(control, icon(isCopied ? "check" : "danger"));
    fill(outcome, isCopied ? "Copied" : "The browser denied access to the clipboard");
    setTimeout(() => {
      fill(control, icon("copy"));
      fill(outcome);
    }, COPIED_MILLISECONDS);
  });
  return h("span", { class: "copy" }, control, outcome);
}

/**
 * Saves bytes as a file.
 * @param {string} name
 * @param {BlobPart} content
 */
export function download(name, content) {
  const href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  h("a", { href, download: name }).click();
  URL.revokeObjectURL(href);
}

/**
 * A button that discloses links and buttons. The browser closes the popover on Escape and on an outside click.
 * It is hidden if no item is offered.
 * @param {Child} label
 * @param {Child[]} items
 */
export function menu(label, ...items) {
  const id = uniqueId();
  const trigger = h("button", { type: "button", class: "button", popovertarget: id }, label, icon("down"));
  const popover = h("div", { id, class: "menu", popover: "auto" }, items);
  popover.addEventListener("beforetoggle", () => {
    const { bottom, right } = trigger.getBoundingClientRect();
    popover.style.setProperty("--top", `${bottom + window.scrollY}px`);
    popover.style.setProperty("--right", `${document.documentElement.clientWidth - right}px`);
  });
  // Capturing closes the menu before an item opens a dialog, so that the dialog returns the focus to the trigger.
  popover.addEventListener(
    "click",
    ({ target }) => target instanceof Element && target.closest("a, button") && popover.hidePopover(),
    true,
  );
  return h("div", { class: "menu-anchor", hidden: !items.some(Boolean) }, trigger, popover);
}

/**
 * @param {Child} label
 * @param {() => unknown} onclick
 */
export function menuItem(label, onclick) {
  return h("button", { type: "button", onclick }, label);
}
