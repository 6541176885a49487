// Finds the resources that have a name or ID, for Go to. It looks first where the person may list or has a share.

import { call } from "../api/client.js";
import { hasCode, isDenied } from "../api/error.js";
import { collect, pages } from "../api/pages.js";
import { session } from "../api/worker.js";
import { keyReference, pathHref } from "../app/links.js";
import { isOnlyShared, may, ownAccess } from "../app/own-access.js";
import { href, reload } from "../app/router.js";
import { button, link, linkButton } from "../ui/buttons.js";
import { card, emptyState, notice, page } from "../ui/content.js";
import { h } from "../ui/dom.js";
import { humanize } from "../ui/format.js";
import { redirect } from "../ui/loading.js";
import { problem, shareNotice } from "../ui/problem.js";
import { table } from "../ui/table.js";
import { isPrefix } from "./access/permission.js";
import { sharedHref } from "./access/shared.js";
import { certificatePages } from "./certificates.js";
import { DISK_ALIAS_PREFIX } from "./disks.js";
import { issuerOf } from "./iam/providers.js";
import { describeParameter, sharedParameterExists } from "./parameters/parameter.js";

/** @typedef {{ kind: string, address: string }} Match */
/** @typedef {Match & { isLikely: boolean, exists: () => Promise<unknown> }} Lookup */

/** A name that a service does not accept belongs to none of its resources. */
const ABSENT = /NotFound|^NoSuch|^Validation|^Invalid(Arn|AliasName|Filter|Input|Parameter|Field)/;

/** @param {string} name */
export async function findPage(name) {
  const here = location.hash;
  const { matches, errors } = await search(name);
  if (matches.length === 1 && errors.length === 0) return redirect(here, name, matches[0].address);
  const causes = matches.length === 0 ? (await formerShares(name)).filter(Boolean) : [];
  const guesses = h("div", { class: "actions" }, [
    linkButton("Open as a key", href(["keys", keyReference(name)])),
    linkButton("Open as a secret", href(["secrets", name])),
    linkButton("Open as a parameter", href(["parameters", name])),
  ]);
  const nothing = emptyState(
    "Nothing was found",
    "Enter the whole name, and check the Region. You may be allowed to read a value that you cannot look up.",
    guesses,
  );
  /** @type {import("../ui/table.js").Column<Match>[]} */
  const columns = [["Resource", ({ kind, address }) => link(`${kind} ${name}`, address)]];
  const result = causes.length > 0 ? guesses : card(table("Matches", columns, matches, nothing));
  return page(
    { title: name, description: "The resources with this name." },
    causes,
    errors.length > 0 && [notice("warning", "The search is incomplete"), problem(errors[0], button("Retry", reload))],
    (matches.length > 0 || errors.length === 0) && result,
  );
}

/** A share that has ended, is blocked or is in another Region leads to no match. @param {string} name */
function formerShares(name) {
  /** @type {(OwnDenial | false)[]} */
  const questions = [
    !may("kms:ListKeys") && { Type: "key", Name: keyReference(name), Action: "kms:DescribeKey" },
    !may("secretsmanager:ListSecrets") &&
      !isOnlyShared("secret", name) && { Type: "secret", Name: name, Action: "secretsmanager:GetSecretValue" },
    !may("ssm:DescribeParameters") &&
      !isOnlyShared("parameter", name) && {
        Type: "parameter",
        Name: name.replace(/^\/?/, "/"),
        Action: "ssm:GetParameter",
      },
  ];
  return Promise.all(questions.map((question) => question && shareNotice(question)));
}

/** @param {string} name */
async function search(name) {
  /** @type {unknown[]} */
  const errors = [];
  if (/\/\*?$/.test(name)) return { matches: folders(name.replace(/^\/|\*$/g, "")), errors };
  /** @param {Lookup[]} chosen */
  async function check(chosen) {
    /** @param {unknown} error */
    const note = (error) => void (isDenied(error) || hasCode(error, ABSENT) || errors.push(error));
    const found = await Promise.all(chosen.map(({ exists }) => exists().catch(note)));
    return chosen.filter((_, index) => found[index]);
  }
  const all = lookups(name);
  const likely = await check(all.filter((lookup) => lookup.isLikely));
  const others = all.filter(({ isLikely, kind }) => !isLikely && ["Key", "Secret"].includes(kind));
  return { matches: likely.length > 0 ? likely : await check(others), errors };
}

/**
 * @param {string} folder Without a leading slash.
 * @returns {Match[]}
 */
