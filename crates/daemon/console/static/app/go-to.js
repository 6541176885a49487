// Opens a resource by its name, so that users who may read it need no permission to list.

import { parseArn } from "../api/arn.js";
import { fill, h } from "../ui/dom.js";
import { input } from "../ui/fields.js";
import { icon } from "../ui/icons.js";
import { resourceHref } from "./links.js";
import { href, follow } from "./router.js";

export function goTo() {
  const control = input({ "aria-label": "Go to", placeholder: "Go to a name, ID or ARN" });
  const error = h("p", { class: "go-to-error", role: "alert" });
  control.addEventListener("input", () => fill(error));
  control.addEventListener("blur", () => fill(error));
  /** @param {SubmitEvent} event */
  function onsubmit(event) {
    event.preventDefault();
    const text = control.value.trim();
    if (!text) return;
    const address = parseArn(text) ? resourceHref(text) : href(["find", text]);
    if (!address) return fill(error, "The console has no page for this ARN.");
    control.value = "";
    control.blur();
    follow(address);
  }
  return h("form", { class: "search go-to", role: "search", onsubmit }, icon("search"), control, error);
}
