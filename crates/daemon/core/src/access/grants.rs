//! Grants: matching them to callers, their tokens, and their removal when a key is deleted.
//!
//! The crate `strongroom_policy` evaluates the effect of a matching grant. An unreadable grant is
//! an error, and therefore a denial.

mod applicable;
mod constraints;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::error::KmsException;
use strongroom_aws::json::Json;
use strongroom_aws::kms::GrantTokenList;
use strongroom_aws::shape::{self, Kind, Model};
use strongroom_base::hex;

use crate::call::Call;
use crate::failure::{Failure, refuse};
use crate::operation::Input;
use crate::storage::key::KeyName;
use crate::storage::records::{GrantId, GrantRecord, GrantReference};
use crate::storage::repository::{Changes, Repository};
use crate::threads::locks::LockClass;
use crate::unsealed::Core;

pub(crate) use applicable::{matching, retiring};
pub use applicable::{names, operation};

/// Locks the grants of a key, by key name. Each change of a grant also rewrites the key's grant
/// count, so concurrent changes would conflict.
pub const GRANTS_LOCK: LockClass = LockClass("kms:grants");

/// The most grants that one commit removes. A grant has up to four records, and a commit can change
/// at most 256.
pub const REMOVED_AT_ONCE: usize = 60;
const TOKENS_MEMBER: &str = "GrantTokens";

/// Returns the GrantId as the API shows it.
pub fn id_text(id: &GrantId) -> String {
    hex::encode(id)
}

/// Parses a GrantId from a request. Returns `None` if it is malformed.
pub fn parse_id(text: &str) -> Option<GrantId> {
    let id = GrantId::try_from(hex::decode(text)?).ok()?;
    (id_text(&id) == text).then_some(id)
}

/// Returns a new token for `grant`. KMS API, CreateGrant: every response has a different token.
pub fn new_token(records: &Repository, grant: &GrantRecord) -> String {
    STANDARD.encode(records.seal_grant_token(&grant.reference()))
}

/// Decrypts a grant token. Returns `None` unless it was issued for a grant in this Region.
pub(crate) fn parse_token(call: &Call<'_>, token: &str) -> Option<GrantReference> {
    let token = STANDARD.decode(token).ok()?;
    let named = call.core.records.open_grant_token(&token)?;
    (named.region == call.region).then_some(named)
}

/// Validates the grant tokens of any request whose shape has a `GrantTokens` member. The token of a
/// retired or revoked grant is accepted, but has no effect.
///
/// Errors: InvalidGrantTokenException for a token that was never issued.
pub(crate) fn require_tokens(call: &Call<'_>, model: &Model) -> Result<(), Failure> {
    if !has_tokens(&model.kind) {
        return Ok(());
    }
    let Input::Json(input) = &call.input else {
        return Ok(());
    };
    let given = input.get(TOKENS_MEMBER);
    let Some(given) = given.filter(|given| !matches!(given, Json::Null)) else {
        return Ok(());
    };
    let tokens = shape::decode_json(given).map_err(|error| error.json());
    let GrantTokenList(tokens) = tokens?;
    let mut shown = Vec::with_capacity(tokens.len());
    for token in tokens {
        let named = parse_token(call, token.as_str());
        let named = named.ok_or_else(|| refuse(KmsException::InvalidGrantToken))?;
        shown.push(named.id);
    }
    call.note_shown_grants(shown);
    Ok(())
}

fn has_tokens(kind: &Kind) -> bool {
    match kind {
        Kind::Structure(members) => members.iter().any(|member| member.name == TOKENS_MEMBER),
        _ => false,
    }
}

/// Returns the changes that remove the next batch of a deleted key's grants, for a separate commit.
/// Returns `None` once no grants are left.
pub(crate) fn remove_some(core: &Core, key: &KeyName) -> Result<Option<Changes>, Failure> {
    let page = core.records.list_grants(key, None, REMOVED_AT_ONCE)?;
    if page.records.is_empty() {
        return Ok(None);
    }
    let changes = core
        .records
        .remove_grants(Changes::default(), key, &page.records)?;
    Ok(Some(changes))
}

/// Adds to `changes` the deletion of the record that counts a key's grants. That record still
/// exists after [`remove_some`] has removed the last grant.
pub(crate) fn remove_count(
    records: &Repository,
    key: &KeyName,
    changes: Changes,
) -> Result<Changes, Failure> {
    Ok(match records.grant_count(key)? {
        Some(count) => changes.delete_grant_count(key, count.version),
        None => changes,
    })
}
