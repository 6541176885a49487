// Asks before a link, the Back button or a reload discards a form that the user has edited, or stops work that
// the page drives. An element announces such work with `data-leave-warning`.

import { button } from "../ui/buttons.js";
import { note } from "../ui/content.js";
import { openDialog } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import { navigate } from "./router.js";

/** Returns what leaving the view would cost, if anything. */
function leaveWarning() {
  if (document.querySelector("form[data-edited]")) return "Your changes have not been saved.";
  return document.querySelector("[data-leave-warning]")?.getAttribute("data-leave-warning");
}

/** @param {BeforeUnloadEvent} event */
export function confirmUnload(event) {
  if (leaveWarning()) event.preventDefault();
}

/**
 * Returns whether the view may change. If not, it restores the address and asks the user.
 * @param {HashChangeEvent} event The console's own events follow a saved change, and are never stopped.
 */
export function mayLeave({ isTrusted, oldURL, newURL }) {
  const warning = leaveWarning();
  if (!isTrusted || !warning) return true;
  history.pushState(null, "", oldURL);
  const leave = button("Leave", () => navigate(new URL(newURL).hash || "#/"), "danger");
  openDialog("Leave this page?", (close) =>
    h("div", { class: "form" }, note(warning), h("div", { class: "form-actions" }, button("Stay", close), leave)),
  );
  return false;
}
