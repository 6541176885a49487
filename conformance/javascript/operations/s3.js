// S3 and S3 Control.

import assert from "node:assert/strict";
import { KMS } from "@aws-sdk/client-kms";
import { S3 } from "@aws-sdk/client-s3";
import { S3Control } from "@aws-sdk/client-s3-control";
import { createPresignedPost } from "@aws-sdk/s3-presigned-post";
import { check, json, policy, recent, refused } from "../support/check.js";

const Key = "größe & 1.txt";
const TagSet = [{ Key: "team", Value: "Ω +" }];
const ownerOnly = { Grants: [{ Permission: "FULL_CONTROL", Grantee: { Type: "CanonicalUser" } }] };

async function withBucket(server, account) {
  const [s3, Bucket] = [server.connect(S3, account), `bucket-${account}`];
  await check(s3.createBucket({ Bucket }), { Location: `/${Bucket}` });
  return [s3, Bucket];
}

const read = async (s3, object) => (await s3.getObject(object)).Body.transformToString();

export async function buckets(server, account) {
  const [s3, Bucket] = [server.connect(S3, account, "eu-west-1"), `bucket-${account}`];
  await s3.createBucket({ Bucket });
  await check(s3.headBucket({ Bucket }), { BucketRegion: "eu-west-1" });
  await check(s3.getBucketLocation({ Bucket }), { LocationConstraint: "eu-west-1" });
  await check(s3.listBuckets({}), { Buckets: [{ Name: Bucket, CreationDate: recent }] });
  await s3.deleteBucket({ Bucket });
  await refused(s3.headBucket({ Bucket }), "NotFound", 404);
}

export async function bucketSettings(server, account) {
  const [s3, Bucket] = await withBucket(server, account);
  /** Stores, reads and deletes a setting. */
  async function cycle(name, input, stored, absent) {
    await s3[`put${name}`]({ Bucket, ...input });
    await check(s3[`get${name}`]({ Bucket }), stored);
    await s3[`delete${name}`]({ Bucket });
    const response = s3[`get${name}`]({ Bucket });
    await (typeof absent === "string" ? refused(response, absent, 404) : check(response, absent));
  }
  const cors = {
    CORSRules: [{ AllowedMethods: ["GET", "PUT"], AllowedOrigins: ["https://a.test"], MaxAgeSeconds: 5 }],
  };
  await cycle("BucketCors", { CORSConfiguration: cors }, cors, "NoSuchCORSConfiguration");
  await cycle("BucketTagging", { Tagging: { TagSet } }, { TagSet }, "NoSuchTagSet");
  const ownership = { OwnershipControls: { Rules: [{ ObjectOwnership: "BucketOwnerEnforced" }] } };
  await cycle("BucketOwnershipControls", ownership, ownership, "OwnershipControlsNotFoundError");
  const block = { PublicAccessBlockConfiguration: { BlockPublicAcls: true, BlockPublicPolicy: false } };
  await cycle("PublicAccessBlock", block, block, "NoSuchPublicAccessBlockConfiguration");
  const encryption = (SSEAlgorithm) => ({
    ServerSideEncryptionConfiguration: { Rules: [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm } }] },
  });
  await cycle("BucketEncryption", encryption("aws:kms"), encryption("aws:kms"), encryption("AES256"));
  const Policy = policy({ Principal: "*", Action: "s3:GetObject", Resource: `arn:aws:s3:::${Bucket}/*` });
  await cycle("BucketPolicy", { Policy }, { Policy: json(Policy) }, "NoSuchBucketPolicy");
  await s3.putBucketPolicy({ Bucket, Policy });
  await check(s3.getBucketPolicyStatus({ Bucket }), { PolicyStatus: { IsPublic: true } });
  await s3.putBucketAbac({ Bucket, AbacStatus: { Status: "Enabled" } });
  await check(s3.getBucketAbac({ Bucket }), { AbacStatus: { Status: "Enabled" } });
}

export async function absentFeatures(server, account) {
  const [s3, Bucket] = await withBucket(server, account);
  await check(s3.getBucketAccelerateConfiguration({ Bucket }), { Status: undefined });
  await check(s3.getBucketLogging({ Bucket }), { LoggingEnabled: undefined });
  await check(s3.getBucketNotificationConfiguration({ Bucket }), { TopicConfigurations: undefined });
  await check(s3.getBucketRequestPayment({ Bucket }), { Payer: "BucketOwner" });
  await check(s3.getBucketAcl({ Bucket }), ownerOnly);
  await refused(s3.putBucketAcl({ Bucket, ACL: "private" }), "AccessControlListNotSupported", 400);
  await refused(s3.getBucketLifecycleConfiguration({ Bucket }), "NoSuchLifecycleConfiguration", 404);
  await refused(s3.getBucketReplication({ Bucket }), "ReplicationConfigurationNotFoundError", 404);
  await refused(s3.getBucketWebsite({ Bucket }), "NoSuchWebsiteConfiguration", 404);
  await refused(s3.getObjectLockConfiguration({ Bucket }), "ObjectLockConfigurationNotFoundError", 404);
}

