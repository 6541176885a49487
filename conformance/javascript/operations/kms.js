// KMS. The calls for custom key stores are in cloudhsm.js.

import assert from "node:assert/strict";
import * as crypto from "node:crypto";
import { KMS } from "@aws-sdk/client-kms";
import { bytes, check, future, json, policy, recent } from "../support/check.js";

const Message = Buffer.from("größe");

const create = async (kms, settings = {}) => (await kms.createKey(settings)).KeyMetadata.Arn;
const describe = (kms, KeyId, KeyMetadata) => check(kms.describeKey({ KeyId }), { KeyMetadata });
const publicKey = (der) => crypto.createPublicKey({ key: Buffer.from(der), format: "der", type: "spki" });

export async function lifecycle(server, account) {
  const kms = server.connect(KMS, account);
  const { KeyMetadata } = await check(kms.createKey({ Description: "first" }), {
    KeyMetadata: { AWSAccountId: account, Description: "first", CreationDate: recent, Enabled: true },
  });
  const KeyId = KeyMetadata.Arn;
  await check(kms.listKeys({}), { Keys: [{ KeyId: KeyMetadata.KeyId, KeyArn: KeyId }], Truncated: false });
  await kms.updateKeyDescription({ KeyId, Description: "second" });
  await kms.disableKey({ KeyId });
  await describe(kms, KeyId, { Description: "second", KeyState: "Disabled" });
  await check(kms.scheduleKeyDeletion({ KeyId, PendingWindowInDays: 7 }), {
    KeyState: "PendingDeletion",
    DeletionDate: future,
    PendingWindowInDays: 7,
  });
  await check(kms.cancelKeyDeletion({ KeyId }), { KeyId });
  await kms.enableKey({ KeyId });
  await describe(kms, KeyId, { KeyState: "Enabled", DeletionDate: undefined });
}

export async function aliasesAndTags(server, account) {
  const kms = server.connect(KMS, account);
  const [first, KeyId, AliasName] = [await create(kms), await create(kms), "alias/orders"];
  await kms.createAlias({ AliasName, TargetKeyId: first });
  await kms.updateAlias({ AliasName, TargetKeyId: KeyId });
  await check(kms.listAliases({ KeyId }), { Aliases: [{ AliasName, CreationDate: recent, LastUpdatedDate: recent }] });
  await kms.deleteAlias({ AliasName });
  await check(kms.listAliases({ KeyId }), { Aliases: [] });
  const Tags = ["a", "b"].map((TagKey) => ({ TagKey, TagValue: "Ω" }));
  await kms.tagResource({ KeyId, Tags });
  await kms.untagResource({ KeyId, TagKeys: ["a"] });
  await check(kms.listResourceTags({ KeyId }), { Tags: [Tags[1]] });
}

export async function policiesAndGrants(server, account) {
  const kms = server.connect(KMS, account);
  const [KeyId, root] = [await create(kms), `arn:aws:iam::${account}:root`];
  const Policy = policy({ Sid: "Own", Principal: { AWS: root }, Action: "kms:*", Resource: "*" });
  await kms.putKeyPolicy({ KeyId, Policy });
  await check(kms.getKeyPolicy({ KeyId }), { Policy: json(Policy), PolicyName: "default" });
  await check(kms.listKeyPolicies({ KeyId }), { PolicyNames: ["default"] });
  const grant = { KeyId, Operations: ["Decrypt"], Constraints: { EncryptionContextSubset: { tenant: "7" } } };
  const principals = { GranteePrincipal: root, RetiringPrincipal: root };
  const { GrantId } = await kms.createGrant({ ...grant, ...principals });
  await check(kms.listGrants({ KeyId }), { Grants: [{ ...grant, GrantId, CreationDate: recent }] });
  await check(kms.listRetirableGrants({ RetiringPrincipal: root }), { Grants: [{ GrantId }] });
  await kms.revokeGrant({ KeyId, GrantId });
  const { GrantToken } = await kms.createGrant({ ...grant, ...principals });
  await kms.retireGrant({ GrantToken });
  await check(kms.listGrants({ KeyId }), { Grants: [] });
}

export async function rotation(server, account) {
  const kms = server.connect(KMS, account);
  const KeyId = await create(kms);
  await kms.enableKeyRotation({ KeyId, RotationPeriodInDays: 90 });
  const status = { KeyRotationEnabled: true, RotationPeriodInDays: 90, NextRotationDate: future };
  await check(kms.getKeyRotationStatus({ KeyId }), status);
  await kms.disableKeyRotation({ KeyId });
  await check(kms.getKeyRotationStatus({ KeyId }), { KeyRotationEnabled: false });
  await check(kms.rotateKeyOnDemand({ KeyId }), { KeyId });
  await check(kms.listKeyRotations({ KeyId }), { Rotations: [{ RotationType: "ON_DEMAND", RotationDate: recent }] });
}

