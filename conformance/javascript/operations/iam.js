// IAM.

import { createHmac, createPublicKey } from "node:crypto";
import { IAM } from "@aws-sdk/client-iam";
import { check, json, policy, recent, refused, until } from "../support/check.js";

const ALLOW = policy({ Action: "kms:Decrypt", Resource: "*" });
const CONDITIONAL = policy({
  Action: "kms:Decrypt",
  Resource: "*",
  Condition: { Bool: { "aws:SecureTransport": "true" } },
});
const TRUST = policy({ Principal: { Service: "ec2.amazonaws.com" }, Action: "sts:AssumeRole" });
const READ_ONLY = "arn:aws:iam::aws:policy/ReadOnlyAccess";
const [UserName, GroupName, RoleName] = ["alice", "team", "job"];

/** Matches a policy document, which IAM returns percent-encoded. */
const encoded = (text) => (value) => json(text)(decodeURIComponent(value));
const gone = (response) => refused(response, "NoSuchEntityException", 404);

async function withUser(server, account) {
  const iam = server.connect(IAM, account);
  await iam.createUser({ UserName });
  return iam;
}

/** Calls TagKIND, UntagKIND and ListKINDTags. */
async function checkTags(iam, kind, named) {
  const Tags = ["a", "b"].map((Key) => ({ Key, Value: "Ω +" }));
  await iam[`tag${kind}`]({ ...named, Tags });
  await iam[`untag${kind}`]({ ...named, TagKeys: ["a"] });
  await check(iam[`list${kind}Tags`](named), { Tags: [Tags[1]], IsTruncated: false });
}

/** Calls the operations for the inline and attached policies of a user, group or role. */
async function checkPolicies(iam, kind, named) {
  const inline = { ...named, PolicyName: "own" };
  await iam[`put${kind}Policy`]({ ...inline, PolicyDocument: ALLOW });
  await check(iam[`get${kind}Policy`](inline), { ...inline, PolicyDocument: encoded(ALLOW) });
  await check(iam[`list${kind}Policies`](named), { PolicyNames: ["own"] });
  await iam[`delete${kind}Policy`](inline);
  await gone(iam[`get${kind}Policy`](inline));
  const attached = { ...named, PolicyArn: READ_ONLY };
  await iam[`attach${kind}Policy`](attached);
  await check(iam[`listAttached${kind}Policies`](named), { AttachedPolicies: [{ PolicyArn: READ_ONLY }] });
  await iam[`detach${kind}Policy`](attached);
  await check(iam[`listAttached${kind}Policies`](named), { AttachedPolicies: [] });
}

/** Calls the operations for the permissions boundary of a user or role. */
async function checkBoundary(iam, kind, named) {
  const expect = (PermissionsBoundary) => check(iam[`get${kind}`](named), { [kind]: { PermissionsBoundary } });
  await iam[`put${kind}PermissionsBoundary`]({ ...named, PermissionsBoundary: READ_ONLY });
  await expect({ PermissionsBoundaryArn: READ_ONLY });
  await iam[`delete${kind}PermissionsBoundary`](named);
  await expect(undefined);
}

export async function users(server, account) {
  const iam = server.connect(IAM, account);
  const { User } = await check(iam.createUser({ UserName: "first" }), {
    User: { UserId: /^AIDA/, CreateDate: recent },
  });
  await iam.updateUser({ UserName: "first", NewUserName: UserName, NewPath: "/shop/" });
  await check(iam.listUsers({ PathPrefix: "/shop/" }), { Users: [{ UserName, UserId: User.UserId }] });
  for (const checkAspect of [checkTags, checkPolicies, checkBoundary]) await checkAspect(iam, "User", { UserName });
  await iam.deleteUser({ UserName });
  await gone(iam.getUser({ UserName }));
}

export async function groups(server, account) {
  const iam = await withUser(server, account);
  await check(iam.createGroup({ GroupName: "first" }), { Group: { GroupId: /^AGPA/, CreateDate: recent } });
  await iam.updateGroup({ GroupName: "first", NewGroupName: GroupName });
  await iam.addUserToGroup({ GroupName, UserName });
  await check(iam.getGroup({ GroupName }), { Group: { GroupName }, Users: [{ UserName }] });
  await check(iam.listGroupsForUser({ UserName }), { Groups: [{ GroupName }] });
  await checkPolicies(iam, "Group", { GroupName });
  await iam.removeUserFromGroup({ GroupName, UserName });
  await iam.deleteGroup({ GroupName });
  await check(iam.listGroups({}), { Groups: [] });
}

