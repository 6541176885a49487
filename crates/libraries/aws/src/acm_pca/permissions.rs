//! The permissions of Certificate Manager on a CA.

use super::{AccountId, Arn, MaxResults, NextToken, TStamp, patterns};
use crate::{enumeration, list, structure, text};

enumeration!(ActionType {
    IssueCertificate = "IssueCertificate",
    GetCertificate = "GetCertificate",
    ListPermissions = "ListPermissions",
    CreateCertificateAuthorityAssociation = "CreateCertificateAuthorityAssociation",
    DescribeCertificateAuthority = "DescribeCertificateAuthority",
    GetCertificateAuthorityCertificate = "GetCertificateAuthorityCertificate",
    DeleteCertificateAuthorityAssociation = "DeleteCertificateAuthorityAssociation",
});
list!(ActionList of ActionType, 1..=4);
list!(PermissionList of Permission, 0..);
text!(
    AWSPolicy,
    1..=81920,
    r"[\u0009\u000A\u000D\u0020-\u00FF]+",
    patterns::is_document
);
text!(Principal, 0..=128, r"[^*]+", patterns::is_principal);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CreatePermissionRequest {
        certificate_authority_arn: Arn = "CertificateAuthorityArn", required;
        principal: Principal = "Principal", required;
        source_account: AccountId = "SourceAccount";
        actions: ActionList = "Actions", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeletePermissionRequest {
        certificate_authority_arn: Arn = "CertificateAuthorityArn", required;
        principal: Principal = "Principal", required;
        source_account: AccountId = "SourceAccount";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListPermissionsRequest {
        max_results: MaxResults = "MaxResults";
        next_token: NextToken = "NextToken";
        certificate_authority_arn: Arn = "CertificateAuthorityArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListPermissionsResponse {
        next_token: NextToken = "NextToken";
        permissions: PermissionList = "Permissions";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    Permission {
        certificate_authority_arn: Arn = "CertificateAuthorityArn";
        created_at: TStamp = "CreatedAt";
        principal: Principal = "Principal";
        source_account: AccountId = "SourceAccount";
        actions: ActionList = "Actions";
        policy: AWSPolicy = "Policy";
    }
}
