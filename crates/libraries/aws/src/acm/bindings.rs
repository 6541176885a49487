//! External account bindings.

use super::{
    AcmeEndpointArn, AcmeExternalAccountBindingArn, ExpirationValueLong,
    ListAcmeExternalAccountBindingsRequestMaxResultsInteger, MacKey, RoleArn, TagList, Text,
    TimeType, Timestamp,
};
use crate::{list, structure};

list!(AcmeExternalAccountBindingList of AcmeExternalAccountBindingSummary);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CreateAcmeExternalAccountBindingRequest {
        idempotency_token: Text = "IdempotencyToken";
        acme_endpoint_arn: AcmeEndpointArn = "AcmeEndpointArn", required;
        role_arn: RoleArn = "RoleArn", required;
        expiration: Expiration = "Expiration";
        tags: TagList = "Tags";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    Expiration {
        value: ExpirationValueLong = "Value", required;
        kind: TimeType = "Type", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CreateAcmeExternalAccountBindingResponse {
        external_account_binding: AcmeExternalAccountBinding = "ExternalAccountBinding";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    AcmeExternalAccountBinding {
        acme_external_account_binding_arn: AcmeExternalAccountBindingArn = "AcmeExternalAccountBindingArn";
        acme_endpoint_arn: AcmeEndpointArn = "AcmeEndpointArn";
        role_arn: RoleArn = "RoleArn";
        expires_at: Timestamp = "ExpiresAt";
        revoked_at: Timestamp = "RevokedAt";
        last_used_at: Timestamp = "LastUsedAt";
        created_at: Timestamp = "CreatedAt";
        updated_at: Timestamp = "UpdatedAt";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeAcmeExternalAccountBindingRequest {
        acme_external_account_binding_arn: AcmeExternalAccountBindingArn = "AcmeExternalAccountBindingArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DescribeAcmeExternalAccountBindingResponse {
        external_account_binding: AcmeExternalAccountBinding = "ExternalAccountBinding";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RevokeAcmeExternalAccountBindingRequest {
        acme_external_account_binding_arn: AcmeExternalAccountBindingArn = "AcmeExternalAccountBindingArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteAcmeExternalAccountBindingRequest {
        acme_external_account_binding_arn: AcmeExternalAccountBindingArn = "AcmeExternalAccountBindingArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListAcmeExternalAccountBindingsRequest {
        next_token: Text = "NextToken";
        max_results: ListAcmeExternalAccountBindingsRequestMaxResultsInteger = "MaxResults";
        acme_endpoint_arn: AcmeEndpointArn = "AcmeEndpointArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListAcmeExternalAccountBindingsResponse {
        external_account_bindings: AcmeExternalAccountBindingList = "ExternalAccountBindings";
        next_token: Text = "NextToken";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    AcmeExternalAccountBindingSummary {
        acme_external_account_binding_arn: AcmeExternalAccountBindingArn = "AcmeExternalAccountBindingArn";
        acme_endpoint_arn: AcmeEndpointArn = "AcmeEndpointArn";
        role_arn: RoleArn = "RoleArn";
        expires_at: Timestamp = "ExpiresAt";
        revoked_at: Timestamp = "RevokedAt";
        last_used_at: Timestamp = "LastUsedAt";
        created_at: Timestamp = "CreatedAt";
        updated_at: Timestamp = "UpdatedAt";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetAcmeExternalAccountBindingCredentialsRequest {
        acme_external_account_binding_arn: AcmeExternalAccountBindingArn = "AcmeExternalAccountBindingArn", required;
    }
}

structure! {
    GetAcmeExternalAccountBindingCredentialsResponse {
        key_id: Text = "KeyId";
        mac_key: MacKey = "MacKey";
    }
}
