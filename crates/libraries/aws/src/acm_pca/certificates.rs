//! Issuing and revoking certificates.

use super::{
    ASN1Subject, Arn, Base64String1To4096, Boolean, CertificateBody, CertificateChain, CsrBlob,
    CustomObjectIdentifier, ExtendedKeyUsageType, GeneralName, IdempotencyToken,
    IssueCertificateReturnValue, KeyUsage, PolicyQualifierId, PositiveLong, RevocationReason,
    SigningAlgorithm, String128, String256, ValidityPeriodType,
};
use crate::{list, structure};

list!(CertificatePolicyList of PolicyInformation, 1..=20);
list!(CustomExtensionList of CustomExtension, 1..=150);
list!(ExtendedKeyUsageList of ExtendedKeyUsage, 1..=20);
list!(GeneralNameList of GeneralName, 1..=150);
list!(PolicyQualifierInfoList of PolicyQualifierInfo, 1..=20);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    IssueCertificateRequest {
        api_passthrough: ApiPassthrough = "ApiPassthrough";
        certificate_authority_arn: Arn = "CertificateAuthorityArn", required;
        csr: CsrBlob = "Csr", required;
        signing_algorithm: SigningAlgorithm = "SigningAlgorithm", required;
        template_arn: Arn = "TemplateArn";
        validity: Validity = "Validity", required;
        validity_not_before: Validity = "ValidityNotBefore";
        idempotency_token: IdempotencyToken = "IdempotencyToken";
        return_values: IssueCertificateReturnValue = "ReturnValues";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ApiPassthrough {
        extensions: Extensions = "Extensions";
        subject: ASN1Subject = "Subject";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    Extensions {
        certificate_policies: CertificatePolicyList = "CertificatePolicies";
        extended_key_usage: ExtendedKeyUsageList = "ExtendedKeyUsage";
        key_usage: KeyUsage = "KeyUsage";
        subject_alternative_names: GeneralNameList = "SubjectAlternativeNames";
        custom_extensions: CustomExtensionList = "CustomExtensions";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PolicyInformation {
        cert_policy_id: CustomObjectIdentifier = "CertPolicyId", required;
        policy_qualifiers: PolicyQualifierInfoList = "PolicyQualifiers";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PolicyQualifierInfo {
        policy_qualifier_id: PolicyQualifierId = "PolicyQualifierId", required;
        qualifier: Qualifier = "Qualifier", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    Qualifier {
        cps_uri: String256 = "CpsUri", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ExtendedKeyUsage {
        extended_key_usage_type: ExtendedKeyUsageType = "ExtendedKeyUsageType";
        extended_key_usage_object_identifier: CustomObjectIdentifier = "ExtendedKeyUsageObjectIdentifier";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CustomExtension {
        object_identifier: CustomObjectIdentifier = "ObjectIdentifier", required;
        value: Base64String1To4096 = "Value", required;
        critical: Boolean = "Critical";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    Validity {
        value: PositiveLong = "Value", required;
        kind: ValidityPeriodType = "Type", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    IssueCertificateResponse {
        certificate_arn: Arn = "CertificateArn";
        certificate: CertificateBody = "Certificate";
        certificate_chain: CertificateChain = "CertificateChain";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetCertificateRequest {
        certificate_authority_arn: Arn = "CertificateAuthorityArn", required;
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
    #[derive(Clone, Debug, PartialEq, Eq)]
    RevokeCertificateRequest {
        certificate_authority_arn: Arn = "CertificateAuthorityArn", required;
        certificate_serial: String128 = "CertificateSerial", required;
        revocation_reason: RevocationReason = "RevocationReason", required;
    }
}
