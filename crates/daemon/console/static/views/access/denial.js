// Explains a denied call from its audit record. Denied events in the event history link here.

import { call } from "../../api/client.js";
import { href, parameter } from "../../app/router.js";
import { linkButton } from "../../ui/buttons.js";
import { chips, mono, note, notice, page, panel, properties } from "../../ui/content.js";
import { explainHref } from "./explain.js";
import { sentence, statement } from "./explanation.js";

/** @param {string} id */
export async function denialPage(id) {
  const time = parameter("time");
  const answer = await call("strongroom:ExplainDenial", { EventId: id, EventTime: Number(time) });
  const { EventName: name, Message: message, Denial: denial } = answer;
  return page(
    {
      title: `Why ${name} was denied`,
      parents: [["Event history", href(["audit"])]],
      actions: [
        linkButton("View event", href(["audit", id], { time })),
        denial && denial.CurrentDecision !== "unknown" && linkButton("Try another request", whatIfHref(denial)),
      ],
    },
    denial ? recorded(denial) : unrecorded(message),
  );
}

/** @param {string | undefined} message */
function unrecorded(message) {
  return [
    notice(
      "warning",
      "This denial cannot be reconstructed",
      "Its audit record has no policy decision. Either a rule of the service refused the call, the resource did not " +
        "exist, the caller or the resource belongs to another account, or an earlier version recorded the event.",
    ),
    notice("danger", "Denied", message),
  ];
}

/** @param {RecordedDenial} denial */
function recorded(denial) {
  const isExplicit = denial.Decision === "explicit-deny";
  return [
    difference(denial),
    notice("danger", isExplicit ? "Explicitly denied" : "Denied", sentence(denial.Reason)),
    panel(
      { title: "Decision", description: "As recorded at the time of the call." },
      properties(
        ["Principal", mono(denial.Principal)],
        ["Action", mono(denial.Action)],
        ["Resource", mono(denial.Resource)],
        denial.Policies.length > 0 && ["Policies without a matching Allow", chips(denial.Policies)],
        denial.CurrentDecision.endsWith("-deny") && [
          "Today",
          `Still denied on this resource: ${denial.CurrentReason}.`,
        ],
      ),
      !isExplicit && denial.Statements.length > 0 && note("The call did not meet the conditions of these statements:"),
      denial.Statements.map(statement),
    ),
  ];
}

/** @param {RecordedDenial} denial */
function difference({ Action, CurrentDecision, CurrentReason }) {
  if (CurrentDecision === "allowed") {
    return notice(
      "warning",
      "The outcome would differ today",
      `The same request now has ${Action} on this resource: ${CurrentReason}. The call may need other permissions too.`,
    );
  }
  return CurrentDecision === "unknown" && notice("warning", "Today's outcome is unknown", sentence(CurrentReason));
}

/** @param {RecordedDenial} denial */
function whatIfHref({ Principal, Action, Resource, Statements }) {
  const tested = new Map(Statements.flatMap((one) => one.Conditions ?? []).map(({ Key, Values }) => [Key, Values]));
  const context = [...tested].flatMap(([key, values]) =>
    values.map((value) => /** @type {[string, string]} */ ([key, value])),
  );
  return explainHref({ principal: Principal, action: Action, resource: Resource, context });
}
