//! CreateCertificateAuthority.

use std::time::Duration;

use strongroom_aws::acm_pca::{
    CertificateAuthorityType, CertificateAuthorityUsageMode, CreateCertificateAuthorityRequest,
    CreateCertificateAuthorityResponse,
};
use strongroom_aws::error::{CertificateException, Refusal};
use strongroom_aws::shape;
use strongroom_base::UnixMillis;
use strongroom_base::id::KeyId;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::access::resolve::Naming;
use strongroom_core::audit::recorded;
use strongroom_core::failure::pki::refusal;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::keys::life_cycle::creation;
use strongroom_core::keys::material;
use strongroom_core::request::lock_and_reauthorize;
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::KeySpec;
use strongroom_core::storage::repository::Changes;
use strongroom_core::storage::scan;
use strongroom_core::threads::locks::LockClass;
use strongroom_crypto::digest::sha256;
use strongroom_pki::Csr;
use strongroom_store::{Cursor, Expect};

use super::queries::scope;
use super::records::AuthorityRecord;
use super::storage_quota::Charge;
use super::{authority, crls, invalid_args, keys, tags};
use crate::acm_pca::queries::CertificateQueries;
use crate::acm_pca::queries::CertificateWrites;

/// The maximum number of CAs of an account in a Region, including deleted ones.
pub(super) const AUTHORITIES_MAX: usize = 1_000;
/// How long an idempotency token applies (AWS Private CA API).
pub(super) const TOKEN_LIFETIME: Duration = Duration::from_secs(5 * 60);

/// Serializes the creation of CAs in an account.
const CREATION_LOCK: LockClass = LockClass("acm-pca:creation");
/// The index of the first target that is the adopted key.
const KEY_TARGET: usize = 2;

type Request<'r> = Authorized<'r, CreateCertificateAuthority>;

/// AWS Private CA API, CreateCertificateAuthority.
pub(super) struct CreateCertificateAuthority;

impl Operation for CreateCertificateAuthority {
    type Input = CreateCertificateAuthorityRequest;
    type Output = CreateCertificateAuthorityResponse;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        if input.key_storage_security_standard.is_some() {
            return Err(invalid_args(
                "KeyStorageSecurityStandard is not supported: keys are protected by software, \
                 which is not certified. Omit it.",
            ));
        }
        let is_affiliated =
            input.usage_mode == Some(CertificateAuthorityUsageMode::ServiceAffiliated);
        if is_affiliated || input.service_affiliation.is_some() {
            return Err(invalid_args("Service-affiliated CAs are not supported."));
        }
        Csr::check(&input.certificate_authority_configuration).map_err(refusal)?;
        tags::check_new(&tags::records(input.tags.as_ref()), tags::KEY_TAG)
            .map_err(|message| Refusal::new(CertificateException::InvalidTag, message))
    }

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        let mut targets = vec![Target::Account];
        targets.extend(input.tags.as_ref().map(|_| authority::new_target()));
        if let Some(reference) = adopted_key(input) {
            let key = || Target::Key {
                reference,
                naming: Naming::Key,
            };
            targets.extend([key(), key()]);
        }
        targets
    }

    fn condition_keys<'i>(input: &'i Self::Input, index: usize, keys: &mut Keys<'i>) {
        if index < KEY_TARGET {
            tags::condition_keys(input.tags.as_ref(), keys);
        }
    }

    async fn run(request: Request<'_>) -> Result<Self::Output, Failure> {
        let needs_listener = request.input().require_crl_listener.as_ref();
        if needs_listener.is_some_and(|it| it.0) && !request.core().settings.has_crl_listener {
            let message = "The server has no CRL listener, so clients could not fetch the CRL. Add \
                           a [crl] table to its configuration, or pass --crl to `strongroom dev`. \
                           For a CA without a CRL, pass --no-crl.";
            return Err(invalid_args(message).into());
        }
        let account = request.caller().account;
        let (_guard, request) = lock_and_reauthorize(request, CREATION_LOCK, &account).await?;
        let record = blank_record(&request)?;
        if let Some(earlier) = admit(&request, &record).await? {
            return Ok(respond(&request, &earlier));
        }
        let configuration = &request.input().certificate_authority_configuration;
        let spec = keys::spec(authority::key_type(configuration)?)?;
        match adopted_key(request.input()) {
            Some(_) => with_adopted_key(&request, record, spec).await,
            None => with_generated_key(&request, record, spec).await,
        }
    }
}

fn adopted_key(input: &CreateCertificateAuthorityRequest) -> Option<&str> {
    let mut tags = input.tags.iter().flat_map(|tags| &tags.0);
    let tag = tags.find(|tag| tag.key.as_str() == tags::KEY_TAG)?;
    Some(tag.value.as_ref().map_or("", |value| value.as_str()))
}

