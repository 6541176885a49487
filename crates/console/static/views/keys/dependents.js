// Finds what depends on a key: it asks each service, with the permissions of the user.

import { call } from "../../api/client.js";
import { collect, mapPages, onePage, pages, splitPages } from "../../api/pages.js";
import { resourceHref } from "../../app/links.js";
import { href, route } from "../../app/router.js";
import { button, link } from "../../ui/buttons.js";
import { chips, muted, notice, panel, properties } from "../../ui/content.js";
import { fill, h } from "../../ui/dom.js";
import { count } from "../../ui/format.js";
import { lazy } from "../../ui/loading.js";
import { authorityHref, authorityName, authorityPages } from "../authorities.js";
import { bucketHref, bucketPages, defaultEncryption } from "../buckets.js";
import { DISK_NAME_TAG, machineNames } from "../disks.js";
import { secretPages } from "../secrets/list.js";
import { grantPages, isSymmetric, shortAlias } from "./key.js";

/** @typedef {(consequence: string) => void} Warn */

const DISK_SIGNING_ALIAS = "alias/disk-signing";
const NAMES_MAX = 10;
/** Each check of a secret's versions is an audited call, so further checks wait for a click. */
const VERSION_CHECKS_MAX = 200;
const CONCURRENT_REQUESTS = 6;

/**
 * Returns the list of dependents, and a warning that appears as they are found.
 * @param {Key} key
 * @param {() => Promise<Alias[]>} aliases
 */
export function dependents(key, aliases) {
  const references = () =>
    aliases().then(
      (list) => new Set([key.KeyId, key.Arn, ...list.flatMap((alias) => [alias.AliasName, alias.AliasArn])]),
    );
  const replicas =
    key.MultiRegionConfiguration?.MultiRegionKeyType === "PRIMARY" && key.MultiRegionConfiguration.ReplicaKeys;
  const { element: warning, warn, check, setUnchecked } = findings();
  const element = panel(
    {
      title: "What depends on this key",
      description:
        "Resources in this account and Region. Not checked: secrets of other accounts; existing objects, which can use another key than their bucket's default; and data that applications encrypted themselves.",
    },
    properties(
      ["Aliases", check(aliases().then((list) => some(list.map((alias) => shortAlias(alias.AliasName)))))],
      ["Grants", check(grants(key, warn))],
      isSymmetric(key) && ["Secrets", check(references().then((names) => secrets(names, warn, setUnchecked)))],
      isSymmetric(key) && ["Buckets (default encryption)", check(references().then((names) => buckets(names, warn)))],
      isSymmetric(key) && ["Trails", check(trails(key, warn))],
      isSymmetric(key) && ["KMIP objects", check(kmipObjects(key, warn))],
      key.KeySpec === "ECC_NIST_P521" && ["Disks", check(disks(key, aliases, warn))],
      key.KeyUsage === "SIGN_VERIFY" && ["Certificate authority", check(authority(key, warn))],
      replicas && ["Replicas", some(replicas.map((replica) => link(replica.Region, resourceHref(replica.Arn) ?? "")))],
    ),
  );
  if (replicas && replicas.length > 0) warn("The key is not deleted until all its replicas are.");
  return { warning, panel: element };
}

/** Collects the consequences of a deletion. A check that fails is never taken for an all-clear. */
function findings() {
  const element = h("div", { class: "stack", role: "status", hidden: true });
  /** @type {Set<string>} */
  const consequences = new Set();
  let hasFailed = false;
  let uncheckedSecrets = 0;
  function draw() {
    const isIncomplete = hasFailed || uncheckedSecrets > 0;
    element.hidden = consequences.size === 0 && !isIncomplete;
    fill(element, [
      consequences.size > 0 &&
        notice(
          "danger",
          "Other resources depend on this key",
          "Once you schedule its deletion:",
          h(
            "ul",
            {},
            [...consequences].sort().map((text) => h("li", {}, text)),
          ),
        ),
      isIncomplete && notice("warning", "Some resources could not be checked", "They might depend on this key."),
    ]);
  }
  return {
    element,
    /** @type {Warn} */
    warn(consequence) {
      consequences.add(consequence);
      draw();
    },
    /** @param {number} number The secrets whose versions were not checked. */
    setUnchecked(number) {
      uncheckedSecrets = number;
      draw();
    },
    /** @param {Promise<Child>} result */
    check(result) {
      result.catch(() => {
        hasFailed = true;
        draw();
      });
      return lazy(result);
    },
  };
}

/** @param {Child[]} items */
function some(items) {
  if (items.length === 0) return "None found";
  return [chips(items.slice(0, NAMES_MAX)), items.length > NAMES_MAX && muted(` and ${items.length - NAMES_MAX} more`)];
}

/** @type {(key: Key, warn: Warn) => Promise<Child>} */
async function grants(key, warn) {
  const { done, value } = await grantPages(key.Arn).next();
  if (value.length > 0) warn("The holders of its grants can no longer use it.");
  return value.length === 0
    ? "None"
    : link(`${done ? "" : "More than "}${count(value.length, "grant")}`, href(["keys", key.KeyId], { tab: "grants" }));
}

