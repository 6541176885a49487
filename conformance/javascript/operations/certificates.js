// Private CA and Certificate Manager.

import assert from "node:assert/strict";
import { createHmac, createPrivateKey, generateKeyPairSync, sign, X509Certificate } from "node:crypto";
import { ACM } from "@aws-sdk/client-acm";
import { ACMPCA } from "@aws-sdk/client-acm-pca";
import { IAM } from "@aws-sdk/client-iam";
import { check, future, policy, recent } from "../support/check.js";

const SigningAlgorithm = "SHA256WITHECDSA";
const CertificateAuthorityConfiguration = {
  KeyAlgorithm: "EC_prime256v1",
  SigningAlgorithm,
  Subject: { CommonName: "Root" },
};
const Tags = ["a", "b"].map((Key) => ({ Key, Value: "1" }));

export async function authorities(server, account) {
  const pca = server.connect(ACMPCA, account);
  const named = await createRoot(pca);
  const describe = (CertificateAuthority) => check(pca.describeCertificateAuthority(named), { CertificateAuthority });
  await describe({ CertificateAuthorityConfiguration, Status: "ACTIVE", CreatedAt: recent, NotAfter: future });
  const root = new X509Certificate((await pca.getCertificateAuthorityCertificate(named)).Certificate);
  const csr = server.openssl(
    "req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout web.key -subj /CN=web",
  );
  const leaf = new X509Certificate(await issue(pca, named, csr, { Validity: { Type: "DAYS", Value: 5 } }));
  assert.ok(leaf.verify(root.publicKey));
  await pca.revokeCertificate({ ...named, CertificateSerial: leaf.serialNumber, RevocationReason: "SUPERSEDED" });
  await pca.tagCertificateAuthority({ ...named, Tags });
  await pca.untagCertificateAuthority({ ...named, Tags: [Tags[0]] });
  await check(pca.listTags(named), { Tags: [Tags[1]] });
  await pca.updateCertificateAuthority({ ...named, Status: "DISABLED" });
  await pca.deleteCertificateAuthority({ ...named, PermanentDeletionTimeInDays: 7 });
  await describe({ Status: "DELETED", RestorableUntil: future });
  await pca.restoreCertificateAuthority(named);
  await check(pca.listCertificateAuthorities({}), {
    CertificateAuthorities: [{ Arn: named.CertificateAuthorityArn, Status: "DISABLED" }],
  });
}

export async function managedCertificates(server, account) {
  const [acm, pca] = [server.connect(ACM, account), server.connect(ACMPCA, account)];
  const authority = await createRoot(pca);
  const grantee = { ...authority, Principal: "acm.amazonaws.com" };
  await pca.createPermission({ ...grantee, Actions: ["IssueCertificate", "GetCertificate", "ListPermissions"] });
  await check(pca.listPermissions(authority), { Permissions: [{ ...grantee, CreatedAt: recent }] });
  const DomainName = "web.example.com";
  const { CertificateArn } = await acm.requestCertificate({ ...authority, DomainName });
  const named = { CertificateArn };
  const exported = await acm.exportCertificate({ ...named, Passphrase: Buffer.from("secret") });
  const key = createPrivateKey({ key: exported.PrivateKey, passphrase: "secret" });
  assert.ok(new X509Certificate(exported.Certificate).checkPrivateKey(key));
  await check(acm.getCertificate(named), { Certificate: exported.Certificate });
  await acm.renewCertificate(named);
  await pca.deletePermission(grantee);
  await acm.addTagsToCertificate({ ...named, Tags });
  await acm.removeTagsFromCertificate({ ...named, Tags: [Tags[0]] });
  await check(acm.listTagsForCertificate(named), { Tags: [Tags[1]] });
  await acm.revokeCertificate({ ...named, RevocationReason: "SUPERSEDED" });
  await check(acm.describeCertificate(named), {
    Certificate: { DomainName, Status: "REVOKED", NotAfter: future, RenewalSummary: { RenewalStatus: "SUCCESS" } },
  });
  const imported = await acm.importCertificate({
    Certificate: Buffer.from(exported.Certificate),
    PrivateKey: Buffer.from(key.export({ type: "pkcs1", format: "pem" })),
  });
  const FilterStatement = { Not: { Filter: { AcmCertificateMetadataFilter: { Type: "IMPORTED" } } } };
  await check(acm.searchCertificates({ FilterStatement }), { Results: [named] });
  await acm.deleteCertificate(named);
  await check(acm.listCertificates({}), { CertificateSummaryList: [{ CertificateArn: imported.CertificateArn }] });
}

export async function acme(server, account) {
  const acm = server.connect(ACM, account);
  const { CertificateAuthorityArn } = await createRoot(server.connect(ACMPCA, account));
  const { AcmeEndpointArn } = await acm.createAcmeEndpoint({
    AuthorizationBehavior: "PRE_APPROVED",
    CertificateAuthority: { PublicCertificateAuthority: {} },
    Tags: [{ Key: "strongroom:authority", Value: CertificateAuthorityArn }],
  });
  const endpoint = { AcmeEndpointArn };
  const CertificateAuthority = { PublicCertificateAuthority: { AllowedKeyAlgorithms: ["EC_prime256v1"] } };
  await acm.updateAcmeEndpoint({ ...endpoint, CertificateAuthority });
  const { AcmeEndpoint } = await check(acm.describeAcmeEndpoint(endpoint), {
    AcmeEndpoint: { CertificateAuthority, Status: "ACTIVE", CreatedAt: recent },
  });
  await check(acm.listAcmeEndpoints({}), { AcmeEndpoints: [endpoint] });
  await manageDomain(acm, endpoint);
  const AssumeRolePolicyDocument = policy({
    Principal: { Service: "acm-acme.amazonaws.com" },
    Action: "sts:AssumeRole",
  });
  const { Role } = await server.connect(IAM, account).createRole({ RoleName: "web", AssumeRolePolicyDocument });
  await manageAccount(acm, endpoint, AcmeEndpoint.EndpointUrl, Role.Arn);
  await acm.deleteAcmeEndpoint(endpoint);
  await check(acm.listAcmeEndpoints({}), { AcmeEndpoints: [] });
}

