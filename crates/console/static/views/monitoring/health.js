// The health conditions of the server and of this account's resources.

import { call } from "../../api/client.js";
import { card, emptyState, muted, page, status } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { loaded } from "../../ui/loading.js";
import { table } from "../../ui/table.js";

/** @type {import("../../ui/table.js").Column<HealthCondition>[]} */
const COLUMNS = [
  [
    "Severity",
    ({ Severity }) => (Severity === "critical" ? status("danger", "Critical") : status("warning", "Warning")),
  ],
  ["Condition", ({ Name, Summary }) => [h("strong", {}, Summary), h("small", { class: "mono" }, Name)]],
  ["Cause", ({ Cause }) => Cause ?? muted("Shown only to the server's operator")],
  ["Next step", ({ NextStep }) => withCode(NextStep)],
];

export function healthPage() {
  return page(
    { title: "Health", description: "What needs attention on this server, and in all Regions of this account." },
    card(loaded(conditions)),
  );
}

async function conditions() {
  const { Conditions } = await call("strongroom:DescribeHealth");
  return table("Health conditions", COLUMNS, Conditions, emptyState("Nothing needs attention"));
}

/** Formats the commands between backticks. @param {string} text */
function withCode(text) {
  return text.split("`").map((part, index) => (index % 2 ? h("code", {}, part) : part));
}
