//! The creation of accounts by operators.

use minicbor::{Decode, Encode};
use strongroom_audit::Value;
use strongroom_base::id::AccountId;
use strongroom_base::{Env, Secret, input};
use strongroom_core::audit::server_events;
use strongroom_core::failure::Failure;
use strongroom_core::identity::access_key_ids;
use strongroom_core::identity::accounts::{LONG_TERM_PREFIX, new_secret};
use strongroom_core::key_process::{CallError, KeyProcess};
use strongroom_core::nodes::Message;
use strongroom_core::storage::records::{AccessKeyRecord, AccountRecord};
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::GetStatus;
use strongroom_key_protocol::key::TokenHeader;
use strongroom_service_iam::administrator;
use strongroom_store::Expect;

/// IAM API, CreateUser: the longest user name.
const USER_NAME_BYTES_MAX: usize = 64;

/// An account with its first credentials. It is a draft until it is stored, and its secret is shown
/// only once.
pub struct NewAccount {
    /// The account.
    pub id: AccountId,
    /// The access key id.
    pub access_key_id: String,
    /// The secret access key.
    pub secret_access_key: Secret<String>,
    /// The IAM user who gets the credentials and `AdministratorAccess`. With `None`, the account's
    /// root user gets the credentials.
    pub administrator: Option<String>,
    /// The secret, encrypted under the domain key for storage.
    token: Vec<u8>,
}

/// The stored part of a [`NewAccount`]. It contains no plaintext secret.
#[derive(Encode, Decode)]
pub struct Drafted {
    #[cbor(n(0), with = "strongroom_core::storage::records::text")]
    id: AccountId,
    #[n(1)]
    access_key_id: String,
    #[cbor(n(2), with = "minicbor::bytes")]
    token: Vec<u8>,
    #[n(3)]
    administrator: Option<String>,
}

/// A node sends the draft to the leader to be stored. The reply is the admin socket's answer, as
/// JSON.
impl Message for Drafted {
    const KIND: &'static str = "store-account";
    type Reply = Option<String>;
}

impl NewAccount {
    /// Returns the part that is stored.
    pub fn drafted(&self) -> Drafted {
        Drafted {
            id: self.id,
            access_key_id: self.access_key_id.clone(),
            token: self.token.clone(),
            administrator: self.administrator.clone(),
        }
    }

    /// Generates the credentials of a new account, without storing anything.
    pub async fn draft(
        env: &Env,
        key_process: &KeyProcess,
        id: AccountId,
    ) -> Result<Self, Failure> {
        let access_key_id = access_key_ids::generate(env, LONG_TERM_PREFIX, &id);
        let made = new_secret(key_process, &id, &access_key_id).await?;
        Ok(Self {
            id,
            access_key_id,
            secret_access_key: made.secret,
            administrator: None,
            token: made.token,
        })
    }
}

/// Parses the name of an IAM user.
pub fn parse_user_name(text: &str) -> Result<String, &'static str> {
    let name = input::trim(text);
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_+=,.@-".contains(&byte);
    match (1..=USER_NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed) {
        true => Ok(name.to_owned()),
        false => Err("a user name has 1 to 64 letters, digits and characters of _+=,.@-"),
    }
}

/// Creates an account and an access key for its root user. Fails with [`Failure::Conflict`] if the
/// account exists.
pub async fn create(core: &Core, id: AccountId) -> Result<NewAccount, Failure> {
    core.check_room()?;
    let _making = core.making_token();
    let account = NewAccount::draft(&core.env, &core.key_process, id).await?;
    insert(core, &account.drafted()).await?;
    Ok(account)
}

/// Generates the credentials of an account, so that they can be shown before [`store`]. Fails with
/// [`Failure::Conflict`] if the account exists.
pub async fn draft(core: &Core, id: AccountId) -> Result<NewAccount, Failure> {
    core.check_room()?;
    if core.records.account(&id)?.is_some() {
        return Err(Failure::Conflict);
    }
    NewAccount::draft(&core.env, &core.key_process, id).await
}

/// Stores a drafted account. Fails with [`Failure::Conflict`] if it exists, and with
/// [`Failure::Stale`] if the domain key has been rotated since the draft.
pub async fn store(core: &Core, account: &NewAccount) -> Result<(), Failure> {
    store_drafted(core, &account.drafted()).await
}

/// As [`store`], for an account that another node may have drafted.
pub async fn store_drafted(core: &Core, account: &Drafted) -> Result<(), Failure> {
    core.check_room()?;
    let _making = core.making_token();
    // The domain key may have been rotated since the draft. The rotation could not re-encrypt the
    // secret in `token`, because `token` was not stored yet. It may also have retired the old
    // domain key (the epoch), without which `token` cannot be decrypted.
    if !has_current_epoch(core, &account.token).await? {
        return Err(CallError::Refused(Code::TokenRefused).into());
    }
    insert(core, account).await
}

/// Returns whether the current domain key encrypts `token`.
pub async fn has_current_epoch(core: &Core, token: &[u8]) -> Result<bool, Failure> {
    let epoch = core.key_process.call(&GetStatus {}).await?.epoch;
    Ok(TokenHeader::read(token).is_ok_and(|header| header.epoch == epoch))
}

async fn insert(core: &Core, account: &Drafted) -> Result<(), Failure> {
    let id = account.id;
    let created = core.env.clock.now().into();
    let record = AccountRecord::new(id, created);
    let mut access_key = AccessKeyRecord {
        id: account.access_key_id.clone(),
        account: id,
        token: account.token.clone(),
        user: None,
        inactive: false,
        created: Some(created),
    };
    let mut event = server_events::of_account(&core.env, "CreateAccount", &id)?;
    let mut changes = Changes::default().put_account(Expect::Absent, &record);
    if let Some(name) = &account.administrator {
        let user = administrator::owner_of(&core.env, name, &mut access_key);
        changes = changes.create_entity(&user);
        event.details = Some(Value::texts([
            ("administrator", name.as_str()),
            ("accessKeyId", access_key.id.as_str()),
        ]));
    }
    let changes = changes
        .put_access_key(Expect::Absent, &access_key)
        .put_outbox(&event.event_id, &server_events::encoded(&event)?);
    core.records.commit(changes).await?;
    Ok(())
}
