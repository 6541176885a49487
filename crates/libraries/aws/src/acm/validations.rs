//! Domain validations.

use super::{
    AcmeDomainValidationArn, AcmeDomainValidationFailureReason, AcmeDomainValidationStatus,
    AcmeEndpointArn, DomainName, DomainScopeOption, HostedZoneId,
    ListAcmeDomainValidationsRequestMaxResultsInteger, PrevalidationType, RecordType, TagList,
    Text, Timestamp,
};
use crate::{list, structure};

list!(AcmeDomainValidationList of AcmeDomainValidationSummary);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CreateAcmeDomainValidationRequest {
        idempotency_token: Text = "IdempotencyToken";
        acme_endpoint_arn: AcmeEndpointArn = "AcmeEndpointArn", required;
        domain_name: DomainName = "DomainName", required;
        prevalidation_options: PrevalidationOptions = "PrevalidationOptions", required;
        tags: TagList = "Tags";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    PrevalidationOptions {
        dns_prevalidation: DnsPrevalidationOptions = "DnsPrevalidation";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DnsPrevalidationOptions {
        domain_scope: DomainScope = "DomainScope";
        hosted_zone_id: HostedZoneId = "HostedZoneId";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DomainScope {
        exact_domain: DomainScopeOption = "ExactDomain";
        subdomains: DomainScopeOption = "Subdomains";
        wildcards: DomainScopeOption = "Wildcards";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CreateAcmeDomainValidationResponse {
        acme_domain_validation_arn: AcmeDomainValidationArn = "AcmeDomainValidationArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeAcmeDomainValidationRequest {
        acme_domain_validation_arn: AcmeDomainValidationArn = "AcmeDomainValidationArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DescribeAcmeDomainValidationResponse {
        acme_domain_validation: AcmeDomainValidation = "AcmeDomainValidation";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    AcmeDomainValidation {
        acme_domain_validation_arn: AcmeDomainValidationArn = "AcmeDomainValidationArn";
        acme_endpoint_arn: AcmeEndpointArn = "AcmeEndpointArn";
        domain_name: DomainName = "DomainName";
        prevalidation_type: PrevalidationType = "PrevalidationType";
        prevalidation_details: PrevalidationDetails = "PrevalidationDetails";
        status: AcmeDomainValidationStatus = "Status";
        failure_details: FailureDetails = "FailureDetails";
        created_at: Timestamp = "CreatedAt";
        updated_at: Timestamp = "UpdatedAt";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    PrevalidationDetails {
        dns_prevalidation: DnsPrevalidationDetails = "DnsPrevalidation";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DnsPrevalidationDetails {
        domain_scope: DomainScope = "DomainScope";
        hosted_zone_id: HostedZoneId = "HostedZoneId";
        resource_record: ResourceRecord = "ResourceRecord";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ResourceRecord {
        name: Text = "Name", required;
        kind: RecordType = "Type", required;
        value: Text = "Value", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    FailureDetails {
        reason: AcmeDomainValidationFailureReason = "Reason";
        message: Text = "Message";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UpdateAcmeDomainValidationRequest {
        acme_domain_validation_arn: AcmeDomainValidationArn = "AcmeDomainValidationArn", required;
        prevalidation_options: PrevalidationOptions = "PrevalidationOptions";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteAcmeDomainValidationRequest {
        acme_domain_validation_arn: AcmeDomainValidationArn = "AcmeDomainValidationArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListAcmeDomainValidationsRequest {
        next_token: Text = "NextToken";
        max_results: ListAcmeDomainValidationsRequestMaxResultsInteger = "MaxResults";
        acme_endpoint_arn: AcmeEndpointArn = "AcmeEndpointArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListAcmeDomainValidationsResponse {
        acme_domain_validations: AcmeDomainValidationList = "AcmeDomainValidations";
        next_token: Text = "NextToken";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    AcmeDomainValidationSummary {
        acme_domain_validation_arn: AcmeDomainValidationArn = "AcmeDomainValidationArn";
        acme_endpoint_arn: AcmeEndpointArn = "AcmeEndpointArn";
        domain_name: DomainName = "DomainName";
        prevalidation_type: PrevalidationType = "PrevalidationType";
        prevalidation_details: PrevalidationDetails = "PrevalidationDetails";
        status: AcmeDomainValidationStatus = "Status";
        failure_details: FailureDetails = "FailureDetails";
        created_at: Timestamp = "CreatedAt";
        updated_at: Timestamp = "UpdatedAt";
    }
}
