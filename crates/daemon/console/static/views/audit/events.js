// Presents audit events.

import { parseArn } from "../../api/arn.js";
import { resourceLink } from "../../app/links.js";
import { may } from "../../app/own-access.js";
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
  ["Resource", (event) => [lines(resourcesOf(event).map(resourceLink)), hsmKeyOf(event.record)]],
  ["Result", result, "nowrap"],
];

/** @param {Omit<import("../../ui/table.js").PagedOptions<ParsedEvent>, "label">} options */
export function eventTable(options) {
  return pagedTable({ label: "Events", requestsMax: REQUESTS_MAX, ...options });
}

/** @param {ParsedEvent} event */
const isDeniedEvent = ({ record }) => /AccessDenied|^PermissionDenied$/.test(record.errorCode ?? "");

/** @param {ParsedEvent} event */
export function callerOf({ record }) {
  const [name, { type, userName, invokedBy }] = [principalOf(record), record.userIdentity];
  const person = personOf(record);
  return [
    person && [resourceLink(person), " as "],
    resourceLink(name),
    type && invokedBy && name !== invokedBy && h("small", {}, `through ${invokedBy}`),
    type === "WebIdentityUser" && name !== userName && h("small", {}, `subject ${userName}`),
  ];
}

/** Returns whoever started the caller's session or login, if the record says. @param {AuditRecord} record */
export function personOf({ userIdentity: { type, sessionContext }, additionalEventData }) {
  if (!type) return additionalEventData?.operatorLogin;
  return type === "FederatedUser" ? sessionContext?.sessionIssuer?.arn : sessionContext?.startedBy;
}

/** A sign-in belongs to the session that it began or requested. @param {AuditRecord} record */
export function principalOf(record) {
  const { userIdentity: caller, requestParameters, responseElements } = record;
  if (!caller.type) return record.serviceEventDetails?.user ?? record.additionalEventData?.operator ?? "Internal";
  const names =
    caller.type === "WebIdentityUser"
      ? [responseElements?.assumedRoleUser?.arn, requestParameters?.roleSessionName, caller.userName]
      : [caller.arn, caller.accountId, caller.invokedBy];
  return names.find(Boolean) ?? "";
}

/** Returns the resources as `strongroom audit list` names them. @param {AuditRecord} record */
export function resourceNames(record) {
  const arns = (record.resources ?? []).map((resource) => resource.ARN ?? resource.ARNPrefix ?? "");
  const names = [...assetsOf(record), ...arns, ...(record.additionalEventData?.resourceArns ?? [])];
  return names.length > 0 ? names : [deniedResource(record)];
}

/** @param {ParsedEvent} event */
export function resourcesOf({ Resources, record }) {
  const listed = (Resources ?? []).map((resource) => resource.ResourceName);
  const names = [...new Set([...listed, ...(record.additionalEventData?.resourceArns ?? []), deniedResource(record)])];
  const arns = names.filter(parseArn);
  return [...assetsOf(record), ...(arns.length > 0 ? arns : names.filter(Boolean))];
}

/** @param {AuditRecord} record */
export const hsmDetailsOf = (record) =>
  record.eventSource === "cloudhsm.amazonaws.com" ? record.serviceEventDetails : undefined;

/** Names the key of an HSM's event, and how it was used. @param {AuditRecord} record */
function hsmKeyOf(record) {
  const { label, use, count } = hsmDetailsOf(record) ?? {};
  return [label && h("small", {}, `Key ${label}`), use && h("small", {}, `${use}, count ${count}`)];
}

/**
 * Returns the address of a denied event's explanation. No policy decides inside an HSM.
 * @param {ParsedEvent} event
 */
export function eventExplanationHref(event) {
  return isDeniedEvent(event) && !hsmDetailsOf(event.record) && may("strongroom:ExplainAccess")
    ? href(["explain", event.EventId], { time: String(event.EventTime) })
    : undefined;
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

/** The event of a denied call may name its resource only in the message. @param {AuditRecord} record */
function deniedResource(record) {
  return /perform: [\w-]+:\w+ on resource: "?(arn:[^\s"]+)/.exec(record.errorMessage ?? "")?.[1] ?? "";
}

/** Returns the references by type and name in a call of Strongroom's own API. @param {AuditRecord} record */
function assetsOf({ eventSource, requestParameters: parameters }) {
  if (eventSource !== "strongroom" || !parameters) return [];
  const all = [...(parameters.resources ?? []), parameters.resource, parameters.narrowing?.from];
  return all.filter((asset) => typeof asset === "object").map((asset) => `${asset.type}:${asset.name}`);
}
