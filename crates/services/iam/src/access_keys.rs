//! Access keys of users and of the account's root. A secret is shown once, when it is made, and is written nowhere but
//! into that answer; a key that is inactive or deleted proves nothing from the moment the call returns.

use std::ops::ControlFlow;

use strongroom_audit::Value;
use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::iam::{
    AccessKey, AccessKeyIdType, AccessKeyLastUsed, AccessKeyMetadata, AccessKeySecretType,
    CreateAccessKeyRequest, CreateAccessKeyResponse, DateType, DeleteAccessKeyRequest,
    GetAccessKeyLastUsedRequest, GetAccessKeyLastUsedResponse, ListAccessKeysRequest,
    ListAccessKeysResponse, StatusType, UpdateAccessKeyRequest,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::iam as text;
use strongroom_base::Secret;
use strongroom_base::id::AccountId;
use strongroom_core::access::authorize::{Authorized, Entity, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::gathering;
use strongroom_core::identity::access_key_ids;
use strongroom_core::identity::accounts::{LONG_TERM_PREFIX, new_secret, take_secret};
use strongroom_core::storage::records::{AccessKeyRecord, Millis, Stored, UserRecord};
use strongroom_core::storage::repository::{Changes, Repository};
use strongroom_core::storage::scan::{self, Listed};
use strongroom_core::usage;
use strongroom_store::{Cursor, Expect, Table};

use super::credentials::{check_status, status};
use super::owners::Owner;
use super::{in_turn, over_quota, pages};

/// IAM User Guide, "IAM and AWS STS quotas": access keys of a user or root.
pub(super) const ACCESS_KEYS_MAX: usize = 2;
/// IAM API, AccessKeyLastUsed: Region and service of a key that was never used.
const NEVER: &str = "N/A";

impl Owner {
    async fn keys(&self, call: &Call<'_>) -> Result<Vec<AccessKeyRecord>, Failure> {
        match self {
            Self::User(user) => keys_of_user(call, &user.record),
            Self::Root => keys_of_root(call).await,
        }
    }

    /// Its key with this id. Errors: NoSuchEntity.
    fn key(
        &self,
        call: &Call<'_>,
        id: &AccessKeyIdType,
    ) -> Result<(u64, AccessKeyRecord), Failure> {
        let key = call.core.records.access_key(id.as_str())?;
        let own = key.filter(|key| {
            key.record.account == call.caller.account && key.record.user.as_ref() == self.user_id()
        });
        own.map(|key| (key.version, key.record.clone()))
            .ok_or_else(|| absent(id))
    }

    /// The changes of its record that `change` makes to the ids of its keys.
    fn with_keys(self, changes: Changes, change: impl FnOnce(&mut Vec<String>)) -> Changes {
        match self {
            Self::User(mut user) => {
                change(&mut user.record.access_keys);
                changes.replace_entity(user.version, &user.record)
            }
            // The keys of roots are found by looking at all.
            Self::Root => changes,
        }
    }
}

fn absent(id: &AccessKeyIdType) -> Failure {
    let text = text::no_such_access_key(id.as_str());
    refuse_with(QueryException::NoSuchEntity, text)
}

fn keys_of_user(call: &Call<'_>, user: &UserRecord) -> Result<Vec<AccessKeyRecord>, Failure> {
    let mut keys = Vec::with_capacity(user.access_keys.len());
    for id in &user.access_keys {
        let key = call
            .core
            .records
            .access_key(id)?
            .ok_or(Cause::Inconsistent("a user's access key is missing"))?;
        keys.push(key.record.clone());
    }
    Ok(keys)
}

/// The readable access keys of the root of the caller's account.
pub(super) async fn keys_of_root(call: &Call<'_>) -> Result<Vec<AccessKeyRecord>, Failure> {
    // The table holds the keys of all accounts, and a damaged record does not say whose it is.
    let read = |after: Option<&Cursor>, limit| {
        let page = call
            .core
            .records
            .list_readable(Table::AccessKeys, &[], after, limit)?;
        // Other nodes still accept the key.
        if call.core.nodes().is_some() {
            page.require_complete()?;
        }
        Ok(page.with_versions())
    };
    let keys = select_root_keys(call.caller.account, read).await?;
    Ok(keys.into_iter().map(|key| key.record).collect())
}

/// Returns the access keys of an account's root, including inactive ones. Fails if any access key is
/// damaged, because that one would outlast a reset.
pub async fn stored_keys_of_root(
    records: &Repository,
    account: AccountId,
) -> Result<Vec<Stored<AccessKeyRecord>>, Failure> {
    let read = |after: Option<&Cursor>, limit| records.list_all_access_keys(after, limit);
    select_root_keys(account, read).await
}

async fn select_root_keys(
    account: AccountId,
    read: impl Fn(Option<&Cursor>, usize) -> Result<Listed<Stored<AccessKeyRecord>>, Failure>,
) -> Result<Vec<Stored<AccessKeyRecord>>, Failure> {
    let mut keys = Vec::new();
    let take = |key: Stored<AccessKeyRecord>| {
        if key.record.user.is_none() && key.record.account == account {
            keys.push(key);
        }
        ControlFlow::Continue(())
    };
    scan::each(None, read, take).await?;
    Ok(keys)
}

/// IAM API, CreateAccessKey; without a name, of who calls. Errors: NoSuchEntity, LimitExceeded.
pub(crate) struct CreateAccessKey;

impl Operation for CreateAccessKey {
    type Input = CreateAccessKeyRequest;
    type Output = CreateAccessKeyResponse;

    fn targets(input: &CreateAccessKeyRequest) -> Vec<Target<'_>> {
        Owner::targets(input.user_name.as_ref())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CreateAccessKeyResponse, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let _making = request.core().making_token();
        let call = request.call();
        let owner = Owner::find(call, request.input().user_name.as_ref())?;
        if owner.keys(call).await?.len() >= ACCESS_KEYS_MAX {
            return Err(over_quota("AccessKeysPerUser", ACCESS_KEYS_MAX));
        }
        let (id, made) = match call.chosen_access_key() {
            Some(chosen) => {
                let made = take_secret(call.core, &call.caller.account, chosen).await?;
                (chosen.id.clone(), made)
            }
            None => {
                let account = &call.caller.account;
                let id = access_key_ids::generate(&call.core.env, LONG_TERM_PREFIX, account);
                let made = new_secret(&call.core.key_process, account, &id).await?;
                (id, made)
            }
        };
        let key = AccessKeyRecord {
            id: id.clone(),
            account: call.caller.account,
            token: made.token,
            user: owner.user_id().cloned(),
            inactive: false,
            created: Some(call.core.env.clock.now().into()),
        };
        let answer = shown_once(&owner, &key, made.secret);
        let changes = Changes::default().put_access_key(Expect::Absent, &key);
        let changes = owner.with_keys(changes, |keys| keys.push(id));
        call.note_response(recorded_answer(&answer.access_key));
        request.commit(changes).await?;
        Ok(answer)
    }
}

/// The answer without its secret.
fn recorded_answer(key: &AccessKey) -> Value {
    let created = key
        .create_date
        .map(|DateType(time)| ("createDate", recorded::date(time)));
    let members = [
        ("userName", key.user_name.as_str().into()),
        ("accessKeyId", key.access_key_id.as_str().into()),
        ("status", key.status.as_str().into()),
    ];
    let members = members.into_iter().chain(created);
    let told = members
        .map(|(name, value)| (name.to_owned(), value))
        .collect();
    Value::Object(vec![("accessKey".to_owned(), Value::Object(told))])
}

fn shown_once(
    owner: &Owner,
    key: &AccessKeyRecord,
    secret: Secret<String>,
) -> CreateAccessKeyResponse {
    CreateAccessKeyResponse {
        access_key: AccessKey {
            user_name: owner.name().into(),
            access_key_id: key.id.as_str().into(),
            status: StatusType::Active,
            secret_access_key: AccessKeySecretType(secret),
            create_date: key.created.map(|created| DateType(created.into())),
        },
    }
}

/// IAM API, ListAccessKeys, oldest first; without a name, of who calls. Errors: NoSuchEntity.
pub(crate) struct ListAccessKeys;

impl Operation for ListAccessKeys {
    type Input = ListAccessKeysRequest;
    type Output = ListAccessKeysResponse;

    fn targets(input: &ListAccessKeysRequest) -> Vec<Target<'_>> {
        Owner::targets(input.user_name.as_ref())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListAccessKeysResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let owner = Owner::find(call, input.user_name.as_ref())?;
        let page = pages::of_list(input, owner.keys(call).await?, by_age)?;
        Ok(page.answer::<ListAccessKeysRequest>(|keys| {
            keys.iter().map(|key| shown(&owner, key)).collect()
        }))
    }
}

