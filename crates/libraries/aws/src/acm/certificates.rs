//! Requested and imported certificates.

use super::{Arn, ResourceRecord, TagList, Text, patterns};
use crate::{blob, boolean, enumeration, integer, list, structure, text, timestamp};

blob!(CertificateBodyBlob, 1..=32768);
blob!(CertificateChainBlob, 1..=2097152);
blob!(secret PassphraseBlob, 4..=128);
blob!(secret PrivateKeyBlob, 1..=8192);
boolean!(NullableBoolean);
enumeration!(CertificateExport {
    Enabled = "ENABLED",
    Disabled = "DISABLED",
});
enumeration!(CertificateKeyPairOrigin {
    AwsManaged = "AWS_MANAGED",
    Acme = "ACME",
    CustomerProvided = "CUSTOMER_PROVIDED",
});
enumeration!(CertificateManagedBy {
    Cloudfront = "CLOUDFRONT",
});
enumeration!(CertificateStatus {
    PendingValidation = "PENDING_VALIDATION",
    Issued = "ISSUED",
    Inactive = "INACTIVE",
    Expired = "EXPIRED",
    ValidationTimedOut = "VALIDATION_TIMED_OUT",
    Revoked = "REVOKED",
    Failed = "FAILED",
});
enumeration!(CertificateTransparencyLoggingPreference {
    Enabled = "ENABLED",
    Disabled = "DISABLED",
});
enumeration!(CertificateType {
    Imported = "IMPORTED",
    AmazonIssued = "AMAZON_ISSUED",
    Private = "PRIVATE",
});
enumeration!(CertificateUsage {
    ClientAndServerAuth = "CLIENT_AND_SERVER_AUTH",
    ClientAuthOnly = "CLIENT_AUTH_ONLY",
});
enumeration!(DomainStatus {
    PendingValidation = "PENDING_VALIDATION",
    Success = "SUCCESS",
    Failed = "FAILED",
});
enumeration!(ExtendedKeyUsageName {
    TlsWebServerAuthentication = "TLS_WEB_SERVER_AUTHENTICATION",
    TlsWebClientAuthentication = "TLS_WEB_CLIENT_AUTHENTICATION",
    CodeSigning = "CODE_SIGNING",
    EmailProtection = "EMAIL_PROTECTION",
    TimeStamping = "TIME_STAMPING",
    OcspSigning = "OCSP_SIGNING",
    IpsecEndSystem = "IPSEC_END_SYSTEM",
    IpsecTunnel = "IPSEC_TUNNEL",
    IpsecUser = "IPSEC_USER",
    Any = "ANY",
    None = "NONE",
    Custom = "CUSTOM",
});
enumeration!(FailureReason {
    NoAvailableContacts = "NO_AVAILABLE_CONTACTS",
    AdditionalVerificationRequired = "ADDITIONAL_VERIFICATION_REQUIRED",
    DomainNotAllowed = "DOMAIN_NOT_ALLOWED",
    InvalidPublicDomain = "INVALID_PUBLIC_DOMAIN",
    DomainValidationDenied = "DOMAIN_VALIDATION_DENIED",
    CaaError = "CAA_ERROR",
    PcaLimitExceeded = "PCA_LIMIT_EXCEEDED",
    PcaInvalidArn = "PCA_INVALID_ARN",
    PcaInvalidState = "PCA_INVALID_STATE",
    PcaRequestFailed = "PCA_REQUEST_FAILED",
    PcaNameConstraintsValidation = "PCA_NAME_CONSTRAINTS_VALIDATION",
    PcaResourceNotFound = "PCA_RESOURCE_NOT_FOUND",
    PcaInvalidArgs = "PCA_INVALID_ARGS",
    PcaInvalidDuration = "PCA_INVALID_DURATION",
    PcaAccessDenied = "PCA_ACCESS_DENIED",
    SlrNotFound = "SLR_NOT_FOUND",
    Other = "OTHER",
});
enumeration!(KeyAlgorithm {
    Rsa1024 = "RSA_1024",
    Rsa2048 = "RSA_2048",
    Rsa3072 = "RSA_3072",
    Rsa4096 = "RSA_4096",
    EcPrime256v1 = "EC_prime256v1",
    EcSecp384r1 = "EC_secp384r1",
    EcSecp521r1 = "EC_secp521r1",
});
enumeration!(KeyUsageName {
    DigitalSignature = "DIGITAL_SIGNATURE",
    NonRepudiation = "NON_REPUDIATION",
    KeyEncipherment = "KEY_ENCIPHERMENT",
    DataEncipherment = "DATA_ENCIPHERMENT",
    KeyAgreement = "KEY_AGREEMENT",
    CertificateSigning = "CERTIFICATE_SIGNING",
    CrlSigning = "CRL_SIGNING",
    EncipherOnly = "ENCIPHER_ONLY",
    DecipherOnly = "DECIPHER_ONLY",
    Any = "ANY",
    Custom = "CUSTOM",
});
enumeration!(RenewalEligibility {
    Eligible = "ELIGIBLE",
    Ineligible = "INELIGIBLE",
});
enumeration!(RenewalStatus {
    PendingAutoRenewal = "PENDING_AUTO_RENEWAL",
    PendingValidation = "PENDING_VALIDATION",
    Success = "SUCCESS",
    Failed = "FAILED",
});
enumeration!(RevocationReason {
    Unspecified = "UNSPECIFIED",
    KeyCompromise = "KEY_COMPROMISE",
    CaCompromise = "CA_COMPROMISE",
    AffiliationChanged = "AFFILIATION_CHANGED",
    Superceded = "SUPERCEDED",
    Superseded = "SUPERSEDED",
    CessationOfOperation = "CESSATION_OF_OPERATION",
    CertificateHold = "CERTIFICATE_HOLD",
    RemoveFromCrl = "REMOVE_FROM_CRL",
    PrivilegeWithdrawn = "PRIVILEGE_WITHDRAWN",
    AaCompromise = "A_A_COMPROMISE",
});
enumeration!(RootHierarchyType {
    N2AmazonManaged = "N2_AMAZON_MANAGED",
    N2Sfg2AmazonManaged = "N2_SFG2_AMAZON_MANAGED",
});
enumeration!(SortBy {
    CreatedAt = "CREATED_AT",
});
enumeration!(SortOrder {
    Ascending = "ASCENDING",
    Descending = "DESCENDING",
});
enumeration!(UpdateStatus {
    PendingDomainValidation = "PENDING_DOMAIN_VALIDATION",
    Success = "SUCCESS",
    Failed = "FAILED",
});
enumeration!(UpdateType {
    DomainValidationMethod = "DOMAIN_VALIDATION_METHOD",
});
enumeration!(ValidationMethod {
    Email = "EMAIL",
    Dns = "DNS",
    Http = "HTTP",
});
integer!(MaxItems, 1..=1000);
list!(CertificateKeyPairOrigins of CertificateKeyPairOrigin, 1..=3);
list!(CertificateStatuses of CertificateStatus);
list!(CertificateSummaryList of CertificateSummary);
list!(DomainList of DomainNameString, 1..=100);
list!(DomainValidationList of DomainValidation, 1..=1000);
list!(DomainValidationOptionList of DomainValidationOption, 1..=100);
list!(ExtendedKeyUsageFilterList of ExtendedKeyUsageName);
list!(ExtendedKeyUsageList of ExtendedKeyUsage);
list!(ExtendedKeyUsageNames of ExtendedKeyUsageName);
list!(InUseList of Text);
list!(KeyAlgorithmList of KeyAlgorithm);
list!(KeyUsageFilterList of KeyUsageName);
list!(KeyUsageList of KeyUsage);
list!(KeyUsageNames of KeyUsageName);
list!(RootHierarchyTypes of RootHierarchyType, 1..=5);
list!(ValidationEmailList of Text);
text!(AcmeAccountId, 36..=36);
text!(
    CertificateBody,
    1..=32768,
    r"-{5}BEGIN CERTIFICATE-{5}\u000D?\u000A([A-Za-z0-9/+]{64}\u000D?\u000A)*[A-Za-z0-9/+]{1,64}={0,2}\u000D?\u000A-{5}END CERTIFICATE-{5}(\u000D?\u000A)?",
    patterns::is_certificate
);
text!(
    CertificateChain,
    1..=2097152,
    r"(-{5}BEGIN CERTIFICATE-{5}\u000D?\u000A([A-Za-z0-9/+]{64}\u000D?\u000A)*[A-Za-z0-9/+]{1,64}={0,2}\u000D?\u000A-{5}END CERTIFICATE-{5}\u000D?\u000A)*-{5}BEGIN CERTIFICATE-{5}\u000D?\u000A([A-Za-z0-9/+]{64}\u000D?\u000A)*[A-Za-z0-9/+]{1,64}={0,2}\u000D?\u000A-{5}END CERTIFICATE-{5}(\u000D?\u000A)?",
    patterns::is_chain
);
text!(
    DomainNameString,
    1..=253,
    r"(\*\.)?(((?!-)[A-Za-z0-9-]{0,62}[A-Za-z0-9])\.)+((?!-)[A-Za-z0-9-]{1,62}[A-Za-z0-9])",
    patterns::is_certificate_name
);
text!(IdempotencyToken, 1..=32, r"\w+", patterns::is_word);
text!(
    NextToken,
    1..=10000,
    r"[\u0009\u000A\u000D\u0020-\u00FF]*",
    patterns::is_document
);
text!(
    PcaArn,
    20..=2048,
    r"arn:[\w+=/,.@-]+:acm-pca:[\w+=/,.@-]*:[0-9]+:[\w+=,.@-]+(/[\w+=,.@-]+)*",
    patterns::is_authority_arn
);
text!(secret PrivateKey, 1..=524288, r"-{5}BEGIN PRIVATE KEY-{5}\u000D?\u000A([A-Za-z0-9/+]{64}\u000D?\u000A)*[A-Za-z0-9/+]{1,64}={0,2}\u000D?\u000A-{5}END PRIVATE KEY-{5}(\u000D?\u000A)?", patterns::is_private_key);
timestamp!(TStamp);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RequestCertificateRequest {
        domain_name: DomainNameString = "DomainName", required;
        validation_method: ValidationMethod = "ValidationMethod";
        subject_alternative_names: DomainList = "SubjectAlternativeNames";
        idempotency_token: IdempotencyToken = "IdempotencyToken";
        domain_validation_options: DomainValidationOptionList = "DomainValidationOptions";
        options: CertificateOptions = "Options";
        certificate_authority_arn: PcaArn = "CertificateAuthorityArn";
        tags: TagList = "Tags";
        key_algorithm: KeyAlgorithm = "KeyAlgorithm";
        managed_by: CertificateManagedBy = "ManagedBy";
        certificate_usage: CertificateUsage = "CertificateUsage";
        root_hierarchy_type: RootHierarchyType = "RootHierarchyType";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DomainValidationOption {
        domain_name: DomainNameString = "DomainName", required;
        validation_domain: DomainNameString = "ValidationDomain", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CertificateOptions {
        certificate_transparency_logging_preference: CertificateTransparencyLoggingPreference = "CertificateTransparencyLoggingPreference";
        export: CertificateExport = "Export";
        validation_method: ValidationMethod = "ValidationMethod";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    RequestCertificateResponse {
        certificate_arn: Arn = "CertificateArn";
    }
}

structure! {
    ImportCertificateRequest {
        certificate_arn: Arn = "CertificateArn";
        certificate: CertificateBodyBlob = "Certificate", required;
        private_key: PrivateKeyBlob = "PrivateKey", required;
        certificate_chain: CertificateChainBlob = "CertificateChain";
        tags: TagList = "Tags";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ImportCertificateResponse {
        certificate_arn: Arn = "CertificateArn";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeCertificateRequest {
        certificate_arn: Arn = "CertificateArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DescribeCertificateResponse {
        certificate: CertificateDetail = "Certificate";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CertificateDetail {
        certificate_arn: Arn = "CertificateArn";
        domain_name: DomainNameString = "DomainName";
        subject_alternative_names: DomainList = "SubjectAlternativeNames";
        managed_by: CertificateManagedBy = "ManagedBy";
        domain_validation_options: DomainValidationList = "DomainValidationOptions";
        serial: Text = "Serial";
        subject: Text = "Subject";
        issuer: Text = "Issuer";
        created_at: TStamp = "CreatedAt";
        issued_at: TStamp = "IssuedAt";
        imported_at: TStamp = "ImportedAt";
        status: CertificateStatus = "Status";
        revoked_at: TStamp = "RevokedAt";
        revocation_reason: RevocationReason = "RevocationReason";
        not_before: TStamp = "NotBefore";
        not_after: TStamp = "NotAfter";
        key_algorithm: KeyAlgorithm = "KeyAlgorithm";
        signature_algorithm: Text = "SignatureAlgorithm";
        in_use_by: InUseList = "InUseBy";
        failure_reason: FailureReason = "FailureReason";
        kind: CertificateType = "Type";
        renewal_summary: RenewalSummary = "RenewalSummary";
        key_usages: KeyUsageList = "KeyUsages";
        extended_key_usages: ExtendedKeyUsageList = "ExtendedKeyUsages";
        certificate_authority_arn: Arn = "CertificateAuthorityArn";
        renewal_eligibility: RenewalEligibility = "RenewalEligibility";
        options: CertificateOptions = "Options";
        update_summary: UpdateSummary = "UpdateSummary";
        certificate_key_pair_origin: CertificateKeyPairOrigin = "CertificateKeyPairOrigin";
        acme_endpoint_arn: Arn = "AcmeEndpointArn";
        acme_account_id: AcmeAccountId = "AcmeAccountId";
        certificate_usage: CertificateUsage = "CertificateUsage";
        root_hierarchy_type: RootHierarchyType = "RootHierarchyType";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DomainValidation {
        domain_name: DomainNameString = "DomainName", required;
        validation_emails: ValidationEmailList = "ValidationEmails";
        validation_domain: DomainNameString = "ValidationDomain";
        validation_status: DomainStatus = "ValidationStatus";
        resource_record: ResourceRecord = "ResourceRecord";
        http_redirect: HttpRedirect = "HttpRedirect";
        validation_method: ValidationMethod = "ValidationMethod";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    HttpRedirect {
        redirect_from: Text = "RedirectFrom";
        redirect_to: Text = "RedirectTo";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RenewalSummary {
        renewal_status: RenewalStatus = "RenewalStatus", required;
        domain_validation_options: DomainValidationList = "DomainValidationOptions", required;
        renewal_status_reason: FailureReason = "RenewalStatusReason";
        updated_at: TStamp = "UpdatedAt", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    KeyUsage {
        name: KeyUsageName = "Name";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ExtendedKeyUsage {
        name: ExtendedKeyUsageName = "Name";
        oid: Text = "OID";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    UpdateSummary {
        status: UpdateStatus = "Status";
        kind: UpdateType = "Type";
        domain_validation_method_update_summary: DomainValidationMethodUpdateSummary = "DomainValidationMethodUpdateSummary";
        requested_at: TStamp = "RequestedAt";
        updated_at: TStamp = "UpdatedAt";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DomainValidationMethodUpdateSummary {
        from: ValidationMethod = "From";
        to: ValidationMethod = "To";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetCertificateRequest {
        certificate_arn: Arn = "CertificateArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetCertificateResponse {
        certificate: CertificateBody = "Certificate";
        certificate_chain: CertificateChain = "CertificateChain";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListCertificatesRequest {
        certificate_statuses: CertificateStatuses = "CertificateStatuses";
        certificate_key_pair_origins: CertificateKeyPairOrigins = "CertificateKeyPairOrigins";
        root_hierarchy_types: RootHierarchyTypes = "RootHierarchyTypes";
        includes: Filters = "Includes";
        next_token: NextToken = "NextToken";
        max_items: MaxItems = "MaxItems";
        sort_by: SortBy = "SortBy";
        sort_order: SortOrder = "SortOrder";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    Filters {
        extended_key_usage: ExtendedKeyUsageFilterList = "extendedKeyUsage";
        key_usage: KeyUsageFilterList = "keyUsage";
        key_types: KeyAlgorithmList = "keyTypes";
        export_option: CertificateExport = "exportOption";
        managed_by: CertificateManagedBy = "managedBy";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListCertificatesResponse {
        next_token: NextToken = "NextToken";
        certificate_summary_list: CertificateSummaryList = "CertificateSummaryList";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CertificateSummary {
        certificate_arn: Arn = "CertificateArn";
        domain_name: DomainNameString = "DomainName";
        subject_alternative_name_summaries: DomainList = "SubjectAlternativeNameSummaries";
        has_additional_subject_alternative_names: NullableBoolean = "HasAdditionalSubjectAlternativeNames";
        status: CertificateStatus = "Status";
        kind: CertificateType = "Type";
        key_algorithm: KeyAlgorithm = "KeyAlgorithm";
        key_usages: KeyUsageNames = "KeyUsages";
        extended_key_usages: ExtendedKeyUsageNames = "ExtendedKeyUsages";
        export_option: CertificateExport = "ExportOption";
        in_use: NullableBoolean = "InUse";
        exported: NullableBoolean = "Exported";
        renewal_eligibility: RenewalEligibility = "RenewalEligibility";
        not_before: TStamp = "NotBefore";
        not_after: TStamp = "NotAfter";
        created_at: TStamp = "CreatedAt";
        issued_at: TStamp = "IssuedAt";
        imported_at: TStamp = "ImportedAt";
        revoked_at: TStamp = "RevokedAt";
        managed_by: CertificateManagedBy = "ManagedBy";
        certificate_key_pair_origin: CertificateKeyPairOrigin = "CertificateKeyPairOrigin";
        certificate_usage: CertificateUsage = "CertificateUsage";
        root_hierarchy_type: RootHierarchyType = "RootHierarchyType";
    }
}

structure! {
    ExportCertificateRequest {
        certificate_arn: Arn = "CertificateArn", required;
        passphrase: PassphraseBlob = "Passphrase", required;
    }
}

structure! {
    ExportCertificateResponse {
        certificate: CertificateBody = "Certificate";
        certificate_chain: CertificateChain = "CertificateChain";
        private_key: PrivateKey = "PrivateKey";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RenewCertificateRequest {
        certificate_arn: Arn = "CertificateArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RevokeCertificateRequest {
        certificate_arn: Arn = "CertificateArn", required;
        revocation_reason: RevocationReason = "RevocationReason", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    RevokeCertificateResponse {
        certificate_arn: Arn = "CertificateArn";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteCertificateRequest {
        certificate_arn: Arn = "CertificateArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    AddTagsToCertificateRequest {
        certificate_arn: Arn = "CertificateArn", required;
        tags: TagList = "Tags", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RemoveTagsFromCertificateRequest {
        certificate_arn: Arn = "CertificateArn", required;
        tags: TagList = "Tags", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListTagsForCertificateRequest {
        certificate_arn: Arn = "CertificateArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListTagsForCertificateResponse {
        tags: TagList = "Tags";
    }
}
