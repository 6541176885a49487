//! What an account is also called, and what passwords its users may have.

use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::iam::{
    AccountAliasListType, BooleanObjectType, BooleanType, CreateAccountAliasRequest,
    DeleteAccountAliasRequest, GetAccountPasswordPolicyResponse, ListAccountAliasesRequest,
    ListAccountAliasesResponse, MaxPasswordAgeType, MinimumPasswordLengthType, PasswordPolicy,
    PasswordReusePreventionType, UpdateAccountPasswordPolicyRequest,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::iam::account_settings as text;
use strongroom_base::id::AccountId;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, Unreadable, refuse_with};
use strongroom_core::harm;
use strongroom_core::request::query;
use strongroom_core::storage::repository::Changes;
use strongroom_core::table;
use strongroom_store::Expect;

use super::queries::{SettingsQueries, SettingsWrites};
use super::records::{AccountSettingsRecord, PasswordPolicyRecord};
use super::{SERVICE, in_turn};

/// IAM API, UpdateAccountPasswordPolicy, MinimumPasswordLength: the default.
const LENGTH_MIN_DEFAULT: u32 = 6;

table! {
    "CreateAccountAlias" query::<CreateAccountAlias>, Account ["iam:CreateAccountAlias"], Mutation => [];
    "DeleteAccountAlias" query::<DeleteAccountAlias>, Account ["iam:DeleteAccountAlias"], Mutation => [];
    "DeleteAccountPasswordPolicy" query::<DeleteAccountPasswordPolicy>, Account ["iam:DeleteAccountPasswordPolicy"], Mutation => [harm::ROUTINE_REACH];
    "GetAccountPasswordPolicy" query::<GetAccountPasswordPolicy>, Account ["iam:GetAccountPasswordPolicy"], Read;
    "ListAccountAliases" query::<ListAccountAliases>, Account ["iam:ListAccountAliases"], Read;
    "UpdateAccountPasswordPolicy" query::<UpdateAccountPasswordPolicy>, Account ["iam:UpdateAccountPasswordPolicy"], Mutation => [harm::ROUTINE_REACH];
}

/// What the caller's account has set, and what a change of it relies on.
fn settings(call: &Call<'_>) -> Result<(Expect, AccountSettingsRecord), Failure> {
    let known = call.core.records.account_settings(&call.caller.account)?;
    Ok(match known {
        Some(known) => (Expect::At(known.version), known.record),
        None => (Expect::Absent, AccountSettingsRecord::default()),
    })
}

/// What passwords the users of the caller's account may have, if the account says.
pub(super) fn password_policy(call: &Call<'_>) -> Result<Option<PasswordPolicyRecord>, Failure> {
    Ok(settings(call)?.1.passwords)
}

/// IAM API, CreateAccountAlias: takes the place of the alias before. Errors: EntityAlreadyExists.
struct CreateAccountAlias;

impl Operation for CreateAccountAlias {
    type Input = CreateAccountAliasRequest;
    type Output = NoOutput;

    fn check(input: &CreateAccountAliasRequest) -> Result<(), Refusal> {
        match input.account_alias.as_str().parse::<AccountId>() {
            Ok(_) => Err(Refusal::new(
                QueryException::Validation,
                text::ALIAS_IS_ACCOUNT_ID,
            )),
            Err(_) => Ok(()),
        }
    }

    fn targets(_: &CreateAccountAliasRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let call = request.call();
        let (records, account) = (&call.core.records, call.caller.account);
        let alias = request.input().account_alias.as_str();
        if records.account_alias(alias)?.is_some() {
            let text = text::account_alias_exists(alias);
            return Err(refuse_with(QueryException::EntityAlreadyExists, text));
        }
        let (expect, mut settings) = settings(call)?;
        let mut changes = Changes::default().create_account_alias(alias, account);
        if let Some(old) = settings.alias.replace(alias.to_owned()) {
            let version = records
                .account_alias(&old)?
                .ok_or(Cause::Inconsistent("an account's alias is missing"))?
                .version;
            changes = changes.delete_account_alias(&old, version);
        }
        request
            .commit(changes.put_account_settings(&account, expect, &settings))
            .await?;
        Ok(NoOutput)
    }
}

/// IAM API, DeleteAccountAlias. Errors: NoSuchEntity.
struct DeleteAccountAlias;

impl Operation for DeleteAccountAlias {
    type Input = DeleteAccountAliasRequest;
    type Output = NoOutput;

    fn targets(_: &DeleteAccountAliasRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let call = request.call();
        let alias = request.input().account_alias.as_str();
        let (expect, mut settings) = settings(call)?;
        if settings.alias.take_if(|own| own == alias).is_none() {
            let text = text::no_such_account_alias(alias);
            return Err(refuse_with(QueryException::NoSuchEntity, text));
        }
        let known = call.core.records.account_alias(alias)?;
        let version = known
            .ok_or(Cause::Inconsistent("an account's alias is missing"))?
            .version;
        let changes = Changes::default().delete_account_alias(alias, version);
        request
            .commit(changes.put_account_settings(&call.caller.account, expect, &settings))
            .await?;
        Ok(NoOutput)
    }
}

