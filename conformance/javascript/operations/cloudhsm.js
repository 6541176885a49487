// CloudHSM, and the custom key stores of KMS, which need a cluster.

import { CloudHSMV2 } from "@aws-sdk/client-cloudhsm-v2";
import { KMS } from "@aws-sdk/client-kms";
import { check, json, policy, recent, until } from "../support/check.js";
import { REGION } from "../support/server.js";

const PASSWORD = "correct-horse";
const SubnetIds = ["subnet-0123456789abcdef0", "subnet-0123456789abcdef1"];

export async function clusters(server, account) {
  const hsm = server.connect(CloudHSMV2, account);
  const TagList = ["a", "b"].map((Key) => ({ Key, Value: "1" }));
  const { Cluster } = await check(hsm.createCluster({ HsmType: "hsm2m.medium", Mode: "NON_FIPS", SubnetIds }), {
    Cluster: { State: "CREATE_IN_PROGRESS", CreateTimestamp: recent, SubnetMapping: { [`${REGION}a`]: SubnetIds[0] } },
  });
  const { ClusterId } = Cluster;
  const reach = async (expected) => (await until(() => hsm.describeClusters({}), { Clusters: [expected] })).Clusters[0];
  await reach({ ClusterId, State: "UNINITIALIZED" });
  await hsm.tagResource({ ResourceId: ClusterId, TagList });
  await hsm.untagResource({ ResourceId: ClusterId, TagKeyList: ["a"] });
  await check(hsm.listTags({ ResourceId: ClusterId }), { TagList: [TagList[1]] });
  for (const AvailabilityZone of [`${REGION}a`, `${REGION}b`]) {
    await check(hsm.createHsm({ ClusterId, AvailabilityZone }), { Hsm: { ClusterId, AvailabilityZone } });
  }
  const running = { Hsms: [{ State: "ACTIVE" }, { State: "ACTIVE" }] };
  const { Certificates, Hsms } = await reach({ ...running, Certificates: { ClusterCsr: /BEGIN CERTIFICATE REQUEST/ } });

  const TrustAnchor = server.ownerCertificate();
  const files = { "cluster.csr": Certificates.ClusterCsr, "owner.crt": TrustAnchor };
  const SignedCert = server.openssl("x509 -req -in cluster.csr -CA owner.crt -CAkey owner.key", files);
  await check(hsm.initializeCluster({ ClusterId, SignedCert, TrustAnchor }), { State: "INITIALIZE_IN_PROGRESS" });
  await reach({ ...running, State: "INITIALIZED" });
  server.cloudhsm(ClusterId, `cluster activate --password ${PASSWORD}`);
  await reach({ ...running, State: "ACTIVE" });
  const BackupRetentionPolicy = { Type: "DAYS", Value: "30" };
  await check(hsm.modifyCluster({ ClusterId, BackupRetentionPolicy }), { Cluster: { BackupRetentionPolicy } });

  await useAsKeyStore(server, account, ClusterId);
  for (const { HsmId } of Hsms) await check(hsm.deleteHsm({ ClusterId, HsmId }), { HsmId });
  await reach({ Hsms: [] });
  await manageBackup(hsm, account);
  await check(hsm.deleteCluster({ ClusterId }), { Cluster: { ClusterId, State: "DELETE_IN_PROGRESS" } });
}

async function useAsKeyStore(server, account, CloudHsmClusterId) {
  const kms = server.connect(KMS, account);
  const admin = { CLOUDHSM_ROLE: "admin", CLOUDHSM_PIN: `admin:${PASSWORD}` };
  server.cloudhsm(CloudHsmClusterId, `user create --username kmsuser --role crypto-user --password ${PASSWORD}`, admin);
  const settings = { CloudHsmClusterId, TrustAnchorCertificate: server.ownerCertificate() };
  const store = await kms.createCustomKeyStore({
    ...settings,
    CustomKeyStoreName: "first",
    KeyStorePassword: PASSWORD,
  });
  const named = { CustomKeyStoreId: store.CustomKeyStoreId };
  const reach = (expected) => until(() => kms.describeCustomKeyStores(named), { CustomKeyStores: [expected] });
  await kms.updateCustomKeyStore({ ...named, NewCustomKeyStoreName: "second" });
  await kms.connectCustomKeyStore(named);
  await reach({ ...settings, CustomKeyStoreName: "second", ConnectionState: "CONNECTED", CreationDate: recent });
  await kms.disconnectCustomKeyStore(named);
  await reach({ ConnectionState: "DISCONNECTED" });
  await kms.deleteCustomKeyStore(named);
  await check(kms.describeCustomKeyStores({}), { CustomKeyStores: [] });
}

async function manageBackup(hsm, account) {
  const { Backups } = await until(() => hsm.describeBackups({ Filters: { states: ["READY"] } }), {
    Backups: { 0: { CreateTimestamp: recent, BackupArn: new RegExp(`:${account}:backup/`) } },
  });
  const [{ BackupId, BackupArn: ResourceArn }] = Backups;
  await check(hsm.copyBackupToRegion({ BackupId, DestinationRegion: "eu-west-1" }), {
    DestinationBackup: { SourceBackup: BackupId, SourceRegion: REGION },
  });
  const Policy = policy({
    Principal: { AWS: "111122223333" },
    Action: "cloudhsm:DescribeBackups",
    Resource: ResourceArn,
  });
  await check(hsm.putResourcePolicy({ ResourceArn, Policy }), { ResourceArn });
  await check(hsm.getResourcePolicy({ ResourceArn }), { Policy: json(Policy) });
  await check(hsm.deleteResourcePolicy({ ResourceArn }), { ResourceArn });
  await check(hsm.deleteBackup({ BackupId }), { Backup: { BackupState: "PENDING_DELETION" } });
  await check(hsm.restoreBackup({ BackupId }), { Backup: { BackupState: "READY" } });
  await check(hsm.modifyBackupAttributes({ BackupId, NeverExpires: true }), { Backup: { NeverExpires: true } });
}
