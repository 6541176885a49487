//! SSH public keys of users. Nothing here lets anybody in by them: they are kept for whoever asks.

use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::iam::{
    self as wire, BooleanType, DateType, DeleteSSHPublicKeyRequest, EncodingType,
    GetSSHPublicKeyRequest, GetSSHPublicKeyResponse, ListSSHPublicKeysRequest,
    ListSSHPublicKeysResponse, MarkerType, MaxItemsType, PublicKeyIdType, ResponseMarkerType,
    SSHPublicKey, SSHPublicKeyListType, SSHPublicKeyMetadata, StatusType,
    UpdateSSHPublicKeyRequest, UploadSSHPublicKeyRequest, UploadSSHPublicKeyResponse, UserNameType,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::iam::credentials as text;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, Unreadable, refuse_with};
use strongroom_core::identity::accounts::new_unique_id;
use strongroom_core::storage::records::{Stored, UserRecord};
use strongroom_core::storage::repository::Changes;
use strongroom_store::Expect;

use super::{check_status, ssh_format, status, target, user};
use crate::inputs::{Lists, lists};
use crate::queries::{CredentialQueries, CredentialWrites};
use crate::records::SshPublicKeyRecord;
use crate::{in_turn, over_quota, pages};

/// IAM User Guide, "IAM and AWS STS quotas": SSH public keys of a user.
pub(crate) const KEYS_MAX: usize = 5;
/// What the ids of public keys begin with (IAM User Guide, "Unique identifiers").
const ID_PREFIX: &str = "APKA";

lists! {
    ListSSHPublicKeysRequest ListSSHPublicKeysResponse ssh_public_keys: Vec<SSHPublicKeyMetadata> = all;
}

fn all(keys: Vec<SSHPublicKeyMetadata>) -> Option<SSHPublicKeyListType> {
    Some(SSHPublicKeyListType(keys))
}

/// A key of a user. Errors: NoSuchEntity.
fn find(
    call: &Call<'_>,
    name: &UserNameType,
    id: &PublicKeyIdType,
) -> Result<(UserRecord, Stored<SshPublicKeyRecord>), Failure> {
    let user = user(call, Some(name))?;
    let mut keys = call
        .core
        .records
        .ssh_public_keys(&user.entity.id)?
        .into_iter();
    let key = keys.find(|key| key.record.id == id.as_str());
    let key = key.ok_or_else(|| {
        let text = text::no_such_ssh_public_key(id.as_str());
        refuse_with(QueryException::NoSuchEntity, text)
    })?;
    Ok((user, key))
}

fn shown(
    user: &UserRecord,
    key: &SshPublicKeyRecord,
    encoding: EncodingType,
) -> Result<SSHPublicKey, Failure> {
    let body = match (encoding, ssh_format::is_ssh(&key.body)) {
        (EncodingType::Ssh, true) | (EncodingType::Pem, false) => key.body.clone(),
        (EncodingType::Ssh, false) => ssh_format::in_ssh(&key.key).map_err(|_| Unreadable)?,
        (EncodingType::Pem, true) => ssh_format::in_pem(&key.key),
    };
    let fingerprint = ssh_format::fingerprint_of(&key.key).map_err(|_| Unreadable)?;
    Ok(SSHPublicKey {
        user_name: user.entity.name.as_str().into(),
        ssh_public_key_id: key.id.as_str().into(),
        fingerprint: fingerprint.into(),
        ssh_public_key_body: body.into(),
        status: status(key.inactive),
        upload_date: Some(DateType(key.uploaded.into())),
    })
}

/// IAM API, UploadSSHPublicKey. Errors: DuplicateSSHPublicKey, InvalidPublicKey, LimitExceeded, NoSuchEntity.
pub(super) struct UploadSshPublicKey;

impl Operation for UploadSshPublicKey {
    type Input = UploadSSHPublicKeyRequest;
    type Output = UploadSSHPublicKeyResponse;

