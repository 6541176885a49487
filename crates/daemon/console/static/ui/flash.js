// Messages at the top of the page. Confirmations disappear with the view.

import { iconButton } from "./buttons.js";
import { notice } from "./content.js";
import { fill, h } from "./dom.js";

export const flashArea = h("div", { class: "flash", role: "status" });
/** Stays until it is dismissed, because the change that fills it often opens another view. */
export const failureArea = h("div", { class: "flash", role: "alert" });

addEventListener("uncopied", () => {
  const element = notice(
    "danger",
    "The change is in effect, but has no copy",
    "The server could not write it to its backup journal, so a standby does not apply it, and a recovery would " +
      "undo it. Tell the server's operator, and repeat the change after a recovery or a promotion.",
  );
  element.append(iconButton("close", "Dismiss", () => fill(failureArea)));
  fill(failureArea, element);
});

/**
 * @param {Child} message
 * @param {"success" | "warning"} [tone]
 */
export function flash(message, tone = "success") {
  const element = notice(failureArea.hasChildNodes() ? "warning" : tone, undefined, message);
  element.append(iconButton("close", "Dismiss", () => fill(flashArea)));
  fill(flashArea, element);
}
