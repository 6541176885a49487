// The AWS SDK for JavaScript v3 with buckets: what it sends of its own accord, such as checksums in trailers, is understood.

import "./support/endpoint.js";
import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { before, test } from "node:test";
import { CreateKeyCommand, DisableKeyCommand, KMSClient } from "@aws-sdk/client-kms";
import {
  CopyObjectCommand,
  CreateBucketCommand,
  DeleteObjectsCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  NoSuchKey,
  PutObjectCommand,
  S3Client,
} from "@aws-sdk/client-s3";

const s3 = new S3Client({ maxAttempts: 1, forcePathStyle: true });
const kms = new KMSClient({ maxAttempts: 1 });
const Bucket = `js-${process.pid}`;
const Key = "größe + 1.txt";
let key;

const read = async (name, more = {}) => {
  const reply = await s3.send(new GetObjectCommand({ Bucket, Key: name, ...more }));
  return reply.Body.transformToString();
};

before(async () => {
  key = (await kms.send(new CreateKeyCommand({}))).KeyMetadata.Arn;
  await s3.send(new CreateBucketCommand({ Bucket }));
});

test("an object is encrypted, read, listed and copied", async () => {
  const put = await s3.send(
    new PutObjectCommand({ Bucket, Key, Body: "Ω", ServerSideEncryption: "aws:kms", SSEKMSKeyId: key, Metadata: { team: "shop" } }),
  );
  assert.equal(put.SSEKMSKeyId, key);
  assert.equal(await read(Key), "Ω");
  const head = await s3.send(new HeadObjectCommand({ Bucket, Key }));
  assert.deepEqual([head.ContentLength, head.Metadata], [2, { team: "shop" }]);
  const CopySource = encodeURIComponent(`${Bucket}/${Key}`);
  await s3.send(new CopyObjectCommand({ Bucket, Key: "copy", CopySource }));
  const listed = await s3.send(new ListObjectsV2Command({ Bucket }));
  assert.deepEqual(listed.Contents.map((entry) => entry.Key), ["copy", Key]);
  assert.equal(await read("copy"), "Ω");
});

test("a stream whose checksum comes last is stored", async () => {
  const content = "x".repeat(200_000);
  const Body = Readable.from([content.slice(0, 7), content.slice(7)]);
  await s3.send(new PutObjectCommand({ Bucket, Key: "stream", Body, ContentLength: content.length }));
  assert.equal(await read("stream"), content);
  assert.equal(await read("stream", { Range: "bytes=199990-" }), "x".repeat(10));
});

test("refusals become its classes", async () => {
  await assert.rejects(read("missing"), NoSuchKey);
  const deleted = await s3.send(new DeleteObjectsCommand({ Bucket, Delete: { Objects: [{ Key: "stream" }] } }));
  assert.deepEqual(deleted.Deleted.map((entry) => entry.Key), ["stream"]);
  await kms.send(new DisableKeyCommand({ KeyId: key }));
  await assert.rejects(read(Key), { name: "KMS.DisabledException" });
});