    fn targets(input: &UploadSSHPublicKeyRequest) -> Vec<Target<'_>> {
        target(Some(&input.user_name))
    }

    async fn run(request: Authorized<'_, Self>) -> Result<UploadSSHPublicKeyResponse, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let (call, input) = (request.call(), request.input());
        let user = user(call, Some(&input.user_name))?;
        let body = input.ssh_public_key_body.as_str().trim();
        let invalid = || refuse_with(QueryException::InvalidPublicKey, text::INVALID_PUBLIC_KEY);
        let key = ssh_format::read(body).ok_or_else(invalid)?;
        let known = call.core.records.ssh_public_keys(&user.entity.id)?;
        if known.iter().any(|known| known.record.key == key) {
            let text = text::DUPLICATE_PUBLIC_KEY;
            return Err(refuse_with(QueryException::DuplicateSshPublicKey, text));
        }
        if known.len() >= KEYS_MAX {
            return Err(over_quota("SSHPublicKeysPerUser", KEYS_MAX));
        }
        let record = SshPublicKeyRecord {
            user: user.entity.id.clone(),
            id: new_unique_id(&call.core.env, ID_PREFIX),
            body: body.to_owned(),
            key,
            inactive: false,
            uploaded: call.core.env.clock.now().into(),
        };
        let encoding = match ssh_format::is_ssh(body) {
            true => EncodingType::Ssh,
            false => EncodingType::Pem,
        };
        let answer = UploadSSHPublicKeyResponse {
            ssh_public_key: Some(shown(&user, &record, encoding)?),
        };
        call.note_response(recorded::output(&answer));
        request
            .commit(Changes::default().put_ssh_public_key(Expect::Absent, &record))
            .await?;
        Ok(answer)
    }
}

/// IAM API, GetSSHPublicKey. Errors: NoSuchEntity.
pub(super) struct GetSshPublicKey;

impl Operation for GetSshPublicKey {
    type Input = GetSSHPublicKeyRequest;
    type Output = GetSSHPublicKeyResponse;

    fn targets(input: &GetSSHPublicKeyRequest) -> Vec<Target<'_>> {
        target(Some(&input.user_name))
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetSSHPublicKeyResponse, Failure> {
        let input = request.input();
        let (user, key) = find(request.call(), &input.user_name, &input.ssh_public_key_id)?;
        Ok(GetSSHPublicKeyResponse {
            ssh_public_key: Some(shown(&user, &key.record, input.encoding)?),
        })
    }
}

/// IAM API, ListSSHPublicKeys, oldest first; without a name, of who calls. Errors: NoSuchEntity.
pub(super) struct ListSshPublicKeys;

impl Operation for ListSshPublicKeys {
    type Input = ListSSHPublicKeysRequest;
    type Output = ListSSHPublicKeysResponse;

    fn targets(input: &ListSSHPublicKeysRequest) -> Vec<Target<'_>> {
        target(input.user_name.as_ref())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListSSHPublicKeysResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let user = user(call, input.user_name.as_ref())?;
        let keys = call.core.records.ssh_public_keys(&user.entity.id)?;
        let page = pages::of_list(input, keys, |key| {
            pages::oldest_first(key.record.uploaded, &key.record.id)
        })?;
        let shown = |key: &Stored<SshPublicKeyRecord>| SSHPublicKeyMetadata {
            user_name: user.entity.name.as_str().into(),
            ssh_public_key_id: key.record.id.as_str().into(),
            status: status(key.record.inactive),
            upload_date: DateType(key.record.uploaded.into()),
        };
        Ok(page.answer::<ListSSHPublicKeysRequest>(|keys| keys.iter().map(shown).collect()))
    }
}

/// IAM API, UpdateSSHPublicKey. Errors: InvalidInput, NoSuchEntity.
pub(super) struct UpdateSshPublicKey;

impl Operation for UpdateSshPublicKey {
    type Input = UpdateSSHPublicKeyRequest;
    type Output = NoOutput;

    fn check(input: &UpdateSSHPublicKeyRequest) -> Result<(), Refusal> {
        check_status(input.status)
    }

    fn targets(input: &UpdateSSHPublicKeyRequest) -> Vec<Target<'_>> {
        target(Some(&input.user_name))
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let input = request.input();
        let (_, mut key) = find(request.call(), &input.user_name, &input.ssh_public_key_id)?;
        key.record.inactive = input.status != StatusType::Active;
        // Only deactivation may use the store's reserve.
        if !key.record.inactive {
            request.core().check_room()?;
        }
        let expect = Expect::At(key.version);
        request
            .commit(Changes::default().put_ssh_public_key(expect, &key.record))
            .await?;
        Ok(NoOutput)
    }
}

/// IAM API, DeleteSSHPublicKey. Errors: NoSuchEntity.
pub(super) struct DeleteSshPublicKey;

impl Operation for DeleteSshPublicKey {
    type Input = DeleteSSHPublicKeyRequest;
    type Output = NoOutput;

    fn targets(input: &DeleteSSHPublicKeyRequest) -> Vec<Target<'_>> {
        target(Some(&input.user_name))
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let input = request.input();
        let (_, key) = find(request.call(), &input.user_name, &input.ssh_public_key_id)?;
        request
            .commit(Changes::default().delete_ssh_public_key(&key))
            .await?;
        Ok(NoOutput)
    }
}
