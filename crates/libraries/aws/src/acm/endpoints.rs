//! ACME endpoints.

use super::{
    AcmeAuthorizationBehavior, AcmeContact, AcmeEndpointArn, AcmeEndpointStatus,
    ListAcmeEndpointsRequestMaxResultsInteger, PublicKeyAlgorithm, TagList, Text, Timestamp,
};
use crate::{list, structure};

list!(AcmeEndpointList of AcmeEndpointSummary);
list!(PublicKeyAlgorithmList of PublicKeyAlgorithm);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CreateAcmeEndpointRequest {
        idempotency_token: Text = "IdempotencyToken";
        authorization_behavior: AcmeAuthorizationBehavior = "AuthorizationBehavior", required;
        contact: AcmeContact = "Contact";
        certificate_authority: CertificateAuthority = "CertificateAuthority", required;
        tags: TagList = "Tags";
        certificate_tags: TagList = "CertificateTags";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CertificateAuthority {
        public_certificate_authority: PublicCertificateAuthority = "PublicCertificateAuthority";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    PublicCertificateAuthority {
        allowed_key_algorithms: PublicKeyAlgorithmList = "AllowedKeyAlgorithms";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CreateAcmeEndpointResponse {
        acme_endpoint_arn: AcmeEndpointArn = "AcmeEndpointArn";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeAcmeEndpointRequest {
        acme_endpoint_arn: AcmeEndpointArn = "AcmeEndpointArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DescribeAcmeEndpointResponse {
        acme_endpoint: AcmeEndpoint = "AcmeEndpoint";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    AcmeEndpoint {
        acme_endpoint_arn: AcmeEndpointArn = "AcmeEndpointArn";
        endpoint_url: Text = "EndpointUrl";
        status: AcmeEndpointStatus = "Status";
        failure_reason: Text = "FailureReason";
        authorization_behavior: AcmeAuthorizationBehavior = "AuthorizationBehavior";
        contact: AcmeContact = "Contact";
        certificate_authority: CertificateAuthority = "CertificateAuthority";
        certificate_tags: TagList = "CertificateTags";
        created_at: Timestamp = "CreatedAt";
        updated_at: Timestamp = "UpdatedAt";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UpdateAcmeEndpointRequest {
        acme_endpoint_arn: AcmeEndpointArn = "AcmeEndpointArn", required;
        authorization_behavior: AcmeAuthorizationBehavior = "AuthorizationBehavior";
        contact: AcmeContact = "Contact";
        certificate_authority: CertificateAuthority = "CertificateAuthority";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteAcmeEndpointRequest {
        acme_endpoint_arn: AcmeEndpointArn = "AcmeEndpointArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListAcmeEndpointsRequest {
        next_token: Text = "NextToken";
        max_results: ListAcmeEndpointsRequestMaxResultsInteger = "MaxResults";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListAcmeEndpointsResponse {
        acme_endpoints: AcmeEndpointList = "AcmeEndpoints";
        next_token: Text = "NextToken";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    AcmeEndpointSummary {
        acme_endpoint_arn: AcmeEndpointArn = "AcmeEndpointArn";
        endpoint_url: Text = "EndpointUrl";
        status: AcmeEndpointStatus = "Status";
        failure_reason: Text = "FailureReason";
        authorization_behavior: AcmeAuthorizationBehavior = "AuthorizationBehavior";
        contact: AcmeContact = "Contact";
        certificate_authority: CertificateAuthority = "CertificateAuthority";
        certificate_tags: TagList = "CertificateTags";
        created_at: Timestamp = "CreatedAt";
        updated_at: Timestamp = "UpdatedAt";
    }
}
