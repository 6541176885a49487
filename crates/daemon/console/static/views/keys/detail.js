// The page of one key.

import { parseArn } from "../../api/arn.js";
import { isDenied } from "../../api/error.js";
import { session } from "../../api/worker.js";
import { KEY_ID, resourceHref } from "../../app/links.js";
import { arnOf } from "../../app/offers.js";
import { isOnlyShared, may, permissionsOn } from "../../app/own-access.js";
import { href } from "../../app/router.js";
import { link, linkButton } from "../../ui/buttons.js";
import { chips, copyable, lines, mono, notice, page, panel, properties, stateBadge } from "../../ui/content.js";
import { dateTime, nowSeconds, relativeTime } from "../../ui/format.js";
import { lazy } from "../../ui/loading.js";
import { problem } from "../../ui/problem.js";
import { tabs } from "../../ui/tabs.js";
import { shareButton } from "../access/change.js";
import { accessTab } from "../access/resource.js";
import { homeCrumbs } from "../access/shared.js";
import { keyActions } from "./actions.js";
import { activityTab } from "./activity.js";
import { aliasesTab } from "./aliases.js";
import { dependentsPanel } from "./dependents.js";
import { grantsTab } from "./grants.js";
import { ORIGIN_LABELS, USAGE_LABELS, isAsymmetric, lastUsed, loadKey, shortAlias } from "./key.js";
import { policyTab } from "./policy-tab.js";
import { publicKeyTab } from "./public-key.js";
import { rotationTab } from "./rotation.js";
import { tagsTab } from "./tags.js";
import { useTab } from "./use.js";

/** The levels of access that mean something for each key usage. @type {Record<string, string[]>} */
const USAGE_LEVELS = {
  ENCRYPT_DECRYPT: ["encrypt-only", "decrypt-only"],
  SIGN_VERIFY: ["sign", "verify"],
  GENERATE_VERIFY_MAC: ["sign", "verify"],
  ENCAPSULATE_DECAPSULATE: ["encrypt-only", "decrypt-only"],
};

/** @param {string} reference A key ID, ARN or alias. */
export async function keyPage(reference) {
  try {
    const named = await loadKey(reference);
    const shared = permissionsOn("key", named.key.Arn);
    const isUser = isOnlyShared("key", named.key.Arn) && shared.every(({ Level }) => Level !== "administer");
    return isUser ? sharedKeyPage(named.key, shared[0].Name) : describedKeyPage(named);
  } catch (error) {
    const name = KEY_ID.test(reference) ? arnOf("keys", reference) : reference;
    const owned = permissionsOn("key", name).find(({ Level }) => Level === "share");
    if (isDenied(error) && owned) return ownedKeyPage(owned);
    if (!isDenied(error) || !KEY_ID.test(reference)) throw error;
    return undescribedKeyPage(reference, error);
  }
}

/**
 * @param {Key} key
 * @param {string} label
 * @returns {import("../access/change.js").Asset}
 */
function assetOf({ Arn, KeyUsage }, label) {
  return { Type: "key", Name: Arn, label, levels: ["use", ...(USAGE_LEVELS[KeyUsage] ?? []), "administer", "share"] };
}

/** @param {import("./key.js").NamedKey} named */
function describedKeyPage(named) {
  const { key, name } = named;
  const isManaged = key.KeyManager === "AWS";
  const isOwn = parseArn(key.Arn)?.account === session().account;
  const asset = assetOf(key, name);
  const reference = name === key.KeyId ? name : `alias/${name}`;
  const explain = () => linkButton("Explain a call", href(["explain"], { resource: key.Arn }));
  return page(
    {
      title: name,
      parents: [isManaged ? ["AWS managed keys", href(["managed-keys"])] : ["Customer managed keys", href(["keys"])]],
      badge: stateBadge(key.KeyState),
      description: key.Description,
      actions: !isManaged && [keyActions(named), isOwn && shareButton(asset)],
    },
    stateNotice(key),
    (key.KeyState === "Disabled" || key.KeyState.endsWith("Deletion")) && dependentsPanel(key),
    generalConfiguration(key, lazy(lastUsed(key.Arn))),
    tabs(
      may("kms:GetKeyPolicy") && ["policy", "Key policy", () => policyTab(key.Arn, key)],
      isOwn && accessTab(asset, key.Arn, explain),
      may("kms:ListGrants") && ["grants", "Grants", () => grantsTab(key.Arn, key)],
      may("cloudwatch:GetMetricData", "cloudtrail:LookupEvents") && ["activity", "Activity", () => activityTab(key)],
      may("kms:GetKeyRotationStatus", "kms:ListKeyRotations") && [
        "rotation",
        "Key material and rotations",
        () => rotationTab(key),
      ],
      isAsymmetric(key) && may("kms:GetPublicKey") && ["public-key", "Public key", () => publicKeyTab(key)],
      may("kms:ListAliases") && ["aliases", "Aliases", () => aliasesTab(key)],
      !isManaged && may("kms:ListResourceTags") && ["tags", "Tags", () => tagsTab(key.Arn, key)],
      !isManaged && ["use", "How to use", () => useTab(key, isOwn ? reference : key.Arn)],
    ),
  );
}

/**
 * The page for a person who was given the use of the key. It makes no call that they did not ask for.
 * @param {Key} key
 * @param {string} reference An alias or the ID.
 */
