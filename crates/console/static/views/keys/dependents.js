// Finds what depends on a key: aliases, grants, replicas, secrets, buckets and certificate authorities.

import { collect, mapPages, splitPages } from "../../api/pages.js";
import { resourceHref } from "../../app/links.js";
import { href, route } from "../../app/router.js";
import { link } from "../../ui/buttons.js";
import { chips, muted, panel, properties } from "../../ui/content.js";
import { count } from "../../ui/format.js";
import { lazy } from "../../ui/loading.js";
import { authorityName, authorityPages } from "../authorities.js";
import { bucketHref, bucketPages, defaultEncryption } from "../buckets.js";
import { secretPages } from "../secrets/list.js";
import { grantPages, isSymmetric, listAliases, shortAlias } from "./key.js";

const NAMES_MAX = 10;
const CONCURRENT_BUCKETS = 6;

/** @param {Key} key */
export function dependentsPanel(key) {
  const aliases = listAliases(key.Arn);
  const references = () =>
    aliases.then(
      (list) => new Set([key.KeyId, key.Arn, ...list.flatMap((alias) => [alias.AliasName, alias.AliasArn])]),
    );
  const replicas =
    key.MultiRegionConfiguration?.MultiRegionKeyType === "PRIMARY" && key.MultiRegionConfiguration.ReplicaKeys;
  return panel(
    {
      title: "What depends on this key",
      description:
        "Resources in this account and Region. Data that applications encrypted themselves cannot be listed.",
    },
    properties(
      ["Aliases", lazy(aliases.then((list) => some(list.map((alias) => shortAlias(alias.AliasName)))))],
      ["Grants", lazy(grants(key))],
      isSymmetric(key) && ["Secrets", lazy(references().then(secrets))],
      isSymmetric(key) && ["Buckets (default encryption)", lazy(references().then(buckets))],
      key.KeyUsage === "SIGN_VERIFY" && ["Certificate authority", lazy(authority(key))],
      replicas && ["Replicas", some(replicas.map((replica) => link(replica.Region, resourceHref(replica.Arn) ?? "")))],
    ),
  );
}

/** @param {Child[]} items */
function some(items) {
  if (items.length === 0) return "None";
  return [chips(items.slice(0, NAMES_MAX)), items.length > NAMES_MAX && muted(` and ${items.length - NAMES_MAX} more`)];
}

/** @param {Key} key */
async function grants(key) {
  const { done, value } = await grantPages(key.Arn).next();
  return value.length === 0
    ? "None"
    : link(`${done ? "" : "More than "}${count(value.length, "grant")}`, href(["keys", key.KeyId], { tab: "grants" }));
}

/** A certificate authority has the same ID as its signing key. @param {Key} key */
async function authority({ KeyId }) {
  const found = (await collect(authorityPages())).filter((ca) => ca.Arn.endsWith(`/${KeyId}`));
  return some(found.map((ca) => link(authorityName(ca), href(["authorities", KeyId]))));
}

/** @param {Set<string>} references */
async function secrets(references) {
  const found = (await collect(secretPages())).filter((secret) => references.has(secret.KmsKeyId ?? ""));
  return some(found.map((secret) => link(secret.Name, href(["secrets", secret.Name]))));
}

/** @param {Set<string>} references */
async function buckets(references) {
  const { region } = route();
  /** @param {Bucket} bucket */
  const ifDependent = async (bucket) =>
    bucket.BucketRegion === region && references.has((await defaultEncryption(bucket))?.KMSMasterKeyID ?? "")
      ? [bucket]
      : [];
  const found = await collect(
    mapPages(splitPages(bucketPages(), CONCURRENT_BUCKETS), async (page) =>
      (await Promise.all(page.map(ifDependent))).flat(),
    ),
  );
  return some(found.map((bucket) => link(bucket.Name, bucketHref(bucket))));
}