export async function roles(server, account) {
  const iam = server.connect(IAM, account);
  await check(iam.createRole({ RoleName, AssumeRolePolicyDocument: TRUST }), {
    Role: { RoleId: /^AROA/, AssumeRolePolicyDocument: encoded(TRUST), CreateDate: recent },
  });
  const PolicyDocument = TRUST.replace("ec2", "lambda");
  await iam.updateAssumeRolePolicy({ RoleName, PolicyDocument });
  await iam.updateRole({ RoleName, MaxSessionDuration: 7200 });
  await check(iam.updateRoleDescription({ RoleName, Description: "<größe>" }), { Role: { Description: "<größe>" } });
  await check(iam.listRoles({}), {
    Roles: [{ MaxSessionDuration: 7200, AssumeRolePolicyDocument: encoded(PolicyDocument) }],
  });
  for (const checkAspect of [checkTags, checkPolicies, checkBoundary]) await checkAspect(iam, "Role", { RoleName });
  await iam.deleteRole({ RoleName });
  await gone(iam.getRole({ RoleName }));
}

export async function serviceLinkedRoles(server, account) {
  const iam = server.connect(IAM, account);
  const { Role } = await check(iam.createServiceLinkedRole({ AWSServiceName: "autoscaling.amazonaws.com" }), {
    Role: { RoleName: "AWSServiceRoleForAutoScaling" },
  });
  const { DeletionTaskId } = await iam.deleteServiceLinkedRole({ RoleName: Role.RoleName });
  await until(() => iam.getServiceLinkedRoleDeletionStatus({ DeletionTaskId }), { Status: "SUCCEEDED" });
}

export async function instanceProfiles(server, account) {
  const [iam, named] = [server.connect(IAM, account), { InstanceProfileName: "web" }];
  await iam.createRole({ RoleName, AssumeRolePolicyDocument: TRUST });
  await check(iam.createInstanceProfile(named), { InstanceProfile: { ...named, Roles: [], CreateDate: recent } });
  await iam.addRoleToInstanceProfile({ ...named, RoleName });
  await check(iam.getInstanceProfile(named), { InstanceProfile: { Roles: [{ RoleName }] } });
  await check(iam.listInstanceProfilesForRole({ RoleName }), { InstanceProfiles: [named] });
  await checkTags(iam, "InstanceProfile", named);
  await iam.removeRoleFromInstanceProfile({ ...named, RoleName });
  await iam.deleteInstanceProfile(named);
  await check(iam.listInstanceProfiles({}), { InstanceProfiles: [] });
}

export async function managedPolicies(server, account) {
  const iam = await withUser(server, account);
  const { Policy } = await check(iam.createPolicy({ PolicyName: "decrypt", PolicyDocument: ALLOW }), {
    Policy: { DefaultVersionId: "v1", AttachmentCount: 0, IsAttachable: true, CreateDate: recent },
  });
  const PolicyArn = Policy.Arn;
  await check(iam.createPolicyVersion({ PolicyArn, PolicyDocument: CONDITIONAL }), {
    PolicyVersion: { VersionId: "v2", IsDefaultVersion: false },
  });
  await iam.setDefaultPolicyVersion({ PolicyArn, VersionId: "v2" });
  await iam.deletePolicyVersion({ PolicyArn, VersionId: "v1" });
  await check(iam.listPolicyVersions({ PolicyArn }), { Versions: [{ VersionId: "v2", IsDefaultVersion: true }] });
  await check(iam.getPolicyVersion({ PolicyArn, VersionId: "v2" }), {
    PolicyVersion: { Document: encoded(CONDITIONAL) },
  });
  await iam.attachUserPolicy({ UserName, PolicyArn });
  await check(iam.getPolicy({ PolicyArn }), { Policy: { DefaultVersionId: "v2", AttachmentCount: 1 } });
  await check(iam.listEntitiesForPolicy({ PolicyArn }), {
    PolicyUsers: [{ UserName }],
    PolicyGroups: [],
    PolicyRoles: [],
  });
  await checkTags(iam, "Policy", { PolicyArn });
  await iam.detachUserPolicy({ UserName, PolicyArn });
  await check(iam.listPolicies({ Scope: "Local" }), { Policies: [{ Arn: PolicyArn }] });
  await iam.deletePolicy({ PolicyArn });
  await gone(iam.getPolicy({ PolicyArn }));
}

