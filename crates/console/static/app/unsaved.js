// Asks before a link, the Back button or a reload discards a form that the user has edited.

import { button } from "../ui/buttons.js";
import { note } from "../ui/content.js";
import { openDialog } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import { navigate } from "./router.js";

const hasUnsavedInput = () => document.querySelector("form[data-edited]") !== null;

/** @param {BeforeUnloadEvent} event */
export function confirmUnload(event) {
  if (hasUnsavedInput()) event.preventDefault();
}

/**
 * Returns whether the view may change. If not, it restores the address and asks the user.
 * @param {HashChangeEvent} event The console's own events follow a saved change, and are never stopped.
 */
export function mayLeave({ isTrusted, oldURL, newURL }) {
  if (!isTrusted || !hasUnsavedInput()) return true;
  history.pushState(null, "", oldURL);
  const leave = button("Leave", () => navigate(new URL(newURL).hash || "#/"), "danger");
  openDialog("Leave this page?", (close) =>
    h(
      "div",
      { class: "form" },
      note("Your changes have not been saved."),
      h("div", { class: "form-actions" }, button("Stay", close), leave),
    ),
  );
  return false;
}
