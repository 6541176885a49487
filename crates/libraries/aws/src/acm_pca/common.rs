//! The scalar shapes, and the shapes that several groups of operations share.

use super::patterns;
use crate::{blob, boolean, enumeration, integer, list, long, structure, text, timestamp};

blob!(CertificateBodyBlob, 1..=32768);
blob!(CertificateChainBlob, 0..=2097152);
blob!(CsrBlob, 1..=32768);
boolean!(Boolean);
enumeration!(AccessMethodType {
    CaRepository = "CA_REPOSITORY",
    ResourcePkiManifest = "RESOURCE_PKI_MANIFEST",
    ResourcePkiNotify = "RESOURCE_PKI_NOTIFY",
});
enumeration!(CertificateAuthorityStatus {
    Creating = "CREATING",
    PendingCertificate = "PENDING_CERTIFICATE",
    Active = "ACTIVE",
    Deleted = "DELETED",
    Disabled = "DISABLED",
    Expired = "EXPIRED",
    Failed = "FAILED",
});
enumeration!(CertificateAuthorityType {
    Root = "ROOT",
    Subordinate = "SUBORDINATE",
});
enumeration!(CertificateAuthorityUsageMode {
    GeneralPurpose = "GENERAL_PURPOSE",
    ShortLivedCertificate = "SHORT_LIVED_CERTIFICATE",
    ServiceAffiliated = "SERVICE_AFFILIATED",
});
enumeration!(CrlType {
    Complete = "COMPLETE",
    Partitioned = "PARTITIONED",
});
enumeration!(ExtendedKeyUsageType {
    ServerAuth = "SERVER_AUTH",
    ClientAuth = "CLIENT_AUTH",
    CodeSigning = "CODE_SIGNING",
    EmailProtection = "EMAIL_PROTECTION",
    TimeStamping = "TIME_STAMPING",
    OcspSigning = "OCSP_SIGNING",
    SmartCardLogin = "SMART_CARD_LOGIN",
    DocumentSigning = "DOCUMENT_SIGNING",
    CertificateTransparency = "CERTIFICATE_TRANSPARENCY",
});
enumeration!(FailureReason {
    RequestTimedOut = "REQUEST_TIMED_OUT",
    UnsupportedAlgorithm = "UNSUPPORTED_ALGORITHM",
    Other = "OTHER",
});
enumeration!(IssueCertificateReturnValue {
    Arn = "ARN",
    Certificate = "CERTIFICATE",
});
enumeration!(KeyAlgorithm {
    Rsa2048 = "RSA_2048",
    Rsa3072 = "RSA_3072",
    Rsa4096 = "RSA_4096",
    EcPrime256v1 = "EC_prime256v1",
    EcSecp384r1 = "EC_secp384r1",
    EcSecp521r1 = "EC_secp521r1",
    MlDsa44 = "ML_DSA_44",
    MlDsa65 = "ML_DSA_65",
    MlDsa87 = "ML_DSA_87",
    Sm2 = "SM2",
});
enumeration!(KeyStorageSecurityStandard {
    Fips1402Level2OrHigher = "FIPS_140_2_LEVEL_2_OR_HIGHER",
    Fips1402Level3OrHigher = "FIPS_140_2_LEVEL_3_OR_HIGHER",
    CcpcLevel1OrHigher = "CCPC_LEVEL_1_OR_HIGHER",
});
enumeration!(MultiRegionType {
    Primary = "PRIMARY",
    Replica = "REPLICA",
});
enumeration!(PolicyQualifierId {
    Cps = "CPS",
});
enumeration!(ResourceOwner {
    SelfOwned = "SELF",
    OtherAccounts = "OTHER_ACCOUNTS",
});
enumeration!(RevocationReason {
    Unspecified = "UNSPECIFIED",
    KeyCompromise = "KEY_COMPROMISE",
    CertificateAuthorityCompromise = "CERTIFICATE_AUTHORITY_COMPROMISE",
    AffiliationChanged = "AFFILIATION_CHANGED",
    Superseded = "SUPERSEDED",
    CessationOfOperation = "CESSATION_OF_OPERATION",
    PrivilegeWithdrawn = "PRIVILEGE_WITHDRAWN",
    AaCompromise = "A_A_COMPROMISE",
});
enumeration!(S3ObjectAcl {
    PublicRead = "PUBLIC_READ",
    BucketOwnerFullControl = "BUCKET_OWNER_FULL_CONTROL",
});
enumeration!(SigningAlgorithm {
    Sha256WithEcdsa = "SHA256WITHECDSA",
    Sha384WithEcdsa = "SHA384WITHECDSA",
    Sha512WithEcdsa = "SHA512WITHECDSA",
    Sha256WithRsa = "SHA256WITHRSA",
    Sha384WithRsa = "SHA384WITHRSA",
    Sha512WithRsa = "SHA512WITHRSA",
    Sha256WithRsaPss = "SHA256WITHRSA_PSS",
    Sha384WithRsaPss = "SHA384WITHRSA_PSS",
    Sha512WithRsaPss = "SHA512WITHRSA_PSS",
    Sm3WithSm2 = "SM3WITHSM2",
    MlDsa44 = "ML_DSA_44",
    MlDsa65 = "ML_DSA_65",
    MlDsa87 = "ML_DSA_87",
});
enumeration!(ValidityPeriodType {
    EndDate = "END_DATE",
    Absolute = "ABSOLUTE",
    Days = "DAYS",
    Months = "MONTHS",
    Years = "YEARS",
});
integer!(Integer1To5000, 1..=5000);
integer!(MaxResults, 1..=1000);
integer!(PermanentDeletionTimeInDays, 7..=30);
list!(CustomAttributeList of CustomAttribute, 1..=150);
list!(TagList of Tag, 1..=50);
long!(PositiveLong, 1..);
text!(
    ASN1PrintableString64,
    0..=64,
    r"[a-zA-Z0-9'()+-.?:/= ]*",
    patterns::is_printable
);
text!(AccountId, 12..=12, r"[0-9]+", patterns::is_digits);
text!(
    Arn,
    5..=200,
    r"arn:[\w+=/,.@-]+:acm-pca:[\w+=/,.@-]*:[0-9]*:[\w+=,.@-]+(/[\w+=,.@-]+)*",
    patterns::is_arn
);
text!(
    Base64String1To4096,
    1..=4096,
    r"(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?",
    patterns::is_base64
);
text!(CertificateBody);
text!(CertificateChain);
text!(
    CnameString,
    0..=253,
    r"[-a-zA-Z0-9;/?:@&=+$,%_.!~*()']*",
    patterns::is_uri_text
);
text!(
    CountryCodeString,
    2..=2,
    r"[A-Za-z]{2}",
    patterns::is_letters
);
text!(
    CrlPathString,
    0..=253,
    r"(/|[-a-zA-Z0-9;?:@&=+$,%_.!~*()']+(/[-a-zA-Z0-9;?:@&=+$,%_.!~*()']+)*)",
    patterns::is_path
);
text!(CsrBody);
text!(
    CustomObjectIdentifier,
    0..=64,
    r"([0-2])\.([0-9]|([0-3][0-9]))((\.([0-9]+)){0,126})",
    patterns::is_object_identifier
);
text!(
    IdempotencyToken,
    1..=36,
    r"[\u0009\u000A\u000D\u0020-\u00FF]*",
    patterns::is_token
);
text!(NextToken, 1..=43739);
text!(
    S3BucketName3To255,
    3..=255,
    r"[-a-zA-Z0-9._/]+",
    patterns::is_bucket_name
);
text!(
    ServiceAffiliationCode,
    1..=128,
    r"[A-Z][A-Z0-9_]*",
    patterns::is_affiliation_code
);
text!(String128, 0..=128);
text!(String16, 0..=16);
text!(String1To256, 1..=256);
text!(String253, 0..=253);
text!(String256, 0..=256);
text!(String3, 0..=3);
text!(String39, 0..=39);
text!(String40, 0..=40);
text!(String5, 0..=5);
text!(String64, 0..=64);
text!(
    TagKey,
    1..=128,
    r"([\p{L}\p{Z}\p{N}_.:/=+\-@]*)",
    patterns::is_tag_value
);
text!(
    TagValue,
    0..=256,
    r"([\p{L}\p{Z}\p{N}_.:/=+\-@]*)",
    patterns::is_tag_value
);
timestamp!(TStamp);

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ASN1Subject {
        country: CountryCodeString = "Country";
        organization: String64 = "Organization";
        organizational_unit: String64 = "OrganizationalUnit";
        distinguished_name_qualifier: ASN1PrintableString64 = "DistinguishedNameQualifier";
        state: String128 = "State";
        common_name: String64 = "CommonName";
        serial_number: ASN1PrintableString64 = "SerialNumber";
        locality: String128 = "Locality";
        title: String64 = "Title";
        surname: String40 = "Surname";
        given_name: String16 = "GivenName";
        initials: String5 = "Initials";
        pseudonym: String128 = "Pseudonym";
        generation_qualifier: String3 = "GenerationQualifier";
        custom_attributes: CustomAttributeList = "CustomAttributes";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CustomAttribute {
        object_identifier: CustomObjectIdentifier = "ObjectIdentifier", required;
        value: String1To256 = "Value", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    KeyUsage {
        digital_signature: Boolean = "DigitalSignature";
        non_repudiation: Boolean = "NonRepudiation";
        key_encipherment: Boolean = "KeyEncipherment";
        data_encipherment: Boolean = "DataEncipherment";
        key_agreement: Boolean = "KeyAgreement";
        key_cert_sign: Boolean = "KeyCertSign";
        crl_sign: Boolean = "CRLSign";
        encipher_only: Boolean = "EncipherOnly";
        decipher_only: Boolean = "DecipherOnly";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GeneralName {
        other_name: OtherName = "OtherName";
        rfc822_name: String256 = "Rfc822Name";
        dns_name: String253 = "DnsName";
        directory_name: ASN1Subject = "DirectoryName";
        edi_party_name: EdiPartyName = "EdiPartyName";
        uniform_resource_identifier: String253 = "UniformResourceIdentifier";
        ip_address: String39 = "IpAddress";
        registered_id: CustomObjectIdentifier = "RegisteredId";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    OtherName {
        type_id: CustomObjectIdentifier = "TypeId", required;
        value: String256 = "Value", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    EdiPartyName {
        party_name: String256 = "PartyName", required;
        name_assigner: String256 = "NameAssigner";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    Tag {
        key: TagKey = "Key", required;
        value: TagValue = "Value";
    }
}
