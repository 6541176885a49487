// Opens a resource by its name, so that users who may read it need no permission to list.

import { parseArn } from "../api/arn.js";
import { fill, h } from "../ui/dom.js";
import { input } from "../ui/fields.js";
import { icon } from "../ui/icons.js";
import { KEY_ID, pathHref, resourceHref } from "./links.js";
import { href, follow } from "./router.js";

export function goTo() {
  const control = input({ "aria-label": "Go to", placeholder: "Go to a key ID, alias, ARN or /path" });
  const error = h("p", { class: "go-to-error", role: "alert" });
  control.addEventListener("input", () => fill(error));
  control.addEventListener("blur", () => fill(error));
  /** @param {SubmitEvent} event */
  function onsubmit(event) {
    event.preventDefault();
    const text = control.value.trim();
    if (!text) return;
    const address = addressOf(text);
    if (!address) return fill(error, "The console has no page for this ARN.");
    control.value = "";
    control.blur();
    follow(address);
  }
  return h("form", { class: "search go-to", role: "search", onsubmit }, icon("search"), control, error);
}

/** @param {string} text */
function addressOf(text) {
  if (parseArn(text)) return resourceHref(text);
  if (text.startsWith("/")) return pathHref(text);
  return href(["keys", KEY_ID.test(text) || text.startsWith("alias/") ? text : `alias/${text}`]);
}
