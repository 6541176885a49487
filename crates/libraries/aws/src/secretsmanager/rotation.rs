//! Rotation.

use super::{
    BooleanType, ClientRequestTokenType, ExternalSecretRotationMetadataType, RoleARNType,
    RotationLambdaARNType, RotationRulesType, SecretARNType, SecretIdType, SecretNameType,
    SecretVersionIdType,
};
use crate::structure;

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RotateSecretRequest {
        secret_id: SecretIdType = "SecretId", required;
        client_request_token: ClientRequestTokenType = "ClientRequestToken";
        rotation_lambda_arn: RotationLambdaARNType = "RotationLambdaARN";
        rotation_rules: RotationRulesType = "RotationRules";
        external_secret_rotation_metadata: ExternalSecretRotationMetadataType = "ExternalSecretRotationMetadata";
        external_secret_rotation_role_arn: RoleARNType = "ExternalSecretRotationRoleArn";
        rotate_immediately: BooleanType = "RotateImmediately";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    RotateSecretResponse {
        arn: SecretARNType = "ARN";
        name: SecretNameType = "Name";
        version_id: SecretVersionIdType = "VersionId";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CancelRotateSecretRequest {
        secret_id: SecretIdType = "SecretId", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CancelRotateSecretResponse {
        arn: SecretARNType = "ARN";
        name: SecretNameType = "Name";
        version_id: SecretVersionIdType = "VersionId";
    }
}