function sharedKeyPage(key, reference) {
  const asset = assetOf(key, shortAlias(reference));
  return page(
    {
      title: shortAlias(reference),
      parents: homeCrumbs(),
      badge: stateBadge(key.KeyState),
      description: key.Description,
      actions: shareButton(asset),
    },
    stateNotice(key),
    generalConfiguration(key),
    tabs(
      ["use", "How to use", () => useTab(key, reference)],
      accessTab(asset, key.Arn),
      isAsymmetric(key) && may("kms:GetPublicKey") && ["public-key", "Public key", () => publicKeyTab(key)],
      may("kms:GetKeyPolicy") && ["policy", "Key policy", () => policyTab(key.Arn, key)],
    ),
  );
}

/** An owner who cannot use the key still reviews and removes the access to it. @param {HeldPermission} permission */
function ownedKeyPage({ Name, Pattern }) {
  const label = shortAlias(Name);
  return page({ title: label, parents: homeCrumbs() }, tabs(accessTab({ Type: "key", Name: Pattern, label }, Pattern)));
}

/**
 * Shows the parts that do not depend on DescribeKey, which the caller may still be allowed to read.
 * @param {string} id
 * @param {unknown} error
 */
function undescribedKeyPage(id, error) {
  return page(
    { title: id, parents: [["Customer managed keys", href(["keys"])]] },
    problem(error),
    tabs(
      may("kms:GetKeyPolicy") && ["policy", "Key policy", () => policyTab(id)],
      may("kms:ListGrants") && ["grants", "Grants", () => grantsTab(id)],
      may("kms:ListResourceTags") && ["tags", "Tags", () => tagsTab(id)],
    ),
  );
}

/** @param {Key} key */
function stateNotice({ KeyId, KeyState, DeletionDate, CurrentKeyMaterialId }) {
  switch (KeyState) {
    case "PendingDeletion":
      if (DeletionDate !== undefined && DeletionDate < nowSeconds()) {
        return notice("danger", "This key is past its deletion date", [
          "Its waiting period ended on ",
          dateTime(DeletionDate),
          ". It is deleted as soon as no data of this account needs it, and until then you can cancel the deletion. ",
          "To destroy that data with the key, confirm its loss with the command ",
          mono("strongroom key delete"),
          ".",
        ]);
      }
      return notice(
        "danger",
        ["This key will be deleted ", relativeTime(DeletionDate)],
        [
          "You can cancel the deletion until ",
          dateTime(DeletionDate),
          ". A production server keeps the key longer while a secret, bucket or other resource of this account needs it. ",
          "Once the key is deleted, data encrypted under it is unrecoverable.",
        ],
      );
    case "PendingReplicaDeletion":
      return notice(
        "danger",
        "This key will be deleted after its replicas",
        "The waiting period starts when the last replica is deleted.",
      );
    case "PendingImport":
      return notice(
        "warning",
        CurrentKeyMaterialId ? "This key lacks material that it has used" : "This key has no key material",
        [
          "It cannot be used until you ",
          link(
            CurrentKeyMaterialId ? "import the same material again" : "import key material",
            href(["keys", KeyId, "import"]),
          ),
          ".",
        ],
      );
    case "Unavailable":
      return notice(
        "danger",
        "The key store is disconnected",
        "The key cannot be used until its custom key store is connected.",
      );
    default:
      return undefined;
  }
}

/**
 * @param {Key} key
 * @param {HTMLElement} [lastUse]
 */
function generalConfiguration(key, lastUse) {
  const algorithms =
    key.EncryptionAlgorithms ??
    key.SigningAlgorithms ??
    key.MacAlgorithms ??
    key.KeyAgreementAlgorithms ??
    key.EncapsulationAlgorithms ??
    [];
  return panel(
    { title: "General configuration" },
    properties(
      ["Key ID", copyable("key ID", key.KeyId)],
      ["Creation date", dateTime(key.CreationDate)],
      lastUse && ["Last used", lastUse],
      ["Key spec", key.KeySpec],
      ["Key usage", USAGE_LABELS[key.KeyUsage] ?? key.KeyUsage],
      ["Origin", ORIGIN_LABELS[key.Origin] ?? key.Origin],
      ["Regionality", regionality(key)],
      ["ARN", copyable("ARN", key.Arn)],
      key.ValidTo && ["Key material expires", dateTime(key.ValidTo)],
      key.CustomKeyStoreId && [
        "Custom key store",
        link(key.CustomKeyStoreId, href(["key-stores"], { search: key.CustomKeyStoreId })),
      ],
      key.XksKeyConfiguration && ["External key ID", mono(key.XksKeyConfiguration.Id)],
      algorithms[0] !== key.KeySpec && ["Algorithms", chips(algorithms)],
    ),
  );
}

/** @param {Key} key */
function regionality({ Arn, MultiRegionConfiguration: configuration }) {
  if (!configuration) return "Single Region";
  const related = [configuration.PrimaryKey, ...configuration.ReplicaKeys].filter((other) => other.Arn !== Arn);
  const links = related.map((other) => link(other.Region, resourceHref(other.Arn) ?? ""));
  return lines([`Multi-Region ${configuration.MultiRegionKeyType.toLowerCase()}`, chips(links)]);
}