function folders(folder) {
  const shared = ownAccess()
    .Permissions.filter((held) => isPrefix(held) && isOnlyShared(held.Type, held.Name))
    .filter((held) => held.Name.replace(/^\//, "") === `${folder}*`)
    .map((held) => ({ kind: `${humanize(held.Type)}s in`, address: sharedHref(held) }));
  const distinct = [...new Map(shared.map((match) => [match.address, match])).values()];
  if (distinct.length > 0 || !may("secretsmanager:ListSecrets", "ssm:DescribeParameters")) return distinct;
  return [{ kind: "Folder", address: pathHref(`/${folder}`) }];
}

/**
 * @param {string} name
 * @returns {Lookup[]}
 */
function lookups(name) {
  /** @type {(kind: string, address: string, isLikely: boolean, exists: Lookup["exists"]) => Lookup} */
  const lookup = (kind, address, isLikely, exists) => ({ kind, address, isLikely, exists });
  const KeyId = keyReference(name);
  const isKeyLikely = may("kms:ListKeys") || isOnlyShared("key", KeyId);
  const isSecretLikely = may("secretsmanager:ListSecrets") || isOnlyShared("secret", name);
  const path = name.replace(/^\/?/, "/");
  const PolicyArn = `arn:${session().partition}:iam::${session().account}:policy/${name}`;
  const filter = { search: name };
  const [diskAlias, issuer] = [DISK_ALIAS_PREFIX + name, name.replace(/^https:\/\//, "")];
  return [
    lookup("Key", href(["keys", KeyId]), isKeyLikely, () => call("kms:DescribeKey", { KeyId })),
    lookup("Secret", href(["secrets", name]), isSecretLikely, () =>
      call("secretsmanager:DescribeSecret", { SecretId: name }),
    ),
    isOnlyShared("parameter", name)
      ? lookup("Parameter", href(["parameters", path]), true, () => sharedParameterExists(path))
      : lookup("Parameter", href(["parameters", name]), may("ssm:DescribeParameters"), () => describeParameter(name)),
    lookup("Disk", href(["keys", diskAlias]), may("kms:ListKeys"), () => call("kms:DescribeKey", { KeyId: diskAlias })),
    lookup("User", href(["users", name]), may("iam:ListUsers"), () => call("iam:GetUser", { UserName: name })),
    lookup("Role", href(["roles", name]), may("iam:ListRoles"), () => call("iam:GetRole", { RoleName: name })),
    lookup("Group", href(["groups", name]), may("iam:ListGroups"), () =>
      call("iam:GetGroup", { GroupName: name, MaxItems: 1 }),
    ),
    lookup("Policy", href(["policies", PolicyArn]), may("iam:ListPolicies"), () =>
      call("iam:GetPolicy", { PolicyArn }),
    ),
    lookup("Bucket", href(["buckets", name]), may("s3:ListAllMyBuckets"), () =>
      isAmong(name, "s3:ListBuckets", (list) => list.Buckets.map((bucket) => bucket.Name)),
    ),
    lookup("Key store", href(["key-stores"], filter), may("kms:DescribeCustomKeyStores"), () =>
      isAmong(name, "kms:DescribeCustomKeyStores", (list) =>
        list.CustomKeyStores.flatMap((store) => [store.CustomKeyStoreName, store.CustomKeyStoreId]),
      ),
    ),
    lookup("HSM cluster", href(["clusters", name]), may("cloudhsm:DescribeClusters"), () =>
      isAmong(name, "cloudhsm:DescribeClusters", (list) => list.Clusters.map((cluster) => cluster.ClusterId)),
    ),
    lookup("Certificate authority", href(["authorities", name]), may("acm-pca:ListCertificateAuthorities"), () =>
      isAmong(name, "acm-pca:ListCertificateAuthorities", (list) =>
        list.CertificateAuthorities.map((ca) => ca.Arn.replace(/.*\//, "")),
      ),
    ),
    lookup("KMIP space", href(["kmip-spaces"], filter), may("kmip:ListObjects"), () =>
      isAmong(name, "kmip:ListSpaces", (list) => list.Spaces),
    ),
    lookup("Certificate", href(["certificates"], filter), may("acm:ListCertificates"), async () =>
      (await collect(certificatePages())).some((each) =>
        [each.CertificateArn.replace(/.*\//, ""), each.DomainName, each.SubjectAlternativeNameSummaries]
          .flat()
          .includes(name),
      ),
    ),
    lookup("Identity provider", href(["providers"], { search: issuer }), may("iam:ListOpenIDConnectProviders"), () =>
      isAmong(issuer, "strongroom:ListIdentityProviders", (list) => list.Providers.map(issuerOf)),
    ),
    lookup("Trail", href(["trails"], filter), may("cloudtrail:DescribeTrails"), () =>
      isAmong(name, "cloudtrail:DescribeTrails", (list) => list.trailList.map((trail) => trail.Name)),
    ),
    lookup("Alarm", href(["alarms", name]), may("cloudwatch:DescribeAlarms"), async () =>
      (await call("cloudwatch:DescribeAlarms", { AlarmNames: [name] })).MetricAlarms?.at(0),
    ),
    lookup("Dashboard", href(["dashboards", name]), may("cloudwatch:ListDashboards"), () =>
      isAmong(name, "cloudwatch:ListDashboards", (list) => list.DashboardEntries.map((each) => each.DashboardName)),
    ),
  ];
}

/**
 * Searches a list that a quota keeps short.
 * @template {Operation} O
 * @param {string} name
 * @param {O} operation
 * @param {(response: Responses[O]) => string[] | undefined} names
 */
async function isAmong(name, operation, names) {
  return (await collect(pages(operation, {}, names))).includes(name);
}