/** @type {(key: Key, warn: Warn) => Promise<Child>} */
async function trails({ Arn }, warn) {
  const { trailList = [] } = await call("cloudtrail:DescribeTrails");
  const found = trailList.filter((trail) => trail.KmsKeyId === Arn);
  if (found.length > 0) warn(`The log files of ${count(found.length, "trail")} can no longer be written or read.`);
  return some(found.map((trail) => trail.Name));
}

/**
 * A destroyed object counts, because it can still be restored.
 * @type {(key: Key, warn: Warn) => Promise<Child>}
 */
async function kmipObjects({ Arn }, warn) {
  const found = await collect(pages("kmip:ListObjects", { KeyArn: Arn }, (page) => page.Objects));
  if (found.length > 0) {
    warn(`Clients can no longer get or use ${count(found.length, "KMIP object")}, so their data stays locked.`);
  }
  return some(found.map((object) => `${object.Space}/${object.Names[0] ?? object.UniqueIdentifier}`));
}

/**
 * A disk stays bound to its key even if the alias or the tag is removed, so either is enough.
 * @type {(key: Key, aliases: () => Promise<Alias[]>, warn: Warn) => Promise<Child>}
 */
async function disks(key, aliases, warn) {
  const names = aliases().then((list) => list.map((alias) => alias.AliasName));
  if (key.KeyUsage === "SIGN_VERIFY") {
    if (!(await names).includes(DISK_SIGNING_ALIAS)) return some([]);
    warn("No disk can be bound any more, because this key signs the advertisements for all machines.");
    return link("All machines", href(["disks"]));
  }
  const sources = [
    names.then((Aliases) => machineNames({ Aliases })),
    call("kms:ListResourceTags", { KeyId: key.Arn }).then(({ Tags }) =>
      Tags.filter((tag) => tag.TagKey === DISK_NAME_TAG).map((tag) => tag.TagValue),
    ),
  ];
  const found = new Set((await Promise.all(sources.map((source) => source.catch(() => [])))).flat());
  // Finding none is an answer only if both sources could be read.
  if (found.size === 0) await Promise.all(sources);
  for (const name of found) warn(`The disks of ${name} no longer unlock at boot, and need their recovery passphrase.`);
  return some([...found]);
}

/**
 * A certificate authority has the ID of its signing key, or names an adopted key in a tag.
 * @type {(key: Key, warn: Warn) => Promise<Child>}
 */
async function authority({ KeyId }, warn) {
  /** @param {CertificateAuthority} ca */
  async function hasAdopted(ca) {
    const tags = await collect(pages("acm-pca:ListTags", { CertificateAuthorityArn: ca.Arn }, (page) => page.Tags));
    return tags.some((tag) => tag.Key === "strongroom:key" && tag.Value?.endsWith(KeyId));
  }
  const all = await collect(authorityPages());
  const owners = all.filter((ca) => ca.Arn.endsWith(`/${KeyId}`));
  const found = owners.length > 0 ? owners : await filterAll(onePage(all), hasAdopted);
  if (found.length > 0) warn("A certificate authority can no longer issue or renew certificates, or sign its CRL.");
  return some(found.map((ca) => link(authorityName(ca), authorityHref(ca))));
}

/**
 * A secret's older versions stay encrypted under the key that the secret had when they were stored. Replicas are
 * secrets of their own Region.
 * @param {Set<string>} references
 * @param {Warn} warn
 * @param {(number: number) => void} setUnchecked
 */
async function secrets(references, warn, setUnchecked) {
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
    if (dependent.size > 0) warn("Secrets that are encrypted only under this key can no longer be read.");
    const unchecked = failures + waiting.length;
    setUnchecked(unchecked);
    fill(element, [
      dependent.size > 0 ? chips([...new Set([...endangered, ...dependent])].map(chip)) : !unchecked && "None found",
      unchecked > 0 && h("strong", {}, `The versions of ${count(unchecked, "secret")} were not checked.`),
      failures > 0 && muted(" The check needs secretsmanager:ListSecretVersionIds."),
      waiting.length > 0 && [" ", button("Check more", checkMore)],
    ]);
  }

  await checkMore();
  return element;
}

/** @type {(references: Set<string>, warn: Warn) => Promise<Child>} */
async function buckets(references, warn) {
  const { region } = route();
  /** @param {Bucket} bucket */
  const isDependent = async (bucket) =>
    bucket.BucketRegion === region && references.has((await defaultEncryption(bucket))?.KMSMasterKeyID ?? "");
  const found = await filterAll(bucketPages(), isDependent);
  if (found.length > 0) warn(`Objects in ${count(found.length, "bucket")} can no longer be written or read.`);
  return some(found.map((bucket) => link(bucket.Name, bucketHref(bucket))));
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
