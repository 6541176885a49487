// The changes of protected keys and clusters that wait for approval. Approvers sign on their own machines, because a
// page that the server delivers must never see their keys.

import { pages } from "../api/pages.js";
import { card, codeBlock, emptyState, mono, page, status } from "../ui/content.js";
import { h } from "../ui/dom.js";
import { searchableTable } from "../ui/filters.js";
import { relativeTime } from "../ui/format.js";

export function approvalList() {
  const list = searchableTable({
    label: "Approvals",
    searchLabel: "Search requests",
    columns: [
      ["Change", (request) => [request.Summary, h("small", {}, mono(request.Resource))]],
      ["Caller", (request) => [mono(request.Caller), h("small", {}, request.Operation)]],
      ["Signatures", signatures],
      ["Expires", (request) => relativeTime(request.ExpirationDate)],
      ["To approve", ({ RequestId }) => codeBlock(`the command for ${RequestId}`, `strongroom approve ${RequestId}`)],
    ],
    source: () => pages("strongroom:ListApprovalRequests", {}, (response) => response.Requests),
    text: (request) => [request.RequestId, request.Summary, request.Resource, request.Caller].join(" "),
    empty: () =>
      emptyState("No pending requests", [
        "A request appears here when somebody tries to change a key after ",
        h("code", {}, "strongroom key protect"),
        ".",
      ]),
  });
  const description =
    "Changes of protected keys and HSM clusters in all Regions. Once approved, the caller repeats the call.";
  return page({ title: "Approvals", description }, card(list.element));
}

/** @param {ApprovalRequest} request */
function signatures({ ApprovedBy, Threshold }) {
  const tone = ApprovedBy.length >= Threshold ? "success" : "warning";
  return [status(tone, `${ApprovedBy.length} of ${Threshold}`), h("small", {}, ApprovedBy.join(", "))];
}
