// Presents audit events.

import { parseArn } from "../../api/arn.js";
import { resourceLink } from "../../app/links.js";
import { href } from "../../app/router.js";
import { link } from "../../ui/buttons.js";
import { lines, status } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { timestamp } from "../../ui/format.js";
import { pagedTable } from "../../ui/table.js";

/** @typedef {import("./lookup.js").ParsedEvent} ParsedEvent */

const REQUESTS_MAX = 12;

/** @type {import("../../ui/table.js").Column<ParsedEvent>[]} */
export const EVENT_COLUMNS = [
  [
    "Event name",
    (event) => [
      link(event.EventName, href(["audit", event.EventId], { time: String(event.EventTime) })),
      h("small", {}, event.EventSource),
    ],
    "nowrap",
  ],
  ["Event time", (event) => timestamp(event.EventTime)],
  ["Principal", callerOf],
  ["Resource", (event) => lines(resourcesOf(event).map(resourceLink))],
  ["Result", result, "nowrap"],
];

/** @param {Omit<import("../../ui/table.js").PagedOptions<ParsedEvent>, "label">} options */
export function eventTable(options) {
  return pagedTable({ label: "Events", requestsMax: REQUESTS_MAX, ...options });
}

/** @param {ParsedEvent} event */
export const isDeniedEvent = ({ record }) => /AccessDenied|^PermissionDenied$/.test(record.errorCode ?? "");

/** @param {ParsedEvent} event */
export function callerOf({ record }) {
  const [name, { type, userName, invokedBy }] = [principalOf(record), record.userIdentity];
  const person = personOf(record);
  return [
    person && [resourceLink(person), " as "],
    resourceLink(name),
    invokedBy && name !== invokedBy && h("small", {}, `through ${invokedBy}`),
    type === "WebIdentityUser" && name !== userName && h("small", {}, `subject ${userName}`),
  ];
}

/** Returns the ARN of whoever started the caller's session, if the record has it. @param {AuditRecord} record */
export function personOf({ userIdentity: { type, sessionContext } }) {
  return type === "FederatedUser" ? sessionContext?.sessionIssuer?.arn : sessionContext?.startedBy;
}

/** A sign-in belongs to the session that it began or requested. @param {AuditRecord} record */
export function principalOf({ userIdentity: caller, requestParameters, responseElements, serviceEventDetails }) {
  const names =
    caller.type === "WebIdentityUser"
      ? [responseElements?.assumedRoleUser?.arn, requestParameters?.roleSessionName, caller.userName]
      : [caller.arn, serviceEventDetails?.user, caller.accountId, caller.invokedBy];
  return names.find(Boolean) ?? "";
}

/** @param {ParsedEvent} event */
export function resourcesOf(event) {
  const names = [
    ...new Set([...(event.Resources ?? []).map((resource) => resource.ResourceName), deniedResource(event)]),
  ];
  const arns = names.filter(parseArn);
  return arns.length > 0 ? arns : names.filter(Boolean);
}

/** Returns the address of a denied event's explanation. @param {ParsedEvent} event */
export function eventExplanationHref(event) {
  return isDeniedEvent(event) ? href(["explain", event.EventId], { time: String(event.EventTime) }) : undefined;
}

/** @param {ParsedEvent} event */
export function outcome(event) {
  if (!event.record.errorCode) return status("success", "Success");
  return isDeniedEvent(event) ? status("danger", "Denied") : status("warning", "Failed");
}

/** @param {ParsedEvent} event */
function result(event) {
  const address = eventExplanationHref(event);
  if (address) {
    return [
      outcome(event),
      " ",
      h("a", { href: address, "aria-label": `Explain why ${event.EventName} was denied` }, "Explain"),
    ];
  }
  return [outcome(event), event.record.errorCode && h("small", {}, event.record.errorCode)];
}

/** The event of a denied call may name its resource only in the message. @param {ParsedEvent} event */
function deniedResource({ record }) {
  return /perform: [\w-]+:\w+ on resource: "?(arn:[^\s"]+)/.exec(record.errorMessage ?? "")?.[1] ?? "";
}
