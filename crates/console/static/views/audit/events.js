// Presents audit events.

import { parseArn } from "../../api/arn.js";
import { kindOf } from "../../api/operations.js";
import { resourceLink } from "../../app/links.js";
import { href } from "../../app/router.js";
import { link } from "../../ui/buttons.js";
import { lines, status } from "../../ui/content.js";
import { h } from "../../ui/dom.js";
import { timestamp } from "../../ui/format.js";
import { pagedTable } from "../../ui/table.js";

/** @typedef {import("./lookup.js").ParsedEvent} ParsedEvent */

const REQUESTS_MAX = 12;
/** @type {Record<string, string>} */
const ACTION_PREFIXES = { monitoring: "cloudwatch", tagging: "tag" };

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
export const isDeniedEvent = ({ record }) => /^AccessDenied/.test(record.errorCode ?? "");

/**
 * Returns whether a browser made this call to fill a page. Denied calls and reads of secret values never count.
 * @param {ParsedEvent} event
 */
export function isConsoleRead(event) {
  const operation = operationOf(event);
  const isPageRead = kindOf(operation) === "read" && !/GetSecretValue|GetParametersForImport/.test(operation);
  return isPageRead && !isDeniedEvent(event) && Boolean(event.record.userAgent?.startsWith("Mozilla/"));
}

/** @param {ParsedEvent} event */
export function callerOf({ record: { userIdentity: caller } }) {
  const name = caller.arn ? resourceLink(caller.arn) : (caller.accountId ?? caller.invokedBy);
  return [name, caller.invokedBy && name !== caller.invokedBy && h("small", {}, `through ${caller.invokedBy}`)];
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

/** @param {ParsedEvent} event */
function operationOf({ EventSource, EventName }) {
  const [service] = EventSource.split(".");
  return `${ACTION_PREFIXES[service] ?? service}:${EventName}`;
}

/** The event of a denied call may name its resource only in the message. @param {ParsedEvent} event */
function deniedResource({ record }) {
  return /perform: [\w-]+:\w+ on resource: "?(arn:[^\s"]+)/.exec(record.errorMessage ?? "")?.[1] ?? "";
}