/// Keys too old to say when they were made come first.
fn by_age(key: &AccessKeyRecord) -> String {
    pages::oldest_first(key.created.unwrap_or(Millis(0)), &key.id)
}

fn shown(owner: &Owner, key: &AccessKeyRecord) -> AccessKeyMetadata {
    AccessKeyMetadata {
        user_name: Some(owner.name().into()),
        access_key_id: Some(key.id.as_str().into()),
        status: Some(status(key.inactive)),
        create_date: key.created.map(|created| DateType(created.into())),
    }
}

/// IAM API, UpdateAccessKey; without a name, of who calls. Errors: NoSuchEntity, InvalidInput.
pub(crate) struct UpdateAccessKey;

impl Operation for UpdateAccessKey {
    type Input = UpdateAccessKeyRequest;
    type Output = NoOutput;

    fn check(input: &UpdateAccessKeyRequest) -> Result<(), Refusal> {
        check_status(input.status)
    }

    fn targets(input: &UpdateAccessKeyRequest) -> Vec<Target<'_>> {
        Owner::targets(input.user_name.as_ref())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let (call, input) = (request.call(), request.input());
        let owner = Owner::find(call, input.user_name.as_ref())?;
        let (version, mut key) = owner.key(call, &input.access_key_id)?;
        key.inactive = input.status != StatusType::Active;
        // Only deactivation may use the store's reserve.
        if !key.inactive {
            call.core.check_room()?;
        }
        let changes = Changes::default().put_access_key(Expect::At(version), &key);
        request.commit(changes).await?;
        Ok(NoOutput)
    }
}