export async function objects(server, account) {
  const [s3, Bucket] = await withBucket(server, account);
  const [object, Metadata] = [{ Bucket, Key }, { team: "shop" }];
  const { ETag, ChecksumCRC32 } = await check(s3.putObject({ ...object, Body: "Ω", Metadata }), {
    ChecksumCRC32: /==$/,
  });
  await check(s3.headObject(object), { ETag, Metadata, ContentLength: 2, LastModified: recent });
  await check(s3.getObjectAttributes({ ...object, ObjectAttributes: ["Checksum", "ObjectSize"] }), {
    Checksum: { ChecksumCRC32 },
    ObjectSize: 2,
  });
  await s3.putObjectTagging({ ...object, Tagging: { TagSet } });
  await check(s3.getObjectTagging(object), { TagSet });
  await s3.deleteObjectTagging(object);
  await check(s3.getObjectTagging(object), { TagSet: [] });
  await s3.putObjectAcl({ ...object, ACL: "bucket-owner-full-control" });
  await check(s3.getObjectAcl(object), ownerOnly);
  const KMSKeyArn = (await server.connect(KMS, account).createKey({})).KeyMetadata.Arn;
  await s3.updateObjectEncryption({ ...object, ObjectEncryption: { SSEKMS: { KMSKeyArn } } });
  await check(s3.headObject(object), { ServerSideEncryption: "aws:kms", SSEKMSKeyId: KMSKeyArn });
  await check(s3.copyObject({ Bucket, Key: "old/copy", CopySource: encodeURI(`${Bucket}/${Key}`) }), {
    CopyObjectResult: { ETag: /^".+"$/, LastModified: recent },
  });
  assert.equal(await read(s3, { Bucket, Key: "old/copy" }), "Ω");
  const listing = {
    Contents: [{ Key, Size: 2, LastModified: recent }],
    CommonPrefixes: [{ Prefix: "old/" }],
    IsTruncated: false,
  };
  await check(s3.listObjects({ Bucket, Delimiter: "/" }), listing);
  await check(s3.listObjectsV2({ Bucket, Delimiter: "/" }), { ...listing, KeyCount: 2 });
  await check(s3.deleteObjects({ Bucket, Delete: { Objects: [{ Key }] } }), { Deleted: [{ Key }] });
  await refused(s3.getObject(object), "NoSuchKey", 404);
}

export async function versions(server, account) {
  const [s3, Bucket] = await withBucket(server, account);
  await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: "Enabled" } });
  await check(s3.getBucketVersioning({ Bucket }), { Status: "Enabled" });
  const { VersionId } = await s3.putObject({ Bucket, Key, Body: "first" });
  const marker = await check(s3.deleteObject({ Bucket, Key }), { DeleteMarker: true });
  await check(s3.listObjectVersions({ Bucket }), {
    Versions: [{ Key, VersionId, IsLatest: false }],
    DeleteMarkers: [{ Key, VersionId: marker.VersionId, IsLatest: true }],
  });
  assert.equal(await read(s3, { Bucket, Key, VersionId }), "first");
}

export async function multipartUploads(server, account) {
  const [s3, Bucket] = await withBucket(server, account);
  const begin = async () => ({ Bucket, Key, UploadId: (await s3.createMultipartUpload({ Bucket, Key })).UploadId });
  const [aborted, first] = [await begin(), { PartNumber: 1 }];
  const { ETag } = await s3.uploadPart({ ...aborted, ...first, Body: "part" });
  await check(s3.listParts(aborted), { Parts: [{ ...first, ETag, Size: 4, LastModified: recent }] });
  await s3.abortMultipartUpload(aborted);
  const upload = await begin();
  await check(s3.listMultipartUploads({ Bucket }), {
    Uploads: [{ Key, UploadId: upload.UploadId, Initiated: recent }],
  });
  await s3.putObject({ Bucket, Key: "source", Body: "copied" });
  const { CopyPartResult } = await s3.uploadPartCopy({ ...upload, ...first, CopySource: `${Bucket}/source` });
  const MultipartUpload = { Parts: [{ ...first, ETag: CopyPartResult.ETag }] };
  await check(s3.completeMultipartUpload({ ...upload, MultipartUpload }), { Bucket, Key, ETag: /-1"$/ });
  assert.equal(await read(s3, { Bucket, Key }), "copied");
}

/** The SDK only signs the form of PostObject. */
export async function forms(server, account) {
  const [s3, Bucket] = await withBucket(server, account);
  const { url, fields } = await createPresignedPost(s3, { Bucket, Key });
  const body = new FormData();
  for (const [name, value] of Object.entries(fields)) body.append(name, value);
  body.append("file", new Blob(["posted"]));
  await check(fetch(url.replace("localhost", "127.0.0.1"), { method: "POST", body }), { status: 204 });
  assert.equal(await read(s3, { Bucket, Key }), "posted");
  server.succeeded.add("s3:PostObject");
}

export async function control(server, account) {
  const [s3, Bucket] = await withBucket(server, account);
  const control = server.connect(S3Control, account);
  const bucket = { AccountId: account, ResourceArn: `arn:aws:s3:::${Bucket}` };
  await control.tagResource({ ...bucket, Tags: [{ Key: "a", Value: "1" }, { Key: "b", Value: "" }, ...TagSet] });
  await control.untagResource({ ...bucket, TagKeys: ["a", "b"] });
  await check(control.listTagsForResource(bucket), { Tags: TagSet });
  await check(s3.getBucketTagging({ Bucket }), { TagSet });
}