async function createRoot(pca) {
  const { CertificateAuthorityArn } = await pca.createCertificateAuthority({
    CertificateAuthorityConfiguration,
    CertificateAuthorityType: "ROOT",
  });
  const named = { CertificateAuthorityArn };
  const { Csr } = await pca.getCertificateAuthorityCsr(named);
  const TemplateArn = "arn:aws:acm-pca:::template/RootCACertificate/V1";
  const certificate = await issue(pca, named, Csr, { TemplateArn, Validity: { Type: "YEARS", Value: 10 } });
  await pca.importCertificateAuthorityCertificate({ ...named, Certificate: Buffer.from(certificate) });
  return named;
}

async function issue(pca, named, csr, settings) {
  const { CertificateArn } = await pca.issueCertificate({
    ...named,
    Csr: Buffer.from(csr),
    SigningAlgorithm,
    ...settings,
  });
  return (await pca.getCertificate({ ...named, CertificateArn })).Certificate;
}

async function manageDomain(acm, endpoint) {
  const DomainName = "example.com";
  const scope = (Subdomains) => ({ DnsPrevalidation: { DomainScope: { Subdomains } } });
  const request = { ...endpoint, DomainName, PrevalidationOptions: scope("DISABLED") };
  const { AcmeDomainValidationArn } = await acm.createAcmeDomainValidation(request);
  const domain = { AcmeDomainValidationArn };
  await acm.updateAcmeDomainValidation({ ...domain, PrevalidationOptions: scope("ENABLED") });
  await check(acm.describeAcmeDomainValidation(domain), {
    AcmeDomainValidation: { DomainName, Status: "VALID", PrevalidationDetails: scope("ENABLED"), CreatedAt: recent },
  });
  await check(acm.listAcmeDomainValidations(endpoint), { AcmeDomainValidations: [domain] });
  const ResourceArn = AcmeDomainValidationArn;
  await acm.tagResource({ ResourceArn, Tags });
  await acm.untagResource({ ResourceArn, TagKeys: ["a"] });
  await check(acm.listTagsForResource({ ResourceArn }), { Tags: [Tags[1]] });
  await acm.deleteAcmeDomainValidation(domain);
  await check(acm.listAcmeDomainValidations(endpoint), { AcmeDomainValidations: [] });
}

async function manageAccount(acm, endpoint, directoryUrl, RoleArn) {
  const { ExternalAccountBinding } = await check(acm.createAcmeExternalAccountBinding({ ...endpoint, RoleArn }), {
    ExternalAccountBinding: { ...endpoint, RoleArn },
  });
  const binding = { AcmeExternalAccountBindingArn: ExternalAccountBinding.AcmeExternalAccountBindingArn };
  await check(acm.listAcmeExternalAccountBindings(endpoint), { ExternalAccountBindings: [binding] });
  const AccountUrl = await register(directoryUrl, await acm.getAcmeExternalAccountBindingCredentials(binding));
  await check(acm.listAcmeAccounts(endpoint), { AcmeAccounts: [{ AccountUrl, Status: "VALID", CreatedAt: recent }] });
  await acm.revokeAcmeAccount({ ...endpoint, AccountUrl });
  await check(acm.describeAcmeAccount({ ...endpoint, AccountUrl }), { AcmeAccount: { Status: "REVOKED" } });
  await acm.revokeAcmeExternalAccountBinding(binding);
  await check(acm.describeAcmeExternalAccountBinding(binding), { ExternalAccountBinding: { RevokedAt: recent } });
  await acm.deleteAcmeExternalAccountBinding(binding);
  await check(acm.listAcmeExternalAccountBindings(endpoint), { ExternalAccountBindings: [] });
}

/** Creates an ACME account (RFC 8555 §7.3.4), and returns its URL. */
async function register(directoryUrl, { KeyId, MacKey }) {
  const { newNonce, newAccount: url } = await (await fetch(directoryUrl)).json();
  const nonce = (await fetch(newNonce, { method: "HEAD" })).headers.get("replay-nonce");
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  const jwk = publicKey.export({ format: "jwk" });
  const mac = (input) => createHmac("sha256", Buffer.from(MacKey, "base64url")).update(input).digest();
  const externalAccountBinding = jws({ alg: "HS256", kid: KeyId, url }, jwk, mac);
  const payload = { termsOfServiceAgreed: true, externalAccountBinding };
  const body = JSON.stringify(
    jws({ alg: "EdDSA", jwk, nonce, url }, payload, (input) => sign(null, input, privateKey)),
  );
  const response = await fetch(url, { method: "POST", headers: { "content-type": "application/jose+json" }, body });
  assert.equal(response.status, 201, await response.text());
  return response.headers.get("location");
}

function jws(header, content, signer) {
  const [first, payload] = [header, content].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"));
  return { protected: first, payload, signature: signer(Buffer.from(`${first}.${payload}`)).toString("base64url") };
}
