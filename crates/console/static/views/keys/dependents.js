// Finds what depends on a key: aliases, grants, replicas, secrets, buckets, trails and certificate authorities.

import { call } from "../../api/client.js";
import { collect, mapPages, pages, splitPages } from "../../api/pages.js";
import { resourceHref } from "../../app/links.js";
import { href, route } from "../../app/router.js";
import { button, link } from "../../ui/buttons.js";
import { chips, muted, panel, properties, status } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { count } from "../../ui/format.js";
import { lazy } from "../../ui/loading.js";
import { authorityName, authorityPages } from "../authorities.js";
import { bucketHref, bucketPages, defaultEncryption } from "../buckets.js";
import { secretPages } from "../secrets/list.js";
import { grantPages, isSymmetric, shortAlias } from "./key.js";

const NAMES_MAX = 10;
/** Each check of a secret's versions is an audited call, so further checks wait for a click. */
const VERSION_CHECKS_MAX = 200;
const CONCURRENT_REQUESTS = 6;

/**
 * @param {Key} key
 * @param {() => Promise<Alias[]>} aliases
 */
export function dependentsPanel(key, aliases) {
  const references = () =>
    aliases().then(
      (list) => new Set([key.KeyId, key.Arn, ...list.flatMap((alias) => [alias.AliasName, alias.AliasArn])]),
    );
  const replicas =
    key.MultiRegionConfiguration?.MultiRegionKeyType === "PRIMARY" && key.MultiRegionConfiguration.ReplicaKeys;
  return panel(
    {
      title: "What depends on this key",
      description:
        "Resources in this account and Region. Not checked: secrets of other accounts; existing objects, which can use another key than their bucket's default; and data that applications encrypted themselves.",
    },
    properties(
      ["Aliases", lazy(aliases().then((list) => some(list.map((alias) => shortAlias(alias.AliasName)))))],
      ["Grants", lazy(grants(key))],
      isSymmetric(key) && ["Secrets", lazy(references().then(secrets))],
      isSymmetric(key) && ["Buckets (default encryption)", lazy(references().then(buckets))],
      isSymmetric(key) && ["Trails", lazy(trails(key))],
      key.KeyUsage === "SIGN_VERIFY" && ["Certificate authority", lazy(authority(key))],
      replicas && ["Replicas", some(replicas.map((replica) => link(replica.Region, resourceHref(replica.Arn) ?? "")))],
    ),
  );
}

/** @param {Child[]} items */
function some(items) {
  if (items.length === 0) return "None found";
  return [chips(items.slice(0, NAMES_MAX)), items.length > NAMES_MAX && muted(` and ${items.length - NAMES_MAX} more`)];
}

/** @param {Key} key */
async function grants(key) {
  const { done, value } = await grantPages(key.Arn).next();
  return value.length === 0
    ? "None"
    : link(`${done ? "" : "More than "}${count(value.length, "grant")}`, href(["keys", key.KeyId], { tab: "grants" }));
}

/** @param {Key} key */
async function trails({ Arn }) {
  const { trailList = [] } = await call("cloudtrail:DescribeTrails");
  return some(trailList.filter((trail) => trail.KmsKeyId === Arn).map((trail) => trail.Name));
}

/** A certificate authority has the same ID as its signing key. @param {Key} key */
async function authority({ KeyId }) {
  const found = (await collect(authorityPages())).filter((ca) => ca.Arn.endsWith(`/${KeyId}`));
  return some(found.map((ca) => link(authorityName(ca), href(["authorities", KeyId]))));
}

/**
 * A secret's older versions stay encrypted under the key that the secret had when they were stored. Replicas are
 * secrets of their own Region.
 * @param {Set<string>} references
 */
async function secrets(references) {
  const waiting = await collect(secretPages());
  const dependent = new Set(waiting.filter((secret) => references.has(secret.KmsKeyId ?? "")));
  /** The secrets with a version that no other key decrypts. @type {Set<Secret>} */
  const endangered = new Set();
  let failures = 0;
  const element = h("span");

  /** @type {Map<string, Promise<boolean>>} */
  const usable = new Map([["DefaultEncryptionKey", Promise.resolve(true)]]);

  /** A key that cannot be described may be deleted. @param {string} id */
  function isUsable(id) {
    const known =
      usable.get(id) ??
      call("kms:DescribeKey", { KeyId: id }).then(
        ({ KeyMetadata }) => KeyMetadata.KeyState === "Enabled",
        () => false,
      );
    usable.set(id, known);
    return known;
  }

  /** @param {Secret} secret */
  async function check(secret) {
    const input = { SecretId: secret.ARN, IncludeDeprecated: true, MaxResults: 100 };
    const versions = await collect(pages("secretsmanager:ListSecretVersionIds", input, (page) => page.Versions));
    for (const { KmsKeyIds = [] } of versions) {
      if (!KmsKeyIds.some((id) => references.has(id))) continue;
      dependent.add(secret);
      const others = await Promise.all(KmsKeyIds.filter((id) => !references.has(id)).map(isUsable));
      if (!others.includes(true)) endangered.add(secret);
    }
  }

  /** @param {Secret} secret */
  const chip = (secret) => [
    link(secret.Name, href(["secrets", secret.Name])),
    endangered.has(secret) && " (would lose a version)",
  ];

  async function checkMore() {
    fill(element, "Checking…");
    const batch = waiting.splice(0, VERSION_CHECKS_MAX);
    while (batch.length > 0) {
      const results = await Promise.allSettled(batch.splice(0, CONCURRENT_REQUESTS).map(check));
      failures += results.filter((result) => result.status === "rejected").length;
    }
    const unchecked = failures + waiting.length;
    fill(element, [
      dependent.size > 0 ? chips([...new Set([...endangered, ...dependent])].map(chip)) : !unchecked && "None found",
      unchecked > 0 && status("warning", `The versions of ${count(unchecked, "secret")} were not checked.`),
      failures > 0 && muted(" The check needs secretsmanager:ListSecretVersionIds."),
      waiting.length > 0 && [" ", button("Check more", checkMore)],
    ]);
  }

  await checkMore();
  return element;
}

/** @param {Set<string>} references */
async function buckets(references) {
  const { region } = route();
  /** @param {Bucket} bucket */
  const isDependent = async (bucket) =>
    bucket.BucketRegion === region && references.has((await defaultEncryption(bucket))?.KMSMasterKeyID ?? "");
  return some((await filterAll(bucketPages(), isDependent)).map((bucket) => link(bucket.Name, bucketHref(bucket))));
}

/**
 * Returns the items of a list that pass a test, which makes requests of its own.
 * @template T
 * @param {AsyncGenerator<T[], T[]>} source
 * @param {(item: T) => Promise<boolean>} test
 */
function filterAll(source, test) {
  return collect(
    mapPages(splitPages(source, CONCURRENT_REQUESTS), async (page) => {
      const results = await Promise.all(page.map(test));
      return page.filter((_, index) => results[index]);
    }),
  );
}
