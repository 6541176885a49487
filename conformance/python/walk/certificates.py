"""Test data for Private CA and Certificate Manager."""

from functools import cached_property

from authorities import Authority, Endpoint, csr, days, new_key, pem, policy, template
from cryptography import x509
from managed import ACTIONS, PASSPHRASE, PRINCIPAL, Managed, permit_renewal, private_pem

from .engine import Account, Case, Changes, Fails, Json, Service, Value, call, reading

TAGS = [{"Key": key, "Value": "1"} for key in "ab"]
MISSING = "11111111-1111-4111-8111-111111111111"
NO_AUTHORITY = f"arn:aws:acm-pca:us-east-1:ACCOUNT:certificate-authority/{MISSING}"
NO_CERTIFICATE = f"arn:aws:acm:us-east-1:ACCOUNT:certificate/{MISSING}"
NO_ENDPOINT = f"arn:aws:acm:us-east-1:ACCOUNT:acme-endpoint/{MISSING}"
CONFIGURATION = {"KeyAlgorithm": "EC_prime256v1", "SigningAlgorithm": "SHA256WITHECDSA", "Subject": {"Title": "a"}}
KEY = new_key()
CRL = {"Enabled": True, "CustomCname": "a.example"}
SUBJECT = (
    "Organization OrganizationalUnit DistinguishedNameQualifier State CommonName SerialNumber Locality Title Surname "
    "GivenName Initials Pseudonym GenerationQualifier Country"
)
KEY_USAGES = "NonRepudiation KeyEncipherment DataEncipherment KeyAgreement"
QUALIFIER = {"PolicyQualifierId": "CPS", "Qualifier": {"CpsUri": "https://a.example"}}
EXTENSIONS = {
    "KeyUsage": {"DigitalSignature": True},
    "CertificatePolicies": [{"CertPolicyId": "1.2.3.4", "PolicyQualifiers": [QUALIFIER]}],
    "CustomExtensions": [{"ObjectIdentifier": "1.2.3.4", "Value": "BQA="}],
}
PASSTHROUGH = {"Subject": {"Title": "a"}, "Extensions": EXTENSIONS}


class Authorities(Account):
    service = "acm-pca"

    @cached_property
    def root(self) -> Authority:
        return Authority.root(self.connect("acm-pca"), Tags=TAGS)

    @cached_property
    def arn(self) -> str:
        return self.root.arn

    @cached_property
    def leaf(self) -> str:
        return f"{self.root.issue().serial_number:x}"

    @cached_property
    def leaf_arn(self) -> str:
        return f"{self.arn}/certificate/{self.leaf}"

    @cached_property
    def renewal(self) -> bytes:
        return pem(self.root.issue(self.root.csr(), "RootCACertificate"))

    def backdated(self) -> None:
        since = {"Type": "ABSOLUTE", "Value": 1}
        self.root.install(
            self.root.issue(self.root.csr(), "RootCACertificate", Validity=days(3650), ValidityNotBefore=since)
        )

    def permitted(self) -> None:
        permit_renewal(self.root)

    def second(self) -> None:
        Authority.pending(self.client, "Second")

    def disabled(self) -> None:
        self.root.call("update_certificate_authority", Status="DISABLED")

    def deleted(self) -> None:
        self.disabled()
        self.root.call("delete_certificate_authority")


def authorities(account: Authorities, *_: Json) -> object:
    found = call(account.client, "ListCertificateAuthorities", {})["CertificateAuthorities"]
    for it in found:
        if it["Status"] != "DELETED":
            it["Tags"] = account.client.list_tags(CertificateAuthorityArn=it["Arn"])["Tags"]
    return found


def issued(account: Authorities, _: Json, response: Json) -> object:
    found = account.root.call("get_certificate", CertificateArn=response["CertificateArn"])
    leaf, members = x509.load_pem_x509_certificate(found["Certificate"].encode()), set(response)
    response.clear()
    varying = (x509.SubjectKeyIdentifier, x509.AuthorityKeyIdentifier)
    extensions = [repr(it) for it in leaf.extensions if not isinstance(it.value, varying)]
    start = leaf.not_valid_before_utc
    times = {"start": start.isoformat() if start.year == 1970 else start, "end": leaf.not_valid_after_utc}
    return sorted(members), repr(leaf.subject), repr(leaf.signature_algorithm_oid), times, extensions


