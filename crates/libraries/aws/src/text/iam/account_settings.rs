//! Texts of IAM on what an account sets for itself. Sources as in the parent.

/// OBS: EntityAlreadyExists.
pub fn account_alias_exists(alias: &str) -> String {
    format!("The account alias {alias} already exists.")
}

/// OWN: ValidationError, after IAM User Guide, "IAM name requirements".
pub const ALIAS_IS_ACCOUNT_ID: &str =
    "An account alias must not be a 12-digit number, which could be mistaken for an account ID.";

/// MEM: NoSuchEntity.
pub fn no_such_account_alias(alias: &str) -> String {
    format!("The account alias {alias} cannot be found.")
}

/// OBS: NoSuchEntity; `account` is the id of the account.
pub fn no_password_policy(account: &str) -> String {
    format!("The Password Policy with domain name {account} cannot be found.")
}