/// IAM API, DeleteAccessKey; without a name, of who calls. Errors: NoSuchEntity.
pub(crate) struct DeleteAccessKey;

impl Operation for DeleteAccessKey {
    type Input = DeleteAccessKeyRequest;
    type Output = NoOutput;

    fn targets(input: &DeleteAccessKeyRequest) -> Vec<Target<'_>> {
        Owner::targets(input.user_name.as_ref())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let (call, input) = (request.call(), request.input());
        let owner = Owner::find(call, input.user_name.as_ref())?;
        let (version, key) = owner.key(call, &input.access_key_id)?;
        let changes = Changes::default().delete_access_key(&key.id, version);
        let changes = usage::credentials::remove(call.core, &key.id, changes)?;
        let changes = access_key_ids::remember_deleted(&call.core.records, changes, &key)?;
        let changes = owner.with_keys(changes, |keys| keys.retain(|id| *id != key.id));
        request.commit(changes).await?;
        Ok(NoOutput)
    }
}

/// IAM API, GetAccessKeyLastUsed. Errors: AccessDenied, also when there is no such key.
pub(crate) struct GetAccessKeyLastUsed;

impl Operation for GetAccessKeyLastUsed {
    type Input = GetAccessKeyLastUsedRequest;
    type Output = GetAccessKeyLastUsedResponse;

    fn targets(input: &GetAccessKeyLastUsedRequest) -> Vec<Target<'_>> {
        let id = input.access_key_id.as_str();
        vec![Target::Entity(Entity::OwnerOfAccessKey(id))]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetAccessKeyLastUsedResponse, Failure> {
        let (call, id) = (request.call(), &request.input().access_key_id);
        let records = &call.core.records;
        let key = records.access_key(id.as_str())?.ok_or_else(|| absent(id))?;
        let user = match &key.record.user {
            Some(user) => records.user_with_id(user)?,
            None => None,
        };
        let used = gathering::access_key_use(call.core, id.as_str()).await?;
        Ok(GetAccessKeyLastUsedResponse {
            user_name: user.map(|user| user.record.entity.name.as_str().into()),
            access_key_last_used: Some(match used {
                Some(used) => AccessKeyLastUsed {
                    last_used_date: Some(DateType(used.time.into())),
                    service_name: used.service.as_str().into(),
                    region: used.region.as_str().into(),
                },
                None => AccessKeyLastUsed {
                    last_used_date: None,
                    service_name: NEVER.into(),
                    region: NEVER.into(),
                },
            }),
        })
    }
}