/// IAM API, ListAccountAliases: one at most.
struct ListAccountAliases;

impl Operation for ListAccountAliases {
    type Input = ListAccountAliasesRequest;
    type Output = ListAccountAliasesResponse;

    fn targets(_: &ListAccountAliasesRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListAccountAliasesResponse, Failure> {
        let alias = settings(request.call())?.1.alias;
        Ok(ListAccountAliasesResponse {
            account_aliases: AccountAliasListType(alias.into_iter().map(Into::into).collect()),
            is_truncated: Some(BooleanType(false)),
            marker: None,
        })
    }
}

/// IAM API, GetAccountPasswordPolicy. Errors: NoSuchEntity, when the account has set none.
struct GetAccountPasswordPolicy;

impl Operation for GetAccountPasswordPolicy {
    type Input = NoOutput;
    type Output = GetAccountPasswordPolicyResponse;

    fn targets(_: &NoOutput) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<GetAccountPasswordPolicyResponse, Failure> {
        let call = request.call();
        let policy = password_policy(call)?.ok_or_else(|| no_password_policy(call))?;
        Ok(GetAccountPasswordPolicyResponse {
            password_policy: shown(&policy)?,
        })
    }
}

fn no_password_policy(call: &Call<'_>) -> Failure {
    let text = text::no_password_policy(call.caller.account.as_str());
    refuse_with(QueryException::NoSuchEntity, text)
}

fn shown(policy: &PasswordPolicyRecord) -> Result<PasswordPolicy, Unreadable> {
    let number = |number: u32| i32::try_from(number).map_err(|_| Unreadable);
    let maybe = |one: Option<u32>| one.map(number).transpose();
    Ok(PasswordPolicy {
        minimum_password_length: Some(MinimumPasswordLengthType(number(policy.length_min)?)),
        require_symbols: Some(BooleanType(policy.symbols)),
        require_numbers: Some(BooleanType(policy.numbers)),
        require_uppercase_characters: Some(BooleanType(policy.uppercase)),
        require_lowercase_characters: Some(BooleanType(policy.lowercase)),
        allow_users_to_change_password: Some(BooleanType(policy.users_may_change)),
        expire_passwords: Some(BooleanType(policy.age_days_max.is_some())),
        max_password_age: maybe(policy.age_days_max)?.map(MaxPasswordAgeType),
        password_reuse_prevention: maybe(policy.reuse_prevention)?.map(PasswordReusePreventionType),
        hard_expiry: policy.hard_expiry.map(BooleanObjectType),
    })
}

/// IAM API, UpdateAccountPasswordPolicy: what is not given gets its default.
struct UpdateAccountPasswordPolicy;

impl Operation for UpdateAccountPasswordPolicy {
    type Input = UpdateAccountPasswordPolicyRequest;
    type Output = NoOutput;

    fn targets(_: &UpdateAccountPasswordPolicyRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let (expect, mut settings) = settings(request.call())?;
        settings.passwords = Some(record(request.input()));
        set(&request, expect, &settings).await
    }
}

/// The policy that `input` asks for; its numbers are within their bounds.
fn record(input: &UpdateAccountPasswordPolicyRequest) -> PasswordPolicyRecord {
    let is_true = |value: Option<BooleanType>| value.is_some_and(|BooleanType(value)| value);
    let number = |value: Option<i32>| value.and_then(|value| u32::try_from(value).ok());
    let length = input.minimum_password_length.map(|length| length.0);
    PasswordPolicyRecord {
        length_min: number(length).unwrap_or(LENGTH_MIN_DEFAULT),
        symbols: is_true(input.require_symbols),
        numbers: is_true(input.require_numbers),
        uppercase: is_true(input.require_uppercase_characters),
        lowercase: is_true(input.require_lowercase_characters),
        users_may_change: is_true(input.allow_users_to_change_password),
        age_days_max: number(input.max_password_age.map(|age| age.0)),
        reuse_prevention: number(input.password_reuse_prevention.map(|count| count.0)),
        hard_expiry: input.hard_expiry.map(|BooleanObjectType(value)| value),
    }
}

async fn set<O: Operation>(
    request: &Authorized<'_, O>,
    expect: Expect,
    settings: &AccountSettingsRecord,
) -> Result<NoOutput, Failure> {
    let account = &request.call().caller.account;
    request
        .commit(Changes::default().put_account_settings(account, expect, settings))
        .await?;
    Ok(NoOutput)
}

/// IAM API, DeleteAccountPasswordPolicy. Errors: NoSuchEntity.
struct DeleteAccountPasswordPolicy;

impl Operation for DeleteAccountPasswordPolicy {
    type Input = NoOutput;
    type Output = NoOutput;

    fn targets(_: &NoOutput) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let call = request.call();
        let (expect, mut settings) = settings(call)?;
        if settings.passwords.take().is_none() {
            return Err(no_password_policy(call));
        }
        set(&request, expect, &settings).await
    }
}

#[cfg(test)]
mod tests;
