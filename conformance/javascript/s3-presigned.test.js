// Presigned URLs and forms, as the AWS SDK for JavaScript v3 makes them with its default settings.

import "./support/endpoint.js";
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { before, test } from "node:test";
import { GetObjectCommand, PutObjectCommand, S3, UploadPartCommand } from "@aws-sdk/client-s3";
import { createPresignedPost } from "@aws-sdk/s3-presigned-post";
import { getSignedUrl } from "@aws-sdk/s3-request-presigner";

const s3 = new S3({ maxAttempts: 1, forcePathStyle: true });
const Bucket = `js-presigned-${process.pid}`;

const put = async (command, body, headers) => fetch(await getSignedUrl(s3, command), { method: "PUT", body, headers });
const get = async (Key, more) => fetch(await getSignedUrl(s3, new GetObjectCommand({ Bucket, Key, ...more })));

before(() => s3.createBucket({ Bucket }));

test("a URL that was signed without a body takes any content", async () => {
  const Key = "größe + (1).txt";
  const command = new PutObjectCommand({ Bucket, Key, ACL: "private", Metadata: { team: "a b" }, Tagging: "a=b" });
  assert.equal((await put(command, "first")).status, 200);
  assert.equal((await put(command, "second", { "x-amz-meta-team": "a b" })).status, 200);
  assert.equal((await put(command, "third", { "x-amz-meta-team": "other" })).status, 400);
  const disposition = 'attachment; filename="Ω.txt"';
  const response = await get(Key, { ResponseContentDisposition: disposition });
  assert.equal(await response.text(), "second");
  assert.equal(response.headers.get("x-amz-meta-team"), "a b");
  assert.equal(response.headers.get("x-amz-tagging-count"), "1");
  assert.equal(Buffer.from(response.headers.get("content-disposition"), "latin1").toString(), disposition);
});

test("a checksum that the signer chose is enforced", async () => {
  const ChecksumSHA256 = createHash("sha256").update("right").digest("base64");
  const command = new PutObjectCommand({ Bucket, Key: "checked", ChecksumSHA256 });
  assert.match(await (await put(command, "wrong")).text(), /BadDigest/);
  assert.equal((await put(command, "right")).status, 200);
});

test("parts are uploaded to presigned URLs", async () => {
  const upload = { Bucket, Key: "parts" };
  const { UploadId } = await s3.createMultipartUpload(upload);
  const part = await put(new UploadPartCommand({ ...upload, UploadId, PartNumber: 1 }), "part");
  const Parts = [{ PartNumber: 1, ETag: part.headers.get("etag") }];
  await s3.completeMultipartUpload({ ...upload, UploadId, MultipartUpload: { Parts } });
  assert.equal(await (await get("parts")).text(), "part");
});

test("a presigned form stores its file", async () => {
  const { url, fields } = await createPresignedPost(s3, { Bucket, Key: "forms/${filename}" });
  const body = new FormData();
  Object.entries(fields).forEach(([name, value]) => body.append(name, value));
  body.append("file", new Blob(["posted"]), "a.txt");
  assert.equal((await fetch(url, { method: "POST", body })).status, 204);
  assert.equal(await (await get("forms/a.txt")).text(), "posted");
});
