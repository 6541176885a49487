// STS.

import { createPrivateKey, sign } from "node:crypto";
import { readFileSync } from "node:fs";
import { IAM } from "@aws-sdk/client-iam";
import { KMS } from "@aws-sdk/client-kms";
import { STS } from "@aws-sdk/client-sts";
import { check, future, policy } from "../support/check.js";

const PROVIDER = "idp.example.com";
const Credentials = { AccessKeyId: /^ASIA/, SessionToken: /./, Expiration: future };

export async function roles(server, account) {
  const sts = server.connect(STS, await userOf(server, account));
  const Principal = { AWS: account, Federated: `arn:aws:iam::${account}:oidc-provider/${PROVIDER}` };
  const AssumeRolePolicyDocument = policy({ Principal, Action: "sts:*" });
  const { Role } = await server.connect(IAM, account).createRole({ RoleName: "job", AssumeRolePolicyDocument });
  const request = { RoleArn: Role.Arn, RoleSessionName: "one" };
  const AssumedRoleUser = { Arn: `arn:aws:sts::${account}:assumed-role/job/one`, AssumedRoleId: `${Role.RoleId}:one` };
  const more = { Tags: [{ Key: "team", Value: "shop" }], TransitiveTagKeys: ["team"], SourceIdentity: "alice" };
  const session = await check(sts.assumeRole({ ...request, ...more }), {
    Credentials,
    AssumedRoleUser,
    SourceIdentity: "alice",
  });
  await check(server.connect(STS, session.Credentials).getCallerIdentity({}), {
    Account: account,
    Arn: AssumedRoleUser.Arn,
  });
  await check(sts.assumeRoleWithWebIdentity({ ...request, WebIdentityToken: webIdentityToken("user:1") }), {
    Credentials,
    AssumedRoleUser,
    SubjectFromWebIdentityToken: "user:1",
  });
}

export async function users(server, account) {
  const user = await userOf(server, account);
  const sts = server.connect(STS, user);
  await check(sts.getSessionToken({ DurationSeconds: 900 }), { Credentials });
  await check(
    sts.getFederationToken({ Name: "bob", PolicyArns: [{ arn: "arn:aws:iam::aws:policy/ReadOnlyAccess" }] }),
    {
      Credentials,
      FederatedUser: { FederatedUserId: `${account}:bob` },
      PackedPolicySize: Number.isInteger,
    },
  );
  await check(sts.getAccessKeyInfo({ AccessKeyId: user.AccessKeyId }), { Account: account });
  const denial = await server
    .connect(KMS, user)
    .listKeys({})
    .catch((error) => error);
  const EncodedMessage = denial.$response.headers["x-strongroom-encoded-authorization-message"];
  await check(sts.decodeAuthorizationMessage({ EncodedMessage }), { DecodedMessage: /kms:ListKeys/ });
}

/** Returns the access key of a new user who may call only STS. */
async function userOf(server, account) {
  const [iam, UserName] = [server.connect(IAM, account), "alice"];
  await iam.createUser({ UserName });
  await iam.putUserPolicy({ UserName, PolicyName: "sts", PolicyDocument: policy({ Action: "sts:*", Resource: "*" }) });
  return (await iam.createAccessKey({ UserName })).AccessKey;
}

/** Signs a token with the key of conformance/support/identity_provider.py. */
function webIdentityToken(sub) {
  const [jwk] = JSON.parse(readFileSync(new URL("../../support/oidc-keys.json", import.meta.url))).keys;
  const d = Buffer.from("STRONGROOM conformance".padStart(32, "\0")).toString("base64url");
  const key = createPrivateKey({ key: { ...jwk, d }, format: "jwk" });
  const iat = Math.floor(Date.now() / 1000);
  const claims = { iss: `https://${PROVIDER}`, aud: "sts.amazonaws.com", sub, iat, exp: iat + 600 };
  const signed = [{ alg: jwk.alg, kid: jwk.kid }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
    .join(".");
  return `${signed}.${sign("sha256", signed, { key, dsaEncoding: "ieee-p1363" }).toString("base64url")}`;
}