/// Returns the record of the new CA, still without its CSR.
fn blank_record(request: &Request<'_>) -> Result<AuthorityRecord, Failure> {
    let input = request.input();
    let (key, now) = (
        KeyId::generate(&*request.env().random),
        request.env().clock.now(),
    );
    let short_lived = CertificateAuthorityUsageMode::ShortLivedCertificate;
    let record = AuthorityRecord {
        name: authority::name_in(request.call(), key.as_str().to_owned()),
        key,
        created: now.into(),
        state_changed: now.into(),
        is_root: input.certificate_authority_type == CertificateAuthorityType::Root,
        is_short_lived: input.usage_mode == Some(short_lived),
        configuration: shape::encode(&input.certificate_authority_configuration),
        csr: Vec::new(),
        path: Vec::new(),
        expires: None,
        is_disabled: false,
        restorable_until: None,
        crl: crls::settings(input.revocation_configuration.as_ref())?,
        tags: tags::records(input.tags.as_ref()),
        request: (input.idempotency_token.as_ref()).map(|_| sha256(&[&shape::encode(input)])),
        unused_since: None,
    };
    record.default_algorithm()?;
    Ok(record)
}

/// Returns the CA that an identical request has just created, if any. Errors:
/// LimitExceededException.
async fn admit(
    request: &Request<'_>,
    record: &AuthorityRecord,
) -> Result<Option<AuthorityRecord>, Failure> {
    let (records, scope) = (
        &request.core().records,
        scope(&record.name.account, &record.name.region),
    );
    let read =
        |after: Option<&Cursor>, limit| records.list_keyed::<AuthorityRecord>(&scope, after, limit);
    let existing = scan::all(read).await?;
    let is_full = existing.len() >= AUTHORITIES_MAX;
    let earlier = existing
        .into_iter()
        .map(|stored| stored.record)
        .find(|other| {
            let age = UnixMillis::from(record.created).since(other.created.into());
            record.request.is_some() && other.request == record.request && age < TOKEN_LIFETIME
        });
    if earlier.is_none() && is_full {
        let message = format!("An account can have at most {AUTHORITIES_MAX} CAs in a Region.");
        return Err(refuse_with(CertificateException::LimitExceeded, message));
    }
    Ok(earlier)
}

async fn with_generated_key(
    request: &Request<'_>,
    record: AuthorityRecord,
    spec: KeySpec,
) -> Result<CreateCertificateAuthorityResponse, Failure> {
    let core = request.core();
    core.take_room_for_key(record.name.account, &record.name.region)
        .await?;
    let mut key = keys::blank_record(&record, spec);
    material::turn(core, spec).await?;
    let _making = core.making_token();
    let generated = material::generate(core, &key).await?;
    key.materials.push(generated);
    material::require_wanted(spec)?;
    let changes = creation(&key, None);
    commit(request, record, &Key::new(key, 1), changes).await
}

async fn with_adopted_key(
    request: &Request<'_>,
    mut record: AuthorityRecord,
    spec: KeySpec,
) -> Result<CreateCertificateAuthorityResponse, Failure> {
    let key = request.key_at(KEY_TARGET)?;
    keys::require_signer(request.call(), key)?;
    keys::require_adoptable(request.core(), key, spec)?;
    keys::require_usable(request.core(), key)?;
    record.key = key.name.id.clone();
    let is_first = key.record.certificate_authority.is_none();
    record.unused_since = is_first.then_some(record.created);
    let mut reserved = key.record.clone();
    reserved.certificate_authority = Some(record.name.id.clone());
    let changes = Changes::default().put_key(Expect::At(key.version), &reserved);
    keys::wait_to_sign(request.core(), key).await?;
    commit(request, record, key, changes).await
}

/// Signs the CA's CSR in the call's turn, and commits the CA with the `changes` of its key.
async fn commit(
    request: &Request<'_>,
    mut record: AuthorityRecord,
    key: &Key,
    changes: Changes,
) -> Result<CreateCertificateAuthorityResponse, Failure> {
    let (core, configuration) = (
        request.core(),
        &request.input().certificate_authority_configuration,
    );
    let public_key = keys::public_key(core, key).await?;
    let csr = Csr::draft(configuration, &public_key, record.default_algorithm()?)?;
    record.csr = keys::sign(core, key, &csr).await?;
    // An imported RSA key may have an exponent that no CSR is accepted with.
    Csr::from_der(&record.csr).map_err(|error| invalid_args(error.to_string()))?;
    let response = respond(request, &record);
    request.call().note_key(key);
    let commit = request.commit(changes.insert(&record).insert(&record.name));
    Charge::of(record.name.account, &record)
        .commit(core, commit)
        .await?;
    Ok(response)
}

fn respond(request: &Request<'_>, record: &AuthorityRecord) -> CreateCertificateAuthorityResponse {
    let response = CreateCertificateAuthorityResponse {
        certificate_authority_arn: Some(record.arn().into()),
    };
    request.call().note_resource(record.arn());
    request.call().note_response(recorded::output(&response));
    response
}
