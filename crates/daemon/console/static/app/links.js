// Finds the page of a resource.

import { localArn, parseArn } from "../api/arn.js";
import { session } from "../api/worker.js";
import { link } from "../ui/buttons.js";
import { fill, h } from "../ui/dom.js";
import { aliasOf } from "./aliases.js";
import { href, route } from "./router.js";

export const KEY_ID = /^([\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}|mrk-[\da-f]{32})$/;

/** The section for each type of resource, and a pattern that captures its identifier. @type {[string, RegExp][]} */
const PAGES = [
  ["keys", /^kms:(?:key\/|(?=alias\/))(.+)/],
  ["users", /^iam:user\/(?:.*\/)?(.+)/],
  ["groups", /^iam:group\/(?:.*\/)?(.+)/],
  ["roles", /^iam:role\/(?:.*\/)?(.+)/],
  ["roles", /^sts:assumed-role\/([^/]+)/],
  ["buckets", /^s3:([^/]+)/],
  ["clusters", /^cloudhsm:cluster\/(.+)/],
  ["authorities", /^acm-pca:certificate-authority\/([^/]+)$/],
  ["alarms", /^cloudwatch:alarm:(.+)/],
  ["dashboards", /^cloudwatch:dashboard\/(.+)/],
];

/**
 * Returns the address of a resource's page, if it has one. Of other accounts, only keys and secrets have pages.
 * @param {string} text An ARN.
 * @param {import("./router.js").Query} [query]
 */
export function resourceHref(text, query = {}) {
  const arn = parseArn(text);
  if (!arn) return undefined;
  const region = arn.region || route().region;
  const isForeign = arn.account !== "" && arn.account !== session().account;
  if (arn.service === "secretsmanager") return href(["secrets", text], query, region);
  if (isForeign) return arn.service === "kms" ? href(["keys", text], query, region) : undefined;
  if (arn.service === "ssm" && arn.resource.startsWith("parameter/")) {
    return pathHref(arn.resource.slice("parameter".length), query, region);
  }
  for (const [section, pattern] of PAGES) {
    const id = pattern.exec(`${arn.service}:${arn.resource}`)?.[1];
    if (id) return href([section, id], query, region);
  }
  return undefined;
}

/**
 * Returns the address of the parameter `/a/b`, or of the folder `/a/`.
 * @param {string} path
 * @param {import("./router.js").Query} [query]
 */
export function pathHref(path, query = {}, region = route().region) {
  if (path.endsWith("/")) return href(["secrets"], { folder: path.slice(1) }, region);
  return href(["parameters", path], query, region);
}

/**
 * Shows an ARN by its last field, linked to its page if it has one. Other text is shown unchanged.
 * @param {string} text
 */
export const arnLink = (text) => linked(text, arnLabel(text));

/** As `arnLink`, but a key is shown by its alias. @param {string} text */
export const resourceLink = (text) => linked(text, withAlias(arnLabel(text), text));

/**
 * Links to a key that is named by its ID, ARN or alias.
 * @param {string} reference
 */
export function keyLink(reference, region = route().region) {
  if (parseArn(reference)) return resourceLink(reference);
  const label = withAlias(h("span", { title: reference }, reference), localArn("kms", `key/${reference}`, region));
  return link(label, href(["keys", reference], {}, region));
}

/** Shows the keys in a text of the server by their aliases. @param {string} text */
export function withKeyAliases(text) {
  const parts = text.split(/(arn:[\w-]+:kms:[\w-]+:\d+:key\/[\w-]+)/);
  return parts.map((part, index) => (index % 2 ? withAlias(h("span", { title: part }, part), part) : part));
}

/** The console shows aliases without their prefix, so it accepts them that way too. @param {string} name */
export function keyReference(name) {
  return !name || KEY_ID.test(name) || parseArn(name) || name.startsWith("alias/") ? name : `alias/${name}`;
}

/** @param {string} text */
function arnLabel(text) {
  const arn = parseArn(text);
  return h("span", { title: text }, arn && ["", session().account].includes(arn.account) ? arn.resource : text);
}

/**
 * @param {string} arn
 * @param {HTMLElement} label
 */
function linked(arn, label) {
  const address = resourceHref(arn);
  return address ? link(label, address) : label;
}

/**
 * If `arn` is a key of this account, replaces the text of `label` with an alias that the person may see.
 * @param {HTMLElement} label
 * @param {string} arn
 */
function withAlias(label, arn) {
  const { service, account, region = "", resource = "" } = parseArn(arn) ?? {};
  const id = resource.replace(/^key\//, "");
  if (service !== "kms" || account !== session().account || !KEY_ID.test(id)) return label;
  label.ariaBusy = "true";
  aliasOf(id, region).then((alias) => {
    label.ariaBusy = null;
    if (alias) fill(label, alias);
  });
  return label;
}
