// Forms that submit once, keep their input after an error, and show the error beside their buttons.

import { ApiError, isOutcomeUnknown } from "../api/error.js";
import { may } from "../app/own-access.js";
import { href } from "../app/router.js";
import { confirmReload, markEdited } from "../app/unsaved.js";
import { button, ignoreDoubleClick } from "./buttons.js";
import { fill, h } from "./dom.js";
import { faultsOf } from "./faults.js";
import { showError, validate } from "./fields.js";
import { InputError, problem } from "./problem.js";

/**
 * @param {object} options
 * @param {Child} options.content
 * @param {Child} options.actions Includes the submit button.
 * @param {() => unknown} options.submit What it throws is shown in the form.
 */
export function form({ content, actions, submit }) {
  const feedback = h("div", { class: "form-feedback" });
  const buttons = h("div", { class: "form-actions" }, actions);
  const element = h(
    "form",
    { class: "form", novalidate: true, onsubmit },
    h("div", { class: "stack" }, content),
    feedback,
    buttons,
  );
  buttons.addEventListener("click", ignoreDoubleClick, true);
  let isLocked = false;
  /** @type {import("./faults.js").Fault[]} */
  let faults = [];

  /** @param {"locked" | "unlocked"} state */
  function setLock(state) {
    isLocked = state === "locked";
    buttons.querySelector("[type=submit]")?.setAttribute("aria-disabled", String(isLocked));
  }

  function unlock() {
    fill(feedback);
    setLock("unlocked");
  }

  /** @param {SubmitEvent} event */
  async function onsubmit(event) {
    event.preventDefault();
    if (isLocked) return;
    for (const { control } of faults) if (control) showError(control, "");
    if (!validate(element)) return;
    fill(feedback);
    setLock("locked");
    element.ariaBusy = "true";
    try {
      await submit();
      unlock();
    } catch (error) {
      // A change that might have been made stays locked until the user decides to repeat it.
      if (!isOutcomeUnknown(error)) unlock();
      faults = faultsOf(error, element);
      for (const { control, remedy = "The server did not accept this value." } of faults) {
        if (control) showError(control, remedy);
      }
      fill(feedback, problem(error, error instanceof ApiError && isLocked && recoveryActions(error, unlock), faults));
      feedback.scrollIntoView({ block: "center" });
    } finally {
      element.ariaBusy = null;
    }
  }
  return element;
}

/**
 * Parses a JSON object that the user typed.
 * @param {string} subject Such as "policy".
 * @param {string} text
 * @throws {InputError}
 */
export function parseJsonInput(subject, text) {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new InputError(`The ${subject} is not valid JSON`, error instanceof Error ? error.message : "");
  }
}

/**
 * @param {ApiError} error
 * @param {() => void} unlock
 */
function recoveryActions(error, unlock) {
  const audit = href(["audit"], { operation: error.details.operation?.split(":")[1] });
  return [
    may("cloudtrail:LookupEvents") && h("a", { class: "button", href: audit, target: "_blank" }, "Check event history"),
    button("Reload page", confirmReload),
    button("Allow another attempt", unlock),
  ];
}

/**
 * Makes the console ask before it leaves this form once it has been edited.
 * @param {HTMLFormElement} element
 */
export function protectInput(element) {
  element.addEventListener("input", markEdited);
  return element;
}