export async function simulation(server, account) {
  const iam = await withUser(server, account);
  await iam.putUserPolicy({ UserName, PolicyName: "own", PolicyDocument: CONDITIONAL });
  const [custom, principal] = [
    { PolicyInputList: [CONDITIONAL] },
    { PolicySourceArn: `arn:aws:iam::${account}:user/alice` },
  ];
  const keys = { ContextKeyNames: ["aws:SecureTransport"] };
  await check(iam.getContextKeysForCustomPolicy(custom), keys);
  await check(iam.getContextKeysForPrincipalPolicy(principal), keys);
  const request = {
    ActionNames: ["kms:Decrypt", "kms:Sign"],
    ContextEntries: [{ ContextKeyName: "aws:SecureTransport", ContextKeyType: "boolean", ContextKeyValues: ["true"] }],
  };
  const allowed = { EvalDecision: "allowed", MatchedStatements: [{ StartPosition: { Line: 1 } }] };
  const results = { EvaluationResults: [allowed, { EvalActionName: "kms:Sign", EvalDecision: "implicitDeny" }] };
  await check(iam.simulateCustomPolicy({ ...custom, ...request }), results);
  await check(iam.simulatePrincipalPolicy({ ...principal, ...request }), results);
}

export async function accountSettings(server, account) {
  const [iam, AccountAlias] = [await withUser(server, account), "shop"];
  await iam.createAccountAlias({ AccountAlias });
  await check(iam.listAccountAliases({}), { AccountAliases: [AccountAlias] });
  await iam.deleteAccountAlias({ AccountAlias });
  await check(iam.listAccountAliases({}), { AccountAliases: [] });
  const PasswordPolicy = { MinimumPasswordLength: 12, RequireNumbers: true };
  await iam.updateAccountPasswordPolicy(PasswordPolicy);
  await check(iam.getAccountPasswordPolicy({}), { PasswordPolicy });
  await iam.deleteAccountPasswordPolicy({});
  await gone(iam.getAccountPasswordPolicy({}));
  await check(iam.generateCredentialReport({}), { State: "COMPLETE" });
  await check(iam.getCredentialReport({}), { ReportFormat: "text/csv" });
  await check(iam.getAccountSummary({}), { SummaryMap: { Users: 1, Groups: 0 } });
  await iam.putUserPolicy({ UserName, PolicyName: "own", PolicyDocument: ALLOW });
  await check(iam.getAccountAuthorizationDetails({ Filter: ["User"] }), {
    UserDetailList: [{ UserName, UserPolicyList: [{ PolicyDocument: encoded(ALLOW) }] }],
  });
}

export async function accessKeysAndPasswords(server, account) {
  const iam = await withUser(server, account);
  const { AccessKey } = await check(iam.createAccessKey({ UserName }), {
    AccessKey: { Status: "Active", CreateDate: recent },
  });
  const key = { UserName, AccessKeyId: AccessKey.AccessKeyId };
  await check(iam.createLoginProfile({ UserName, Password: "First-password-1" }), { LoginProfile: { UserName } });
  await iam.updateLoginProfile({ UserName, Password: "Second-password-2", PasswordResetRequired: true });
  await check(iam.getLoginProfile({ UserName }), { LoginProfile: { PasswordResetRequired: true, CreateDate: recent } });
  const PolicyDocument = policy({ Action: "iam:ChangePassword", Resource: "*" });
  await iam.putUserPolicy({ UserName, PolicyName: "own", PolicyDocument });
  await server
    .connect(IAM, AccessKey)
    .changePassword({ OldPassword: "Second-password-2", NewPassword: "Third-password-3" });
  await iam.deleteLoginProfile({ UserName });
  await gone(iam.getLoginProfile({ UserName }));
  await check(iam.getAccessKeyLastUsed(key), {
    UserName,
    AccessKeyLastUsed: { ServiceName: "iam", LastUsedDate: recent },
  });
  await iam.updateAccessKey({ ...key, Status: "Inactive" });
  await check(iam.listAccessKeys({ UserName }), { AccessKeyMetadata: [{ ...key, Status: "Inactive" }] });
  await iam.deleteAccessKey(key);
  await check(iam.listAccessKeys({ UserName }), { AccessKeyMetadata: [] });
  await check(iam.listServiceSpecificCredentials({ UserName }), { ServiceSpecificCredentials: [] });
}

