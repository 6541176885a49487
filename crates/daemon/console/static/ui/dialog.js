// Modal dialogs, and the dialog that confirms a change.

import { cliCommand } from "../api/cli.js";
import { reload, route } from "../app/router.js";
import { announcedWarning, leaveWarning, markEdited } from "../app/unsaved.js";
import { button, iconButton, submitButton } from "./buttons.js";
import { codeBlock, disclosure, note } from "./content.js";
import { fill, h, uniqueId } from "./dom.js";
import { flash, flashArea } from "./flash.js";
import { form } from "./form.js";
import { sharesChoice } from "./shares.js";

// Browsers close a dialog at a repeated Escape even if its `cancel` event is prevented.
addEventListener("keydown", (event) => {
  const dialog = event.key === "Escape" && [...document.querySelectorAll("dialog[open]")].at(-1);
  if (!dialog) return;
  event.preventDefault();
  dialog.dispatchEvent(new Event("cancel"));
});

/**
 * Opens a dialog in place of any other. It is removed when it closes, and when the view changes.
 * @param {string} title
 * @param {(close: () => void) => Child} content
 */
export function openDialog(title, content) {
  return showDialog(title, content, "dialog");
}

/**
 * Asks before something is lost. Any other dialog stays open below the question.
 * @param {string} title
 * @param {string} warning
 * @param {string} label
 * @param {() => unknown} discard
 */
export function confirmDiscard(title, warning, label, discard) {
  function confirm() {
    dialog.close();
    discard();
  }
  /** @param {() => void} close */
  const content = (close) =>
    h(
      "div",
      { class: "form" },
      note(warning),
      h("div", { class: "form-actions" }, button("Stay", close), button(label, confirm, "danger")),
    );
  const dialog = showDialog(title, content, "dialog.question");
  dialog.classList.add("question");
}

/**
 * @param {string} title
 * @param {(close: () => void) => Child} content
 * @param {"dialog" | "dialog.question"} replaced Selects the dialogs that close.
 */
function showDialog(title, content, replaced) {
  const id = uniqueId();
  // After a change whose outcome is unknown, the form stays locked, and the view must be read again.
  const isInDoubt = () => Boolean(dialog.querySelector("[type=submit][aria-disabled=true]"));
  function discard() {
    dialog.close();
    if (isInDoubt() && !leaveWarning()) reload();
  }
  /** @param {string | undefined} warning */
  function closeAfter(warning) {
    if (dialog.querySelector("form[aria-busy]")) return;
    if (warning && !isInDoubt()) confirmDiscard("Close this dialog?", warning, "Close anyway", discard);
    else discard();
  }
  // A button such as Cancel says what becomes of the input, while Escape can be pressed by mistake.
  const close = () => closeAfter(announcedWarning(dialog));
  const dismiss = () => closeAfter(leaveWarning(dialog));

  const dialog = h("dialog", { "aria-labelledby": id, oninput: markEdited });
  dialog.addEventListener("close", () => dialog.remove());
  dialog.addEventListener("cancel", (event) => {
    event.preventDefault();
    dismiss();
  });
  fill(
    dialog,
    h("h2", { id }, title),
    h("div", { class: "dialog-body" }, content(close)),
    iconButton("close", "Close", dismiss),
  );
  document.querySelectorAll("dialog").forEach((other) => other.matches(replaced) && other.close());
  // After the session has expired, a late result, such as a new access key, waits in the suspended view.
  flashArea.closest("main")?.append(dialog);
  if (dialog.isConnected) dialog.showModal();
  return dialog;
}

/**
 * Shows the AWS CLI commands for changes, and updates them as the user edits the enclosing form.
 * @param {() => Change[]} changes
 */
export function commandPreview(changes) {
  const target = h("div");
  const element = disclosure("AWS CLI command", target);
  function update() {
    try {
      const commands = changes().map((change) => cliCommand(change, route().region));
      fill(target, commands.length > 0 ? codeBlock("AWS CLI command", commands.join("\n")) : "Nothing has changed.");
    } catch {
      fill(target, "The command appears when the form is complete.");
    }
  }
  element.addEventListener("toggle", () => {
    // Adding the same listener again has no effect.
    element.closest("form")?.addEventListener("input", update);
    update();
  });
  return element;
}

/**
 * @typedef {object} ChangeDialog
 * @property {string} title
 * @property {Child} content
 * @property {string} confirm The label of the submit button.
 * @property {"primary" | "danger"} [variant]
 * @property {() => Promise<unknown>} [prepare] Completes the input before `changes` reads it.
 * @property {() => Change[]} changes Sent in order. Of several, all but the last must be safe to repeat.
 * @property {() => Promise<unknown>} [check] Runs first, and throws to prevent the changes.
 * @property {(region: string) => Promise<string | void>} [send] Sends the changes itself. It can return a warning to
 *   show instead of `success`.
 * @property {string} success
 * @property {(response: any) => void} [then] Receives the last response. The default reloads the view.
 */

/** @param {ChangeDialog} options */
export function confirmChange({
  title,
  content,
  confirm,
  variant,
  prepare,
  changes,
  check,
  send,
  success,
  then = reload,
}) {
  const { region } = route();
  const shares = sharesChoice();
  const dialog = openDialog(title, (close) =>
    form({
      content: [content, shares.element, commandPreview(changes)],
      actions: [button("Cancel", close, "plain"), submitButton(confirm, variant)],
      async submit() {
        await prepare?.();
        const requests = changes();
        await check?.();
        let response, warning;
        if (send) warning = await send(region);
        else {
          for (const change of requests) {
            const sent = await shares.send(change, region);
            response = sent.response;
            if (sent.notes.length > 0) warning = [warning ?? success, ...sent.notes].join(" ");
          }
        }
        dialog.close();
        then(response);
        if (warning) flash(warning, "warning");
        else flash(success);
      },
    }),
  );
}
