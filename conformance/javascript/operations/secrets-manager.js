// Secrets Manager.

import { KMS } from "@aws-sdk/client-kms";
import { SecretsManager } from "@aws-sdk/client-secrets-manager";
import { check, future, json, policy, recent, refused } from "../support/check.js";
import { FUNCTION, FUNCTION_ACCOUNT, REGION } from "../support/server.js";

const Name = "shop/database";
const named = { SecretId: Name };

export async function versions(server, account) {
  const secrets = server.connect(SecretsManager, account);
  const { ARN, VersionId: first } = await check(secrets.createSecret({ Name, SecretString: "größe" }), { Name });
  const SecretBinary = Uint8Array.of(0, 255);
  const { VersionId } = await check(secrets.putSecretValue({ ...named, SecretBinary }), {
    VersionStages: ["AWSCURRENT"],
  });
  await check(secrets.getSecretValue(named), { ARN, VersionId, SecretBinary, CreatedDate: recent });
  const move = { VersionStage: "AWSCURRENT", MoveToVersionId: first, RemoveFromVersionId: VersionId };
  await check(secrets.updateSecretVersionStage({ ...named, ...move }), { ARN });
  await check(secrets.batchGetSecretValue({ SecretIdList: [Name, "missing"] }), {
    SecretValues: [{ ARN, SecretString: "größe" }],
    Errors: [{ SecretId: "missing", ErrorCode: "ResourceNotFoundException" }],
  });
  await check(secrets.listSecretVersionIds(named), { Versions: [{ CreatedDate: recent }, { CreatedDate: recent }] });
  await check(secrets.updateSecret({ ...named, Description: "text" }), { ARN });
  const Tags = ["a", "b"].map((Key) => ({ Key, Value: "1" }));
  await secrets.tagResource({ ...named, Tags });
  await secrets.untagResource({ ...named, TagKeys: ["a"] });
  await check(secrets.describeSecret(named), {
    Description: "text",
    Tags: [Tags[1]],
    VersionIdsToStages: { [first]: ["AWSCURRENT"], [VersionId]: ["AWSPREVIOUS"] },
  });
  await check(secrets.deleteSecret({ ...named, RecoveryWindowInDays: 7 }), { ARN, DeletionDate: future });
  await check(secrets.restoreSecret(named), { ARN });
  await check(secrets.listSecrets({ Filters: [{ Key: "name", Values: ["shop"] }] }), { SecretList: [{ ARN }] });
  await refused(secrets.getSecretValue({ SecretId: "missing" }), "ResourceNotFoundException", 400);
  const password = { PasswordLength: 9, ExcludePunctuation: true };
  await check(secrets.getRandomPassword(password), { RandomPassword: /^[A-Za-z0-9]{9}$/ });
}

export async function resourcePolicies(server, account) {
  const secrets = server.connect(SecretsManager, account);
  const { ARN } = await secrets.createSecret({ Name });
  const ResourcePolicy = policy({
    Principal: { AWS: `arn:aws:iam::${account}:root` },
    Action: "secretsmanager:*",
    Resource: "*",
  });
  await check(secrets.validateResourcePolicy({ ResourcePolicy }), {
    PolicyValidationPassed: true,
    ValidationErrors: [],
  });
  await check(secrets.putResourcePolicy({ ...named, ResourcePolicy }), { ARN });
  await check(secrets.getResourcePolicy(named), { ResourcePolicy: json(ResourcePolicy) });
  await check(secrets.listResourcePolicies(named), { ResourcePolicies: [{ PolicyName: "default" }] });
  await check(secrets.deleteResourcePolicy(named), { ARN });
}

export async function rotation(server) {
  const secrets = server.connect(SecretsManager, FUNCTION_ACCOUNT);
  const { ARN } = await secrets.createSecret({ Name, SecretString: "1" });
  const settings = { RotationLambdaARN: FUNCTION, RotationRules: { AutomaticallyAfterDays: 9 } };
  await check(secrets.rotateSecret({ ...named, ...settings }), { ARN, VersionId: /^[-0-9a-f]{36}$/ });
  await check(secrets.describeSecret(named), { ...settings, RotationEnabled: true });
  await check(secrets.cancelRotateSecret(named), { ARN });
  await check(secrets.describeSecret(named), { RotationEnabled: false });
}

export async function replicas(server, account) {
  const secrets = server.connect(SecretsManager, account);
  const { ARN } = await secrets.createSecret({ Name, SecretString: "1" });
  const AddReplicaRegions = [{ Region: "eu-west-1" }, { Region: "eu-west-2" }];
  await check(secrets.replicateSecretToRegions({ ...named, AddReplicaRegions }), {
    ReplicationStatus: AddReplicaRegions,
  });
  await check(secrets.removeRegionsFromReplication({ ...named, RemoveReplicaRegions: ["eu-west-2"] }), {
    ReplicationStatus: [{ Region: "eu-west-1" }],
  });
  const replica = server.connect(SecretsManager, account, "eu-west-1");
  await check(replica.stopReplicationToReplica(named), { ARN: ARN.replace(REGION, "eu-west-1") });
}

export async function replicasInOtherAccounts(server, account) {
  const create = async (owner, more) => {
    const Policy = policy({ Principal: { AWS: "*" }, Action: "kms:*", Resource: "*" });
    const { KeyMetadata } = await server.connect(KMS, owner).createKey({ Policy });
    return (await server.connect(SecretsManager, owner).createSecret({ Name, KmsKeyId: KeyMetadata.Arn, ...more })).ARN;
  };
  const [secrets, other] = [server.connect(SecretsManager, account), server.newAccount()];
  const ARN = await create(account, { SecretString: "1" });
  const pair = { ...named, CrossAccountReplicaARN: await create(other, { CrossAccountPrimaryARN: ARN }) };
  await check(secrets.associateCrossAccountReplica({ ...pair, ReplicaRestriction: "NoRestriction" }), { ARN });
  await check(server.connect(SecretsManager, other).getSecretValue(named), { SecretString: "1" });
  await check(secrets.disassociateCrossAccountReplica(pair), { ARN });
}