export async function encryption(server, account) {
  const kms = server.connect(KMS, account);
  const [KeyId, other, EncryptionContext] = [await create(kms), await create(kms), { größe: "Ω" }];
  const request = { KeyId, EncryptionContext };
  const decrypt = (CiphertextBlob, Plaintext) =>
    check(kms.decrypt({ ...request, CiphertextBlob }), { KeyId, Plaintext });
  const { CiphertextBlob } = await kms.encrypt({ ...request, Plaintext: Message });
  await check(kms.getKeyLastUsage({ KeyId }), { KeyLastUsage: { Operation: "Encrypt", Timestamp: recent } });
  await decrypt(CiphertextBlob, Message);
  const moved = kms.reEncrypt({ CiphertextBlob, SourceEncryptionContext: EncryptionContext, DestinationKeyId: other });
  await check(moved, { SourceKeyId: KeyId, KeyId: other });
  const dataKey = await check(kms.generateDataKey({ ...request, KeySpec: "AES_256" }), { Plaintext: bytes(32) });
  await decrypt(dataKey.CiphertextBlob, dataKey.Plaintext);
  await decrypt((await kms.generateDataKeyWithoutPlaintext({ ...request, NumberOfBytes: 7 })).CiphertextBlob, bytes(7));
  const pairRequest = { ...request, KeyPairSpec: "ECC_NIST_P256" };
  const pair = await kms.generateDataKeyPair(pairRequest);
  await decrypt(pair.PrivateKeyCiphertextBlob, pair.PrivateKeyPlaintext);
  const { PublicKey } = await kms.generateDataKeyPairWithoutPlaintext(pairRequest);
  assert.equal(publicKey(PublicKey).asymmetricKeyDetails.namedCurve, "prime256v1");
  await check(kms.generateRandom({ NumberOfBytes: 9 }), { Plaintext: bytes(9) });
}

export async function signaturesAndMacs(server, account) {
  const kms = server.connect(KMS, account);
  const KeyId = await create(kms, { KeySpec: "ECC_NIST_P256", KeyUsage: "SIGN_VERIFY" });
  const signing = { KeyId, Message, SigningAlgorithm: "ECDSA_SHA_256" };
  const { Signature } = await kms.sign(signing);
  await check(kms.verify({ ...signing, Signature }), { SignatureValid: true });
  const { PublicKey } = await check(kms.getPublicKey({ KeyId }), { SigningAlgorithms: ["ECDSA_SHA_256"] });
  assert.ok(crypto.verify("sha256", Message, publicKey(PublicKey), Signature));
  const macKey = await create(kms, { KeySpec: "HMAC_256", KeyUsage: "GENERATE_VERIFY_MAC" });
  const mac = { KeyId: macKey, Message, MacAlgorithm: "HMAC_SHA_256" };
  const { Mac } = await check(kms.generateMac(mac), { Mac: bytes(32) });
  await check(kms.verifyMac({ ...mac, Mac }), { MacValid: true });
}

export async function keyAgreement(server, account) {
  const kms = server.connect(KMS, account);
  const KeyId = await create(kms, { KeySpec: "ECC_NIST_P256", KeyUsage: "KEY_AGREEMENT" });
  const own = crypto.generateKeyPairSync("ec", { namedCurve: "P-256" });
  const theirs = publicKey((await kms.getPublicKey({ KeyId })).PublicKey);
  const PublicKey = own.publicKey.export({ format: "der", type: "spki" });
  await check(kms.deriveSharedSecret({ KeyId, PublicKey, KeyAgreementAlgorithm: "ECDH" }), {
    SharedSecret: crypto.diffieHellman({ privateKey: own.privateKey, publicKey: theirs }),
  });
}

export async function encapsulation(server, account) {
  const kms = server.connect(KMS, account);
  const KeyId = await create(kms, { KeySpec: "ML_KEM_768", KeyUsage: "ENCAPSULATE_DECAPSULATE" });
  const request = { KeyId, EncapsulationAlgorithm: "ML_KEM" };
  const { SharedSecretCiphertextBlob, SharedSecret } = await check(kms.encapsulate(request), {
    SharedSecret: bytes(32),
  });
  await check(kms.decapsulate({ ...request, SharedSecretCiphertextBlob }), { SharedSecret });
}

export async function importedMaterial(server, account) {
  const kms = server.connect(KMS, account);
  const KeyId = await create(kms, { Origin: "EXTERNAL" });
  const wrapping = { KeyId, WrappingAlgorithm: "RSAES_OAEP_SHA_256", WrappingKeySpec: "RSA_2048" };
  const { ImportToken, PublicKey } = await check(kms.getParametersForImport(wrapping), { ParametersValidTo: future });
  const key = { key: publicKey(PublicKey), oaepHash: "sha256" };
  const EncryptedKeyMaterial = crypto.publicEncrypt(key, crypto.randomBytes(32));
  const ValidTo = new Date(Math.floor(Date.now() / 1000) * 1000 + 86_400_000);
  const { KeyMaterialId } = await check(kms.importKeyMaterial({ KeyId, ImportToken, EncryptedKeyMaterial, ValidTo }), {
    KeyMaterialId: /^[0-9a-f]{64}$/,
  });
  await describe(kms, KeyId, { KeyState: "Enabled", ValidTo });
  await check(kms.deleteImportedKeyMaterial({ KeyId }), { KeyMaterialId });
}

export async function multiRegionKeys(server, account) {
  const kms = server.connect(KMS, account);
  const [KeyId, Region] = [await create(kms, { MultiRegion: true }), "eu-west-1"];
  await check(kms.replicateKey({ KeyId, ReplicaRegion: Region }), {
    ReplicaKeyMetadata: { MultiRegionConfiguration: { PrimaryKey: { Arn: KeyId }, ReplicaKeys: [{ Region }] } },
  });
  await kms.updatePrimaryRegion({ KeyId, PrimaryRegion: Region });
  await describe(kms, KeyId, { MultiRegionConfiguration: { MultiRegionKeyType: "REPLICA", PrimaryKey: { Region } } });
}
