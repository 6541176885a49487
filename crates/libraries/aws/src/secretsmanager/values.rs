//! Values, their versions and staging labels, and random passwords.

use super::{
    BooleanType, ClientRequestTokenType, ErrorMessage, FiltersListType, KmsKeyIdType,
    LastAccessedDateType, MaxResultsType, NextTokenType, SecretARNType, SecretBinaryType,
    SecretIdType, SecretNameType, SecretStringType, SecretVersionIdType, SecretVersionStageType,
    SecretVersionStagesType, patterns,
};
use crate::{boolean, integer, list, structure, text, timestamp};

boolean!(ExcludeLowercaseType);
boolean!(ExcludeNumbersType);
boolean!(ExcludePunctuationType);
boolean!(ExcludeUppercaseType);
boolean!(IncludeSpaceType);
boolean!(RequireEachIncludedTypeType);
integer!(MaxResultsBatchType, 1..=20);
integer!(PasswordLengthType, 1..=4096);
text!(ErrorCode);
text!(ExcludeCharactersType, 0..=4096);
text!(secret RandomPasswordType, 0..=4096);
text!(secret RotationTokenType, 36..=256, r"^[a-zA-Z0-9\-]+$", patterns::is_token);
timestamp!(CreatedDateType);
list!(APIErrorListType of APIErrorType);
list!(KmsKeyIdListType of KmsKeyIdType);
list!(SecretIdListType of SecretIdType, 1..=20);
list!(SecretVersionsListType of SecretVersionsListEntry);
list!(secret SecretValuesType of SecretValueEntry);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetSecretValueRequest {
        secret_id: SecretIdType = "SecretId", required;
        version_id: SecretVersionIdType = "VersionId";
        version_stage: SecretVersionStageType = "VersionStage";
    }
}

structure! {
    #[derive(Default)]
    GetSecretValueResponse {
        arn: SecretARNType = "ARN";
        name: SecretNameType = "Name";
        version_id: SecretVersionIdType = "VersionId";
        secret_binary: SecretBinaryType = "SecretBinary";
        secret_string: SecretStringType = "SecretString";
        version_stages: SecretVersionStagesType = "VersionStages";
        created_date: CreatedDateType = "CreatedDate";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    BatchGetSecretValueRequest {
        secret_id_list: SecretIdListType = "SecretIdList";
        filters: FiltersListType = "Filters";
        max_results: MaxResultsBatchType = "MaxResults";
        next_token: NextTokenType = "NextToken";
    }
}

structure! {
    #[derive(Default)]
    BatchGetSecretValueResponse {
        secret_values: SecretValuesType = "SecretValues";
        next_token: NextTokenType = "NextToken";
        errors: APIErrorListType = "Errors";
    }
}

structure! {
    #[derive(Default)]
    SecretValueEntry {
        arn: SecretARNType = "ARN";
        name: SecretNameType = "Name";
        version_id: SecretVersionIdType = "VersionId";
        secret_binary: SecretBinaryType = "SecretBinary";
        secret_string: SecretStringType = "SecretString";
        version_stages: SecretVersionStagesType = "VersionStages";
        created_date: CreatedDateType = "CreatedDate";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    APIErrorType {
        secret_id: SecretIdType = "SecretId";
        error_code: ErrorCode = "ErrorCode";
        message: ErrorMessage = "Message";
    }
}

structure! {
    PutSecretValueRequest {
        secret_id: SecretIdType = "SecretId", required;
        client_request_token: ClientRequestTokenType = "ClientRequestToken";
        secret_binary: SecretBinaryType = "SecretBinary";
        secret_string: SecretStringType = "SecretString";
        version_stages: SecretVersionStagesType = "VersionStages";
        rotation_token: RotationTokenType = "RotationToken";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    PutSecretValueResponse {
        arn: SecretARNType = "ARN";
        name: SecretNameType = "Name";
        version_id: SecretVersionIdType = "VersionId";
        version_stages: SecretVersionStagesType = "VersionStages";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListSecretVersionIdsRequest {
        secret_id: SecretIdType = "SecretId", required;
        max_results: MaxResultsType = "MaxResults";
        next_token: NextTokenType = "NextToken";
        include_deprecated: BooleanType = "IncludeDeprecated";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListSecretVersionIdsResponse {
        versions: SecretVersionsListType = "Versions";
        next_token: NextTokenType = "NextToken";
        arn: SecretARNType = "ARN";
        name: SecretNameType = "Name";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    SecretVersionsListEntry {
        version_id: SecretVersionIdType = "VersionId";
        version_stages: SecretVersionStagesType = "VersionStages";
        last_accessed_date: LastAccessedDateType = "LastAccessedDate";
        created_date: CreatedDateType = "CreatedDate";
        kms_key_ids: KmsKeyIdListType = "KmsKeyIds";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UpdateSecretVersionStageRequest {
        secret_id: SecretIdType = "SecretId", required;
        version_stage: SecretVersionStageType = "VersionStage", required;
        remove_from_version_id: SecretVersionIdType = "RemoveFromVersionId";
        move_to_version_id: SecretVersionIdType = "MoveToVersionId";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    UpdateSecretVersionStageResponse {
        arn: SecretARNType = "ARN";
        name: SecretNameType = "Name";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetRandomPasswordRequest {
        password_length: PasswordLengthType = "PasswordLength";
        exclude_characters: ExcludeCharactersType = "ExcludeCharacters";
        exclude_numbers: ExcludeNumbersType = "ExcludeNumbers";
        exclude_punctuation: ExcludePunctuationType = "ExcludePunctuation";
        exclude_uppercase: ExcludeUppercaseType = "ExcludeUppercase";
        exclude_lowercase: ExcludeLowercaseType = "ExcludeLowercase";
        include_space: IncludeSpaceType = "IncludeSpace";
        require_each_included_type: RequireEachIncludedTypeType = "RequireEachIncludedType";
    }
}

structure! {
    #[derive(Default)]
    GetRandomPasswordResponse {
        random_password: RandomPasswordType = "RandomPassword";
    }
}
