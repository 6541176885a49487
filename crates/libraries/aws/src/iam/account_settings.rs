//! What an account is called, and what passwords its users may have.

use super::{BooleanType, MarkerType, MaxItemsType, ResponseMarkerType};
use crate::patterns::is_account_alias;
use crate::shape::{NoOutput, OperationModel};
use crate::{boolean, integer, list, structure, text};

pub(super) const OPERATIONS: &[OperationModel] = &[
    OperationModel::new::<CreateAccountAliasRequest, NoOutput>("CreateAccountAlias"),
    OperationModel::new::<DeleteAccountAliasRequest, NoOutput>("DeleteAccountAlias"),
    OperationModel::new::<NoOutput, NoOutput>("DeleteAccountPasswordPolicy"),
    OperationModel::new::<NoOutput, GetAccountPasswordPolicyResponse>("GetAccountPasswordPolicy"),
    OperationModel::new::<ListAccountAliasesRequest, ListAccountAliasesResponse>(
        "ListAccountAliases",
    ),
    OperationModel::new::<UpdateAccountPasswordPolicyRequest, NoOutput>(
        "UpdateAccountPasswordPolicy",
    ),
];

text!(
    AccountAliasType,
    3..=63,
    r"^[a-z0-9]([a-z0-9]|-(?!-)){1,61}[a-z0-9]$",
    is_account_alias
);
boolean!(BooleanObjectType);
integer!(MaxPasswordAgeType, 1..=1095);
integer!(MinimumPasswordLengthType, 6..=128);
integer!(PasswordReusePreventionType, 1..=24);

list!(AccountAliasListType of AccountAliasType);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CreateAccountAliasRequest {
        account_alias: AccountAliasType = "AccountAlias", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DeleteAccountAliasRequest {
        account_alias: AccountAliasType = "AccountAlias", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListAccountAliasesRequest {
        marker: MarkerType = "Marker";
        max_items: MaxItemsType = "MaxItems";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListAccountAliasesResponse {
        account_aliases: AccountAliasListType = "AccountAliases", required;
        is_truncated: BooleanType = "IsTruncated";
        marker: ResponseMarkerType = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetAccountPasswordPolicyResponse {
        password_policy: PasswordPolicy = "PasswordPolicy", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    PasswordPolicy {
        minimum_password_length: MinimumPasswordLengthType = "MinimumPasswordLength";
        require_symbols: BooleanType = "RequireSymbols";
        require_numbers: BooleanType = "RequireNumbers";
        require_uppercase_characters: BooleanType = "RequireUppercaseCharacters";
        require_lowercase_characters: BooleanType = "RequireLowercaseCharacters";
        allow_users_to_change_password: BooleanType = "AllowUsersToChangePassword";
        expire_passwords: BooleanType = "ExpirePasswords";
        max_password_age: MaxPasswordAgeType = "MaxPasswordAge";
        password_reuse_prevention: PasswordReusePreventionType = "PasswordReusePrevention";
        hard_expiry: BooleanObjectType = "HardExpiry";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    UpdateAccountPasswordPolicyRequest {
        minimum_password_length: MinimumPasswordLengthType = "MinimumPasswordLength";
        require_symbols: BooleanType = "RequireSymbols";
        require_numbers: BooleanType = "RequireNumbers";
        require_uppercase_characters: BooleanType = "RequireUppercaseCharacters";
        require_lowercase_characters: BooleanType = "RequireLowercaseCharacters";
        allow_users_to_change_password: BooleanType = "AllowUsersToChangePassword";
        max_password_age: MaxPasswordAgeType = "MaxPasswordAge";
        password_reuse_prevention: PasswordReusePreventionType = "PasswordReusePrevention";
        hard_expiry: BooleanObjectType = "HardExpiry";
    }
}
