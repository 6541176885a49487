// Selects the Region. The server has no list of Regions, so any name can be typed.

import { session } from "../api/worker.js";
import { button, menu, menuItem, submitButton } from "../ui/buttons.js";
import { openDialog } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import { field, input } from "../ui/fields.js";
import { form } from "../ui/form.js";
import { icon } from "../ui/icons.js";
import { opens } from "./offers.js";
import { REGION_PATTERN, follow, href, route } from "./router.js";
import { resolve } from "./routes.js";

/** @type {Record<string, string[]>} */
const COMMON_REGIONS = {
  aws: ["us-east-1", "us-east-2", "us-west-2", "eu-west-1", "eu-central-1", "ap-southeast-1", "ap-northeast-1"],
  "aws-cn": ["cn-north-1", "cn-northwest-1"],
  "aws-us-gov": ["us-gov-east-1", "us-gov-west-1"],
};

export function regionMenu() {
  const { region } = route();
  const regions = new Set([...(COMMON_REGIONS[session().partition] ?? []), region]);
  return menu(
    [icon("globe"), h("span", { class: "visually-hidden" }, "Region: "), region],
    [...regions].map((name) => regionLink(name, name === region)),
    h("hr"),
    menuItem("Other Region", chooseRegion),
  );
}

/** A resource belongs to one Region, so a change of Region leads to the section's list. @param {string} region */
function sectionIn(region) {
  return href([resolve(route()).section?.name ?? "home"], {}, region);
}

/**
 * @param {string} region
 * @param {boolean} isCurrent
 */
function regionLink(region, isCurrent) {
  /** @param {MouseEvent} event */
  function onclick(event) {
    if (isCurrent || event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    changeTo(region);
  }
  return h("a", { href: sectionIn(region), "aria-current": isCurrent && "true", onclick }, region);
}

/** A person who may not open the section in that Region arrives at Home. @param {string} region */
async function changeTo(region) {
  const address = sectionIn(region);
  follow((await opens(address)) ? address : href(["home"], {}, region));
}

function chooseRegion() {
  const name = input({ required: true, pattern: REGION_PATTERN, "data-invalid": "Enter a Region such as eu-north-1." });
  /** @type {HTMLDialogElement} */
  const dialog = openDialog("Change Region", (close) =>
    form({
      content: field("Region", name),
      actions: [button("Cancel", close, "plain"), submitButton("Change Region")],
      submit: () => {
        dialog.close();
        changeTo(name.value);
      },
    }),
  );
}
