// The AWS Encryption SDK for JavaScript and `strongroom encrypt` and `decrypt`: each opens what the other sealed.

import "./support/endpoint.js";
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import {
  AlgorithmSuiteIdentifier,
  buildClient,
  CommitmentPolicy,
  KmsKeyringNode,
} from "@aws-crypto/client-node";
import { CreateKeyCommand, KMSClient } from "@aws-sdk/client-kms";

const sdk = buildClient(CommitmentPolicy.REQUIRE_ENCRYPT_REQUIRE_DECRYPT);
const SIGNED = AlgorithmSuiteIdentifier.ALG_AES256_GCM_IV12_TAG16_HKDF_SHA512_COMMIT_KEY_ECDSA_P384;
const UNSIGNED = AlgorithmSuiteIdentifier.ALG_AES256_GCM_IV12_TAG16_HKDF_SHA512_COMMIT_KEY;
const CONTEXT = { tenant: "7", größe: "Ω" };
const plaintext = randomBytes(1000);
const folder = mkdtempSync(join(tmpdir(), "strongroom-"));
const file = join(folder, "file");
let key;
let keyring;

before(async () => {
  const reply = await new KMSClient({ maxAttempts: 1 }).send(new CreateKeyCommand({}));
  key = reply.KeyMetadata.Arn;
  keyring = new KmsKeyringNode({ generatorKeyId: key });
});

after(() => rmSync(folder, { recursive: true }));

const strongroom = (...args) =>
  JSON.parse(execFileSync(process.env.STRONGROOM, [...args, "--force", "--json"], { encoding: "utf8" }));

for (const [name, suiteId, options] of [["signed", SIGNED, []], ["unsigned", UNSIGNED, ["--unsigned"]]]) {
  for (const frameLength of [1, 16, 1000, 4096]) {
    for (const encryptionContext of [{}, CONTEXT]) {
      const bound = Object.keys(encryptionContext).length;
      test(`${name} in frames of ${frameLength} bytes, bound to ${bound} pairs, is opened by ours`, async () => {
        const { result } = await sdk.encrypt(keyring, plaintext, { suiteId, frameLength, encryptionContext });
        writeFileSync(`${file}.encrypted`, result);
        const told = strongroom("decrypt", `${file}.encrypted`);
        assert.deepEqual(readFileSync(file), plaintext);
        assert.deepEqual([told.keyArn, told.encryptionContext], [key, encryptionContext]);
      });
    }
  }

  test(`ours, ${name}, is opened by the SDK`, async () => {
    writeFileSync(file, plaintext);
    const context = Object.entries(CONTEXT).flatMap((pair) => ["--context", pair.join("=")]);
    strongroom("encrypt", file, "--key", key, ...context, ...options);
    const opened = await sdk.decrypt(keyring, readFileSync(`${file}.encrypted`));
    assert.deepEqual(opened.plaintext, plaintext);
    assert.equal(opened.messageHeader.suiteId, suiteId);
    for (const [name, value] of Object.entries(CONTEXT)) {
      assert.equal(opened.messageHeader.encryptionContext[name], value);
    }
  });
}