PRIVATE_CA = Service(
    Authorities,
    observe=authorities,
    values={
        "Actions": ACTIONS,
        "ApiPassthrough": PASSTHROUGH,
        "Certificate": "$renewal",
        "CertificateArn": "$leaf_arn",
        "CertificateAuthorityArn": "$arn",
        "CertificateAuthorityConfiguration": CONFIGURATION,
        "CertificateAuthorityType": "ROOT",
        "CertificateSerial": "$leaf",
        "Csr": csr(),
        "Principal": PRINCIPAL,
        "RevocationConfiguration": {"CrlConfiguration": CRL},
        "RevocationReason": "SUPERSEDED",
        "SigningAlgorithm": "SHA256WITHECDSA",
        "Tags": TAGS,
        "Validity": days(5),
        "ValidityNotBefore": {"Type": "ABSOLUTE", "Value": 1},
    },
    variants={
        **dict.fromkeys(SUBJECT.split(), "DE"),
        **dict.fromkeys(KEY_USAGES.split(), True),
        **dict.fromkeys(["KeyCertSign", "CRLSign"], Fails(True)),
        "Actions": Fails(ACTIONS[:1]),
        "Certificate": Fails(b"text"),
        "CertificateArn": Fails(f"{NO_AUTHORITY}/certificate/1"),
        "CertificateAuthorityArn": Fails(NO_AUTHORITY),
        "CertificateAuthorityType": "SUBORDINATE",
        "CertificateChain": Fails(b"text"),
        "CertificateSerial": Fails("1"),
        "CertPolicyId": "1.2.3.5",
        "CpsUri": "https://b.example",
        "Critical": True,
        "CrlConfiguration.Enabled": Fails(False),
        "CrlType": Fails("PARTITIONED"),
        "Csr": csr(names=("other.example.com",)),
        "CustomAttributes": Fails([{"ObjectIdentifier": "2.5.4.3", "Value": "a"}]),
        "CustomCname": "b.example",
        "CustomExtensions.Value": "AgEA",
        "CustomPath": Fails("a"),
        "DigitalSignature": Fails(False),
        "ExpirationInDays": 3,
        "Key": "c",
        "KeyAlgorithm": "EC_secp384r1",
        "KeyStorageSecurityStandard": Fails("FIPS_140_2_LEVEL_3_OR_HIGHER"),
        "MaxResults": 1,
        "NextToken": Fails("wrong"),
        "ObjectIdentifier": "1.2.3.5",
        "OcspConfiguration": Fails({"Enabled": True}),
        "PermanentDeletionTimeInDays": 7,
        "Principal": Fails("s3.amazonaws.com"),
        "ResourceOwner": "OTHER_ACCOUNTS",
        "ReturnValues": "CERTIFICATE",
        "S3BucketName": Fails("bucket"),
        "S3ObjectAcl": Fails("PUBLIC_READ"),
        "ServiceAffiliation": Fails({"ServiceAffiliationCode": "A"}),
        "SigningAlgorithm": "SHA384WITHECDSA",
        "SourceAccount": Fails("111111111111"),
        "Status": "DISABLED",
        "Tags.Value": "2",
        "TemplateArn": Fails(template("EndEntityCertificate")),
        "UsageMode": "SHORT_LIVED_CERTIFICATE",
        "Validity.Type": "MONTHS",
        "Validity.Value": 6,
        "ValidityNotBefore.Type": Fails("DAYS"),
        "ValidityNotBefore.Value": 100_000,
    },
    harmless={"ListPermissions.MaxResults": "A CA has at most one permission."},
    # The suite `certificates` shows their effect: in a second request, a CSR, a CRL or a union.
    skipped=(
        "CrlDistributionPointExtensionConfiguration",
        "CsrExtensions",
        "DecipherOnly",
        "EncipherOnly",
        "ExtendedKeyUsage",
        "IdempotencyToken",
        "RevocationReason",
        "SubjectAlternativeNames",
    ),
    cases={
        "DeleteCertificateAuthority": Case("disabled"),
        "DeletePermission": Case("permitted"),
        "IssueCertificate": Case(
            "backdated",
            observe=issued,
            ApiPassthrough=PASSTHROUGH,
            TemplateArn=template("BlankEndEntityCertificate_APIPassthrough"),
        ),
        "ListCertificateAuthorities": Case("root second"),
        "RestoreCertificateAuthority": Case("deleted"),
    },
)


