// Asks before the console discards a form that the user has edited. An element announces any other loss, such as work
// that the page drives or a secret that is shown once, with `data-leave-warning`.

import { confirmDiscard } from "../ui/dialog.js";
import { navigate, reload } from "./router.js";

/** A dialog stays in the page for a moment after it has closed. */
const NOT_CLOSED = ":not(dialog:not([open]) *)";
/** A tab without the focus holds this lock while it has something to lose. */
const UNSAVED_LOCK = "unsaved";

/** Marks the form of an `input` event. @param {Event} event */
export function markEdited({ target }) {
  if (target instanceof Element) target.closest("form")?.toggleAttribute("data-edited", true);
}

/** @param {ParentNode} scope */
export function announcedWarning(scope) {
  return scope.querySelector(`[data-leave-warning]${NOT_CLOSED}`)?.getAttribute("data-leave-warning") ?? undefined;
}

/** Returns what leaving the view or a dialog would cost, if anything. @param {ParentNode} [scope] */
export function leaveWarning(scope = document) {
  const isEdited = scope.querySelector(`form[data-edited]${NOT_CLOSED}`);
  return announcedWarning(scope) ?? (isEdited ? "Your changes have not been saved." : undefined);
}

/** Runs `leave`, after asking the user if that would cost anything. @param {() => unknown} leave */
export function confirmLeaving(leave) {
  const warning = leaveWarning();
  if (warning) confirmDiscard("Leave this page?", warning, "Leave", leave);
  else leave();
}

/** Tells the other tabs whenever this one has something to lose, until it has the focus again. */
export function announceUnsaved() {
  /** @type {PromiseWithResolvers<void> | undefined} */
  let lock;
  function update() {
    if (!leaveWarning()) {
      lock?.resolve();
      lock = undefined;
    } else if (!lock) {
      lock = Promise.withResolvers();
      const released = lock.promise;
      navigator.locks.request(UNSAVED_LOCK, { mode: "shared" }, () => released);
    }
  }
  // A late response can bring a secret, and another tab can replace the view.
  const observer = new MutationObserver(update);
  const attributeFilter = ["open", "data-edited", "data-leave-warning"];
  observer.observe(document.body, { subtree: true, childList: true, attributeFilter });
  function stop() {
    observer.disconnect();
    lock?.resolve();
  }
  addEventListener("focus", stop, { once: true });
  update();
}

/** As `confirmLeaving`, for a change of the session, which all tabs share. @param {() => unknown} leave */
export async function confirmLeavingEverywhere(leave) {
  const { held = [] } = await navigator.locks.query();
  if (!held.some(({ name }) => name === UNSAVED_LOCK)) return confirmLeaving(leave);
  const warning = "Another tab has unsaved changes, or a secret that is shown only once.";
  confirmDiscard("Leave all tabs?", [leaveWarning(), warning].filter(Boolean).join(" "), "Leave", leave);
}

export const confirmReload = () => confirmLeaving(reload);

/** @param {BeforeUnloadEvent} event */
export function confirmUnload(event) {
  if (leaveWarning()) event.preventDefault();
}

/**
 * Returns whether the view may change. If not, it restores the address and asks the user.
 * @param {HashChangeEvent} event The console's own events follow a saved change, and are never stopped.
 */
export function mayLeave({ isTrusted, oldURL, newURL }) {
  if (!isTrusted || !leaveWarning()) return true;
  history.pushState(null, "", oldURL);
  confirmLeaving(() => navigate(new URL(newURL).hash || "#/"));
  return false;
}
