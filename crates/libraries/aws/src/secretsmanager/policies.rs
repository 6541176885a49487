//! Resource policies.

use super::{
    BooleanType, ErrorMessage, MaxResultsType, NameType, NextTokenType, SecretARNType,
    SecretIdType, patterns,
};
use crate::{list, structure, text};

text!(NonEmptyResourcePolicyType, 1..=20480);
text!(
    ResourcePolicyNameType,
    1..=64,
    r"[0-9A-Za-z\-\_]+",
    patterns::is_policy_name
);
list!(ResourcePolicySummaryListType of ResourcePolicySummary, 0..=100);
list!(ValidationErrorsType of ValidationErrorsEntry);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PutResourcePolicyRequest {
        secret_id: SecretIdType = "SecretId", required;
        resource_policy: NonEmptyResourcePolicyType = "ResourcePolicy", required;
        policy_name: ResourcePolicyNameType = "PolicyName";
        block_public_policy: BooleanType = "BlockPublicPolicy";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    PutResourcePolicyResponse {
        arn: SecretARNType = "ARN";
        name: NameType = "Name";
        policy_name: ResourcePolicyNameType = "PolicyName";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetResourcePolicyRequest {
        secret_id: SecretIdType = "SecretId", required;
        policy_name: ResourcePolicyNameType = "PolicyName";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetResourcePolicyResponse {
        arn: SecretARNType = "ARN";
        name: NameType = "Name";
        resource_policy: NonEmptyResourcePolicyType = "ResourcePolicy";
        policy_name: ResourcePolicyNameType = "PolicyName";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteResourcePolicyRequest {
        secret_id: SecretIdType = "SecretId", required;
        policy_name: ResourcePolicyNameType = "PolicyName";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DeleteResourcePolicyResponse {
        arn: SecretARNType = "ARN";
        name: NameType = "Name";
        policy_name: ResourcePolicyNameType = "PolicyName";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListResourcePoliciesRequest {
        secret_id: SecretIdType = "SecretId", required;
        max_results: MaxResultsType = "MaxResults";
        next_token: NextTokenType = "NextToken";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListResourcePoliciesResponse {
        resource_policies: ResourcePolicySummaryListType = "ResourcePolicies", required;
        next_token: NextTokenType = "NextToken";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ResourcePolicySummary {
        policy_name: ResourcePolicyNameType = "PolicyName";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ValidateResourcePolicyRequest {
        secret_id: SecretIdType = "SecretId";
        resource_policy: NonEmptyResourcePolicyType = "ResourcePolicy", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ValidateResourcePolicyResponse {
        policy_validation_passed: BooleanType = "PolicyValidationPassed";
        validation_errors: ValidationErrorsType = "ValidationErrors";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ValidationErrorsEntry {
        check_name: NameType = "CheckName";
        error_message: ErrorMessage = "ErrorMessage";
    }
}
