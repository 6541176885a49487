//! Checks whether a caller may use a key now, without using it. Services that cache decrypted data
//! keys call this to notice revoked access. A refusal is audited as a failed call of the operation.

use strongroom_aws::json::Json;
use strongroom_aws::kms::{EncryptRequest, NullableBooleanType};
use strongroom_aws::shape::{self, Shape};
use strongroom_core::access::authorize::{Operation, authorize};
use strongroom_core::access::managed_keys;
use strongroom_core::audit::recorded;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::request::{hide, record, settled};
use strongroom_core::storage::records::KeyUsage;
use tokio::time::Instant;

use super::cipher::require_usable;
use super::cryptography::{usable_key, would_have_succeeded};
use super::data_keys::GenerateDataKey;
use super::encryption::{Decrypt, Encrypt, ReEncrypt};
use super::versions::retirement;

/// Whether a service may use its cached copy of a data key instead of calling KMS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Caching {
    Allowed,
    /// The key is in a custom key store, whose owner can revoke it without notifying KMS. Or the
    /// key has retired versions (below its `min_decryption_version`), one of which may have
    /// encrypted the data key.
    Forbidden,
}

impl Caching {
    /// Combines the results for two keys of one request.
    pub fn and(self, other: Self) -> Self {
        match self {
            Self::Allowed => other,
            Self::Forbidden => self,
        }
    }
}

/// Checks that `call`, a GenerateDataKey call, is allowed. Fails with the operation's own errors.
pub async fn require_data_keys(call: &Call<'_>, input: &Json<'_>) -> Result<Caching, Failure> {
    require::<GenerateDataKey>(call, input).await
}

/// Checks that `call`, a Decrypt call, is allowed with the key that it names. Fails with the
/// operation's own errors.
pub async fn require_decryption(call: &Call<'_>, input: &Json<'_>) -> Result<Caching, Failure> {
    require::<Decrypt>(call, input).await
}

/// Checks that `call`, an Encrypt call, is allowed. Fails with the operation's own errors.
pub async fn require_encryption(call: &Call<'_>, input: &Json<'_>) -> Result<(), Failure> {
    require::<Encrypt>(call, input).await.map(drop)
}

/// As [`require_encryption`], and audits a success as a dry run. Use it for a key in another
/// Region. That Region's audit events would otherwise not show that the caller needs this
/// permission.
pub async fn dry_run_encryption(call: &Call<'_>, input: &Json<'_>) -> Result<(), Failure> {
    require_encryption(call, input).await?;
    call.note_parameters(recorded::input(
        call.op.service,
        EncryptRequest::MODEL,
        input,
    ));
    let outcome = would_have_succeeded(Some(NullableBooleanType(true)));
    match record(call, outcome.map(|()| Vec::new())).await {
        Err(Failure::Refused(_)) => Ok(()),
        unrecorded => unrecorded.map(drop),
    }
}

/// Checks that `call`, a ReEncrypt call, is allowed. Fails with the operation's own errors.
pub async fn require_re_encryption(call: &Call<'_>, input: &Json<'_>) -> Result<(), Failure> {
    require::<ReEncrypt>(call, input).await.map(drop)
}

async fn require<O: Operation>(call: &Call<'_>, json: &Json<'_>) -> Result<Caching, Failure> {
    let arrived = Instant::now();
    let input: O::Input = shape::decode_json(json).map_err(|error| error.json())?;
    O::check(&input)?;
    managed_keys::ensure(call, &O::targets(&input)).await?;
    let failure = match settled(&call.core.records, || decide::<O>(call, &input)).await {
        Ok(caching) => return Ok(caching),
        Err(failure) => failure,
    };
    call.note_parameters(recorded::input(call.op.service, O::Input::MODEL, json));
    let refused = record(call, Err(failure)).await.map(|_| Caching::Forbidden);
    hide(call, arrived).await;
    refused
}

fn decide<O: Operation>(call: &Call<'_>, input: &O::Input) -> Result<Caching, Failure> {
    call.begin_attempt();
    let request = authorize::<O>(call, input, &O::targets(input))?;
    require_usable(call.core, request.key()?)?;
    let key = usable_key(&request, KeyUsage::EncryptDecrypt)?;
    key.require_encryption_algorithm(None)?;
    match key.record.key_store {
        Some(_) => Ok(Caching::Forbidden),
        None if retirement::minimum(&call.core.records, key)? > 1 => Ok(Caching::Forbidden),
        None => key.material_in_use().map(|_| Caching::Allowed),
    }
}