class Endpoints(Authorities):
    service = "acm"

    @cached_property
    def acme(self) -> Endpoint:
        endpoint = Endpoint(self.client, self.connect("iam"), self.root)
        self.client.tag_resource(ResourceArn=endpoint.arn, Tags=TAGS)
        return endpoint

    @cached_property
    def endpoint(self) -> str:
        return str(self.acme.arn)

    @cached_property
    def domain(self) -> str:
        return self.acme.domain

    @cached_property
    def binding(self) -> str:
        return str(self.acme.binding)

    @cached_property
    def url(self) -> Value:
        return self.acme.account().url

    @cached_property
    def role(self) -> Value:
        trust = policy({"Principal": {"Service": "acm-acme.amazonaws.com"}, "Action": "sts:AssumeRole"})
        return self.connect("iam").create_role(RoleName="client", AssumeRolePolicyDocument=trust)["Role"]["Arn"]

    @cached_property
    def managed(self) -> str:
        return Managed.request(self.client, self.root, Tags=TAGS).arn

    @cached_property
    def imported(self) -> bytes:
        return pem(self.root.issue(csr(key=KEY)))

    def another(self) -> None:
        Managed.request(self.client, self.root, "a.example")

    def exported(self) -> None:
        Managed(self.client, self.managed).export()

    def more(self) -> None:
        self.client.create_acme_endpoint(**Endpoint.request(self.arn))
        self.client.create_acme_external_account_binding(AcmeEndpointArn=self.endpoint, RoleArn=self.role)
        self.acme.approve("example.org", {})
        self.acme.account()
        self.acme.account()


def endpoints(account: Endpoints, *_: Json) -> object:
    def tags(arn: str) -> object:
        return call(account.client, "ListTagsForResource", {"ResourceArn": arn})

    found = call(account.client, "ListAcmeEndpoints", {})["AcmeEndpoints"]
    for it in found:
        named = {"AcmeEndpointArn": it["AcmeEndpointArn"]}
        domains = call(account.client, "ListAcmeDomainValidations", named)["AcmeDomainValidations"]
        bindings = call(account.client, "ListAcmeExternalAccountBindings", named)["ExternalAccountBindings"]
        it["Tags"] = tags(it["AcmeEndpointArn"])
        it["Domains"] = [(each, tags(each["AcmeDomainValidationArn"])) for each in domains]
        it["Bindings"] = [(each, tags(each["AcmeExternalAccountBindingArn"])) for each in bindings]
    return found


def certificates(account: Endpoints, *_: Json) -> object:
    def state(managed: Managed) -> object:
        found = managed.describe()
        members = ("SubjectAlternativeNames", "KeyAlgorithm", "Options", "RevocationReason")
        return [found.get(name) for name in members], managed.call("list_tags_for_certificate")["Tags"]

    found = account.client.search_certificates()["Results"]
    return [state(Managed(account.client, it["CertificateArn"])) for it in found]


def found_names(_account: Endpoints, _request: Json, response: Json) -> object:
    names = " ".join(it["X509Attributes"]["Subject"]["CommonName"] for it in response["Results"])
    response.clear()
    return names


