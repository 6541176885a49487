// Buckets and their settings. The console's port serves no objects.

import { call } from "../api/client.js";
import { ApiError, isDenied, optional } from "../api/error.js";
import { pages } from "../api/pages.js";
import { may } from "../app/own-access.js";
import { href, route } from "../app/router.js";
import { link } from "../ui/buttons.js";
import { card, codeBlock, emptyState, page, panel, properties, stateBadge, status } from "../ui/content.js";
import { h } from "../ui/dom.js";
import { searchableTable } from "../ui/filters.js";
import { date, humanize, indentJson } from "../ui/format.js";
import { lazy, loaded, redirect } from "../ui/loading.js";
import { keyWithState } from "./keys/key.js";

/** @typedef {Pick<Bucket, "Name" | "BucketRegion">} BucketName */

const PUBLIC_ACCESS_SETTINGS = ["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"];

const bucketPages = () => pages("s3:ListBuckets", {}, (response) => response.Buckets);

/** @param {BucketName} bucket */
const bucketHref = ({ Name, BucketRegion }) => href(["buckets", Name], {}, BucketRegion);

/** @param {BucketName} bucket */
async function defaultEncryption({ Name, BucketRegion }) {
  return (await call("s3:GetBucketEncryption", { Bucket: Name }, BucketRegion)).Rule
    ?.ApplyServerSideEncryptionByDefault;
}

export function bucketList() {
  const list = searchableTable({
    label: "Buckets",
    searchLabel: "Search buckets",
    columns: [
      ["Name", (bucket) => link(bucket.Name, bucketHref(bucket))],
      ["Region", (bucket) => bucket.BucketRegion, "nowrap"],
      ["Default encryption", (bucket) => lazy(encryption(bucket))],
      ["Access", (bucket) => lazy(access(bucket))],
      ["Creation date", (bucket) => date(bucket.CreationDate)],
    ],
    source: bucketPages,
    text: (bucket) => bucket.Name,
    empty: () => emptyState("No buckets", ["Create one with ", h("code", {}, "aws s3 mb"), "."]),
  });
  return page(
    {
      title: "Buckets",
      description: "S3 buckets in all Regions, with their keys and policies. Use an S3 client for objects.",
    },
    card(list.element),
  );
}

/** @param {string} Name */
export async function bucketPage(Name) {
  const here = location.hash;
  const bucket = { Name, BucketRegion: await regionOf(Name) };
  if (bucket.BucketRegion !== route(here).region) return redirect(here, Name, bucketHref(bucket));
  const input = { Bucket: Name };
  const versioning = call("s3:GetBucketVersioning", input).then(({ Status }) => stateBadge(Status ?? "Disabled"));
  async function publicAccess() {
    const settings = await optional(call("s3:GetPublicAccessBlock", input), /^NoSuchPublicAccessBlock/);
    return properties(
      ...PUBLIC_ACCESS_SETTINGS.map(
        (name) =>
          /** @type {[string, Child]} */ ([
            humanize(name).replace("acls", "ACLs"),
            settings?.[name] === "true" ? status("success", "On") : status("warning", "Off"),
          ]),
      ),
    );
  }
  async function policy() {
    const response = await optional(call("s3:GetBucketPolicy", input), /^NoSuchBucketPolicy/);
    return response
      ? codeBlock("bucket policy", indentJson(response.Policy))
      : emptyState("No bucket policy", "Only IAM policies allow access to this bucket.");
  }
  return page(
    { title: Name, parents: [["Buckets", href(["buckets"])]] },
    panel(
      { title: "Properties" },
      properties(
        ["Region", bucket.BucketRegion],
        ["Default encryption", lazy(encryption(bucket))],
        ["Access", lazy(access(bucket))],
        ["Versioning", lazy(versioning)],
      ),
    ),
    panel({ title: "Block public access" }, loaded(publicAccess)),
    panel({ title: "Bucket policy" }, loaded(policy)),
  );
}

/**
 * Neither the name nor the ARN of a bucket has its Region, but S3 names it in every error.
 * @param {string} Bucket
 */
async function regionOf(Bucket) {
  const { region } = route();
  try {
    await call(may("s3:GetEncryptionConfiguration") ? "s3:GetBucketEncryption" : "s3:GetBucketPolicy", { Bucket });
  } catch (error) {
    if (error instanceof ApiError && error.details.bucketRegion) return error.details.bucketRegion;
    if (!isDenied(error)) throw error;
  }
  return region;
}

/** @param {BucketName} bucket */
async function encryption(bucket) {
  const rule = await defaultEncryption(bucket);
  if (!rule?.SSEAlgorithm.startsWith("aws:kms")) return "SSE-S3";
  return ["SSE-KMS with ", keyWithState(rule.KMSMasterKeyID || "alias/aws/s3", bucket.BucketRegion)];
}

/** @param {BucketName} bucket */
async function access({ Name, BucketRegion }) {
  const response = await optional(
    call("s3:GetBucketPolicyStatus", { Bucket: Name }, BucketRegion),
    /^NoSuchBucketPolicy/,
  );
  return response?.IsPublic?.toLowerCase() === "true" ? status("warning", "Public") : status("neutral", "Not public");
}