export async function publicKeys(server, account) {
  const iam = await withUser(server, account);
  const CertificateBody = server.ownerCertificate();
  const { Certificate } = await check(iam.uploadSigningCertificate({ UserName, CertificateBody }), {
    Certificate: { Status: "Active", UploadDate: recent },
  });
  const certificate = { UserName, CertificateId: Certificate.CertificateId };
  await iam.updateSigningCertificate({ ...certificate, Status: "Inactive" });
  await check(iam.listSigningCertificates({ UserName }), { Certificates: [{ ...certificate, Status: "Inactive" }] });
  await iam.deleteSigningCertificate(certificate);
  await check(iam.listSigningCertificates({ UserName }), { Certificates: [] });

  const SSHPublicKeyBody = createPublicKey(CertificateBody).export({ format: "pem", type: "spki" });
  const { SSHPublicKey } = await check(iam.uploadSSHPublicKey({ UserName, SSHPublicKeyBody }), {
    SSHPublicKey: { Fingerprint: /^([0-9a-f]{2}:){15}/, UploadDate: recent },
  });
  const key = { UserName, SSHPublicKeyId: SSHPublicKey.SSHPublicKeyId };
  await iam.updateSSHPublicKey({ ...key, Status: "Inactive" });
  await check(iam.listSSHPublicKeys({ UserName }), { SSHPublicKeys: [{ ...key, Status: "Inactive" }] });
  await check(iam.getSSHPublicKey({ ...key, Encoding: "SSH" }), { SSHPublicKey: { SSHPublicKeyBody: /^ssh-rsa / } });
  await iam.deleteSSHPublicKey(key);
  await gone(iam.getSSHPublicKey({ ...key, Encoding: "SSH" }));
}

export async function mfaDevices(server, account) {
  const iam = await withUser(server, account);
  const { VirtualMFADevice } = await iam.createVirtualMFADevice({ VirtualMFADeviceName: "phone" });
  const { SerialNumber, Base32StringSeed } = VirtualMFADevice;
  const device = { UserName, SerialNumber };
  const step = Math.floor(Date.now() / 30_000);
  const codes = (first) => ({
    AuthenticationCode1: oneTimeCode(Base32StringSeed, first),
    AuthenticationCode2: oneTimeCode(Base32StringSeed, first + 1),
  });
  await iam.enableMFADevice({ ...device, ...codes(step - 2) });
  await iam.resyncMFADevice({ ...device, ...codes(step) });
  await check(iam.getMFADevice(device), { ...device, EnableDate: recent });
  await check(iam.listMFADevices({ UserName }), { MFADevices: [device] });
  await check(iam.listVirtualMFADevices({}), { VirtualMFADevices: [{ SerialNumber, User: { UserName } }] });
  await checkTags(iam, "MFADevice", { SerialNumber });
  await iam.deactivateMFADevice(device);
  await iam.deleteVirtualMFADevice({ SerialNumber });
  await check(iam.listVirtualMFADevices({}), { VirtualMFADevices: [] });
}

export async function identityProviders(server, account) {
  const iam = server.connect(IAM, account);
  const OpenIDConnectProviderArn = `arn:aws:iam::${account}:oidc-provider/ci.test`;
  const [named, ThumbprintList] = [{ OpenIDConnectProviderArn }, ["a".repeat(40)]];
  await check(iam.createOpenIDConnectProvider({ Url: "https://ci.test", ClientIDList: ["first"] }), named);
  await iam.addClientIDToOpenIDConnectProvider({ ...named, ClientID: "second" });
  await iam.removeClientIDFromOpenIDConnectProvider({ ...named, ClientID: "first" });
  await iam.updateOpenIDConnectProviderThumbprint({ ...named, ThumbprintList });
  await check(iam.getOpenIDConnectProvider(named), { Url: "ci.test", ClientIDList: ["second"], ThumbprintList });
  await check(iam.listOpenIDConnectProviders({}), {
    OpenIDConnectProviderList: (list) => list.some(({ Arn }) => Arn === OpenIDConnectProviderArn),
  });
  await checkTags(iam, "OpenIDConnectProvider", named);
  await iam.deleteOpenIDConnectProvider(named);
  await gone(iam.getOpenIDConnectProvider(named));
}

/** RFC 4226 §5.3, with a key in the Base32 of RFC 4648. */
function oneTimeCode(seed, step) {
  const digits = [...seed].map((letter) => "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567".indexOf(String.fromCharCode(letter)));
  const bits = digits.map((digit) => digit.toString(2).padStart(5, "0")).join("");
  const key = Uint8Array.from(bits.match(/.{8}/g), (byte) => Number.parseInt(byte, 2));
  const mac = createHmac("sha1", key).update(step.toString(16).padStart(16, "0"), "hex").digest();
  return String((mac.readUInt32BE(mac.at(-1) & 15) & 0x7fffffff) % 1e6).padStart(6, "0");
}