NO_DOMAIN = f"{NO_ENDPOINT}/acme-domain-validation/{MISSING}"
NO_BINDING = f"{NO_ENDPOINT}/acme-external-account-binding/{MISSING}"
CERTIFICATE_MANAGER = Service(
    Endpoints,
    observe=endpoints,
    values={
        "AccountUrl": "$url",
        "AcmeDomainValidationArn": "$domain",
        "AcmeEndpointArn": "$endpoint",
        "AcmeExternalAccountBindingArn": "$binding",
        "AuthorizationBehavior": "PRE_APPROVED",
        "Certificate": "$imported",
        "CertificateArn": "$managed",
        "CertificateAuthority": {"PublicCertificateAuthority": {}},
        "DomainName": "a.example",
        "Expiration": days(1),
        "Options": {},
        "Passphrase": PASSPHRASE,
        "PrevalidationOptions": {"DnsPrevalidation": {"DomainScope": {"Subdomains": "ENABLED"}}},
        "PrivateKey": private_pem(KEY),
        "ResourceArn": "$endpoint",
        "RevocationReason": "SUPERSEDED",
        "RoleArn": "$role",
        "TagKeys": ["a"],
        "Tags": TAGS,
    },
    variants={
        "AccountUrl": Fails("https://a.example/account/1"),
        "AcmeDomainValidationArn": Fails(NO_DOMAIN),
        "AcmeEndpointArn": Fails(NO_ENDPOINT),
        "AcmeExternalAccountBindingArn": Fails(NO_BINDING),
        "AllowedKeyAlgorithms": ["RSA_2048"],
        "CertificateTags": Fails(TAGS),
        "Contact": "REQUIRED",
        "DeleteAcmeDomainValidation.AcmeDomainValidationArn": Changes(NO_DOMAIN),
        "DeleteAcmeEndpoint.AcmeEndpointArn": Changes(NO_ENDPOINT),
        "DeleteAcmeExternalAccountBinding.AcmeExternalAccountBindingArn": Changes(NO_BINDING),
        "DomainName": "b.example",
        "ExactDomain": "DISABLED",
        "Expiration.Type": "HOURS",
        "Expiration.Value": 2,
        "HostedZoneId": Fails("Z1"),
        "Key": "c",
        "MaxResults": 1,
        "NextToken": Fails("wrong"),
        "ResourceArn": Fails(NO_ENDPOINT),
        "RoleArn": Fails("arn:aws:iam::ACCOUNT:role/missing"),
        "Subdomains": "DISABLED",
        "TagKeys": ["b"],
        "Tags.Value": "2",
        "UpdateAcmeDomainValidation.PrevalidationOptions.DnsPrevalidation.DomainScope.Wildcards": "DISABLED",
        "Wildcards": "ENABLED",
        # Certificates.
        **dict.fromkeys(["Certificate", "CertificateChain", "PrivateKey", "Passphrase"], Fails(b"text\n")),
        "CertificateArn": Fails(NO_CERTIFICATE),
        "CertificateAuthorityArn": Fails(NO_AUTHORITY),
        "CertificateKeyPairOrigins": ["ACME"],
        "CertificateStatuses": ["EXPIRED"],
        "CertificateTransparencyLoggingPreference": "ENABLED",
        "CertificateUsage": Fails("CLIENT_AUTH_ONLY"),
        "DomainValidationOptions": Fails([{"DomainName": "a.example", "ValidationDomain": "a.example"}]),
        "Export": "DISABLED",
        "exportOption": "DISABLED",
        "extendedKeyUsage": ["CODE_SIGNING"],
        "KeyAlgorithm": "EC_secp384r1",
        "keyTypes": ["RSA_4096"],
        "keyUsage": ["CRL_SIGNING"],
        "ListCertificates.SortOrder": Fails("ASCENDING"),
        "MaxItems": 1,
        "RevocationReason": "KEY_COMPROMISE",
        "RootHierarchyType": Fails("N2_AMAZON_MANAGED"),
        "RootHierarchyTypes": ["N2_AMAZON_MANAGED"],
        "SearchCertificates.SortBy": "COMMON_NAME",
        "SortOrder": "DESCENDING",
        "SubjectAlternativeNames": ["c.example"],
        "ValidationMethod": Fails("DNS"),
    },
    # The suite `certificates` shows their effect. FilterStatement is recursive.
    skipped=("FilterStatement", "IdempotencyToken"),
    cases={
        **{
            operation: Case(observe=certificates)
            for operation in (
                "AddTagsToCertificate",
                "ImportCertificate",
                "RemoveTagsFromCertificate",
                "RevokeCertificate",
            )
        },
        "ListCertificates": Case("managed another", Includes={"keyTypes": ["EC_prime256v1"]}),
        "RenewCertificate": Case("permitted exported"),
        "RequestCertificate": Case(observe=certificates, CertificateAuthorityArn="$arn", KeyAlgorithm="EC_prime256v1"),
        "SearchCertificates": Case("managed another", observe=found_names),
        "CreateAcmeEndpoint": Case(Tags=[*TAGS, {"Key": "strongroom:authority", "Value": "$arn"}]),
        "RevokeAcmeAccount": Case(observe=reading("ListAcmeAccounts", AcmeEndpointArn="$endpoint")),
        **{
            f"ListAcme{kind}": Case("more")
            for kind in ("Accounts", "DomainValidations", "Endpoints", "ExternalAccountBindings")
        },
    },
)
