//! Certificate authorities and their own certificates.

use super::{
    ASN1Subject, AccessMethodType, AccountId, Arn, Boolean, CertificateAuthorityStatus,
    CertificateAuthorityType, CertificateAuthorityUsageMode, CertificateBody, CertificateBodyBlob,
    CertificateChain, CertificateChainBlob, CnameString, CrlPathString, CrlType, CsrBody,
    CustomObjectIdentifier, FailureReason, GeneralName, IdempotencyToken, Integer1To5000,
    KeyAlgorithm, KeyStorageSecurityStandard, KeyUsage, MaxResults, MultiRegionType, NextToken,
    PermanentDeletionTimeInDays, ResourceOwner, S3BucketName3To255, S3ObjectAcl,
    ServiceAffiliationCode, SigningAlgorithm, TStamp, TagList, Text,
};
use crate::{list, structure};

list!(AccessDescriptionList of AccessDescription);
list!(CertificateAuthorities of CertificateAuthority);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CreateCertificateAuthorityRequest {
        certificate_authority_configuration: CertificateAuthorityConfiguration = "CertificateAuthorityConfiguration", required;
        revocation_configuration: RevocationConfiguration = "RevocationConfiguration";
        certificate_authority_type: CertificateAuthorityType = "CertificateAuthorityType", required;
        idempotency_token: IdempotencyToken = "IdempotencyToken";
        key_storage_security_standard: KeyStorageSecurityStandard = "KeyStorageSecurityStandard";
        tags: TagList = "Tags";
        usage_mode: CertificateAuthorityUsageMode = "UsageMode";
        service_affiliation: ServiceAffiliation = "ServiceAffiliation";
        // Not in AWS's model. `strongroom ca create` sets it.
        require_crl_listener: Boolean = "RequireCrlListener";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CertificateAuthorityConfiguration {
        key_algorithm: KeyAlgorithm = "KeyAlgorithm", required;
        signing_algorithm: SigningAlgorithm = "SigningAlgorithm", required;
        subject: ASN1Subject = "Subject", required;
        csr_extensions: CsrExtensions = "CsrExtensions";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CsrExtensions {
        key_usage: KeyUsage = "KeyUsage";
        subject_information_access: AccessDescriptionList = "SubjectInformationAccess";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    AccessDescription {
        access_method: AccessMethod = "AccessMethod", required;
        access_location: GeneralName = "AccessLocation", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    AccessMethod {
        custom_object_identifier: CustomObjectIdentifier = "CustomObjectIdentifier";
        access_method_type: AccessMethodType = "AccessMethodType";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    RevocationConfiguration {
        crl_configuration: CrlConfiguration = "CrlConfiguration";
        ocsp_configuration: OcspConfiguration = "OcspConfiguration";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CrlConfiguration {
        enabled: Boolean = "Enabled", required;
        expiration_in_days: Integer1To5000 = "ExpirationInDays";
        custom_cname: CnameString = "CustomCname";
        s3_bucket_name: S3BucketName3To255 = "S3BucketName";
        s3_object_acl: S3ObjectAcl = "S3ObjectAcl";
        crl_distribution_point_extension_configuration: CrlDistributionPointExtensionConfiguration = "CrlDistributionPointExtensionConfiguration";
        crl_type: CrlType = "CrlType";
        custom_path: CrlPathString = "CustomPath";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CrlDistributionPointExtensionConfiguration {
        omit_extension: Boolean = "OmitExtension", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    OcspConfiguration {
        enabled: Boolean = "Enabled", required;
        ocsp_custom_cname: CnameString = "OcspCustomCname";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ServiceAffiliation {
        service_affiliation_code: ServiceAffiliationCode = "ServiceAffiliationCode", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CreateCertificateAuthorityResponse {
        certificate_authority_arn: Arn = "CertificateAuthorityArn";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeCertificateAuthorityRequest {
        certificate_authority_arn: Arn = "CertificateAuthorityArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DescribeCertificateAuthorityResponse {
        certificate_authority: CertificateAuthority = "CertificateAuthority";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CertificateAuthority {
        arn: Arn = "Arn";
        owner_account: AccountId = "OwnerAccount";
        created_at: TStamp = "CreatedAt";
        last_state_change_at: TStamp = "LastStateChangeAt";
        kind: CertificateAuthorityType = "Type";
        serial: Text = "Serial";
        status: CertificateAuthorityStatus = "Status";
        not_before: TStamp = "NotBefore";
        not_after: TStamp = "NotAfter";
        failure_reason: FailureReason = "FailureReason";
        certificate_authority_configuration: CertificateAuthorityConfiguration = "CertificateAuthorityConfiguration";
        revocation_configuration: RevocationConfiguration = "RevocationConfiguration";
        restorable_until: TStamp = "RestorableUntil";
        key_storage_security_standard: KeyStorageSecurityStandard = "KeyStorageSecurityStandard";
        usage_mode: CertificateAuthorityUsageMode = "UsageMode";
        service_affiliation: ServiceAffiliation = "ServiceAffiliation";
        multi_region_configuration: MultiRegionConfiguration = "MultiRegionConfiguration";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    MultiRegionConfiguration {
        multi_region_type: MultiRegionType = "MultiRegionType";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListCertificateAuthoritiesRequest {
        max_results: MaxResults = "MaxResults";
        next_token: NextToken = "NextToken";
        resource_owner: ResourceOwner = "ResourceOwner";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListCertificateAuthoritiesResponse {
        next_token: NextToken = "NextToken";
        certificate_authorities: CertificateAuthorities = "CertificateAuthorities";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UpdateCertificateAuthorityRequest {
        certificate_authority_arn: Arn = "CertificateAuthorityArn", required;
        revocation_configuration: RevocationConfiguration = "RevocationConfiguration";
        status: CertificateAuthorityStatus = "Status";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteCertificateAuthorityRequest {
        certificate_authority_arn: Arn = "CertificateAuthorityArn", required;
        permanent_deletion_time_in_days: PermanentDeletionTimeInDays = "PermanentDeletionTimeInDays";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RestoreCertificateAuthorityRequest {
        certificate_authority_arn: Arn = "CertificateAuthorityArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetCertificateAuthorityCsrRequest {
        certificate_authority_arn: Arn = "CertificateAuthorityArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetCertificateAuthorityCsrResponse {
        csr: CsrBody = "Csr";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetCertificateAuthorityCertificateRequest {
        certificate_authority_arn: Arn = "CertificateAuthorityArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetCertificateAuthorityCertificateResponse {
        certificate: CertificateBody = "Certificate";
        certificate_chain: CertificateChain = "CertificateChain";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ImportCertificateAuthorityCertificateRequest {
        certificate_authority_arn: Arn = "CertificateAuthorityArn", required;
        certificate: CertificateBodyBlob = "Certificate", required;
        certificate_chain: CertificateChainBlob = "CertificateChain";
    }
}
