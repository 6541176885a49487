// Confirmations at the top of the page. They disappear with the view.

import { iconButton } from "./buttons.js";
import { notice } from "./content.js";
import { fill, h } from "./dom.js";

export const flashArea = h("div", { class: "flash", role: "status" });

/**
 * @param {Child} message
 * @param {"success" | "warning"} [tone]
 */
export function flash(message, tone = "success") {
  const element = notice(tone, undefined, message);
  element.append(iconButton("close", "Dismiss", () => fill(flashArea)));
  fill(flashArea, element);
}
