// One audit event.

import { resourceLink } from "../../app/links.js";
import { href, parameter } from "../../app/router.js";
import { linkButton } from "../../ui/buttons.js";
import { card, codeBlock, emptyState, lines, mono, notice, page, panel, properties } from "../../ui/content.js";
import { indentJson, timestamp } from "../../ui/format.js";
import { callerOf, eventExplanationHref, outcome, resourcesOf } from "./events.js";
import { findEvent } from "./lookup.js";

/** @param {string} id */
export async function eventPage(id) {
  /** @type {[string, string][]} */
  const parents = [["Event history", href(["audit"])]];
  const event = await findEvent(id, Number(parameter("time")));
  if (!event) {
    return page(
      { title: id, parents },
      card(emptyState("Event not found", "The event history covers 90 days of one account and Region.")),
    );
  }
  const { record } = event;
  const explanation = eventExplanationHref(event);
  return page(
    {
      title: event.EventName,
      parents,
      badge: outcome(event),
      actions: explanation && linkButton("Explain this denial", explanation, "primary"),
    },
    record.errorCode && notice("danger", record.errorCode, record.errorMessage),
    panel(
      { title: "Details" },
      properties(
        ["Event time", timestamp(event.EventTime)],
        ["Principal", callerOf(event)],
        ["Access key ID", record.userIdentity.accessKeyId && mono(record.userIdentity.accessKeyId)],
        ["Source IP address", record.sourceIPAddress],
        ["Event source", event.EventSource],
        ["Resources", lines(resourcesOf(event).map(resourceLink))],
        ["Event ID", mono(event.EventId)],
        ["Request ID", record.requestID && mono(record.requestID)],
      ),
    ),
    panel({ title: "Event record" }, codeBlock("event record", indentJson(event.CloudTrailEvent))),
  );
}
