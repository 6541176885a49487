//! Signing certificates of users and of the account's root. Those of users identify KMIP clients.

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::iam::{
    self as wire, BooleanType, CertificateIdType, CertificateListType, DateType,
    DeleteSigningCertificateRequest, ListSigningCertificatesRequest,
    ListSigningCertificatesResponse, MarkerType, MaxItemsType, ResponseMarkerType,
    SigningCertificate, UpdateSigningCertificateRequest, UploadSigningCertificateRequest,
    UploadSigningCertificateResponse,
};
use strongroom_aws::kmip::SPACE_TAG;
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::iam::credentials as text;
use strongroom_base::{Env, UnixMillis};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::accounts::new_unique_id;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_crypto::digest::sha256;
use strongroom_store::Expect;
use x509_cert::Certificate;
use x509_cert::der::Decode;

use super::{check_status, status};
use crate::certificate_index::CertificateIndex;
use crate::inputs::{Lists, lists};
use crate::owners::Owner;
use crate::queries::{CredentialQueries, CredentialWrites};
use crate::records::SigningCertificateRecord;
use crate::{in_turn, over_quota, pages};

/// IAM User Guide, "IAM and AWS STS quotas": signing certificates of a user.
pub(crate) const CERTIFICATES_MAX: usize = 2;
/// The letters of a certificate's id.
const ID_LENGTH: usize = 32;

lists! {
    ListSigningCertificatesRequest ListSigningCertificatesResponse certificates: Vec<SigningCertificate> = CertificateListType;
}

impl Owner {
    fn certificates(
        &self,
        call: &Call<'_>,
    ) -> Result<Vec<Stored<SigningCertificateRecord>>, Failure> {
        call.core
            .records
            .signing_certificates(self.in_records(call))
    }

    /// As records of certificates name it.
    fn in_records<'o>(&'o self, call: &'o Call<'_>) -> &'o str {
        let user = self.user_id().map(String::as_str);
        user.unwrap_or(call.caller.account.as_str())
    }

    /// Its certificate with this id. Errors: NoSuchEntity.
    fn certificate(
        &self,
        call: &Call<'_>,
        id: &CertificateIdType,
    ) -> Result<Stored<SigningCertificateRecord>, Failure> {
        let mut all = self.certificates(call)?.into_iter();
        let one = all.find(|known| known.record.id == id.as_str());
        one.ok_or_else(|| {
            let text = text::no_such_certificate(id.as_str());
            refuse_with(QueryException::NoSuchEntity, text)
        })
    }
}

fn shown(owner: &Owner, record: &SigningCertificateRecord) -> SigningCertificate {
    SigningCertificate {
        user_name: owner.name().into(),
        certificate_id: record.id.as_str().into(),
        certificate_body: record.body.as_str().into(),
        status: status(record.inactive),
        upload_date: Some(DateType(record.uploaded.into())),
    }
}

/// Whether the root of the caller's account has any.
pub(crate) fn root_has_any(call: &Call<'_>) -> Result<bool, Failure> {
    let root = call.caller.account.as_str();
    Ok(!call.core.records.signing_certificates(root)?.is_empty())
}

/// The DER of a certificate in PEM that is valid at `now`. Errors: MalformedCertificate.
fn read(body: &str, now: UnixMillis) -> Result<CertificateDer<'static>, Refusal> {
    let malformed = |text| Refusal::new(QueryException::MalformedCertificate, text);
    let der = CertificateDer::from_pem_slice(body.as_bytes());
    let der = der.map_err(|_| malformed(text::MALFORMED_CERTIFICATE))?;
    let parsed = Certificate::from_der(&der);
    let parsed = parsed.map_err(|_| malformed(text::MALFORMED_CERTIFICATE))?;
    let validity = parsed.tbs_certificate().validity();
    let now = u64::try_from(now.seconds()).unwrap_or_default();
    let from = validity.not_before.to_unix_duration().as_secs();
    let until = validity.not_after.to_unix_duration().as_secs();
    match (from..=until).contains(&now) {
        true => Ok(der),
        false => Err(malformed(text::CERTIFICATE_NOT_VALID_NOW)),
    }
}

fn new_id(env: &Env) -> String {
    let letters = [new_unique_id(env, ""), new_unique_id(env, "")].concat();
    letters.chars().take(ID_LENGTH).collect()
}

/// IAM API, UploadSigningCertificate; without a name, of who calls. Errors: DuplicateCertificate, LimitExceeded,
/// MalformedCertificate, NoSuchEntity.
pub(super) struct UploadSigningCertificate;

impl Operation for UploadSigningCertificate {
    type Input = UploadSigningCertificateRequest;
    type Output = UploadSigningCertificateResponse;

    fn targets(input: &UploadSigningCertificateRequest) -> Vec<Target<'_>> {
        Owner::targets(input.user_name.as_ref())
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<UploadSigningCertificateResponse, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let (call, input) = (request.call(), request.input());
        let now = call.core.env.clock.now();
        let body = input.certificate_body.as_str();
        let der = read(body, now)?;
        let owner = Owner::find(call, input.user_name.as_ref())?;
        let known = owner.certificates(call)?;
        let mut known_ders = known.iter();
        if known_ders.any(|known| is_certificate(&known.record.body, &der)) {
            let text = text::DUPLICATE_CERTIFICATE;
            return Err(refuse_with(QueryException::DuplicateCertificate, text));
        }
        if known.len() >= CERTIFICATES_MAX {
            return Err(over_quota("SigningCertificatesPerUser", CERTIFICATES_MAX));
        }
        require_unique_for_kmip(call, &owner, &der).await?;
        let record = SigningCertificateRecord {
            owner: owner.in_records(call).to_owned(),
            id: new_id(&call.core.env),
            body: body.to_owned(),
            inactive: false,
            uploaded: now.into(),
        };
        let answer = UploadSigningCertificateResponse {
            certificate: shown(&owner, &record),
        };
        call.note_response(recorded::output(&answer));
        request
            .commit(Changes::default().put_signing_certificate(Expect::Absent, &record))
            .await?;
        Ok(answer)
    }
}

/// The oldest upload identifies a KMIP client, so with another user's certificate it would store
/// its keys in that user's space. Errors: DuplicateCertificate.
async fn require_unique_for_kmip(
    call: &Call<'_>,
    owner: &Owner,
    der: &[u8],
) -> Result<(), Failure> {
    let Owner::User(user) = owner else {
        return Ok(());
    };
    let (records, tags) = (&call.core.records, &user.record.tags);
    let is_client = tags
        .iter()
        .any(|tag| tag.key.eq_ignore_ascii_case(SPACE_TAG));
    if !is_client {
        return Ok(());
    }
    let fingerprint = sha256(&[der]);
    let uploads = records
        .view::<CertificateIndex>(&())
        .await?
        .uploads(&fingerprint);
    for upload in uploads {
        let other = records.user_with_id(&upload.owner)?;
        if other.is_some_and(|other| other.record.entity.account == call.caller.account) {
            let message = "Another user has this certificate. Give each KMIP client its own.";
            return Err(refuse_with(QueryException::DuplicateCertificate, message));
        }
    }
    Ok(())
}

fn is_certificate(body: &str, der: &CertificateDer<'_>) -> bool {
    CertificateDer::from_pem_slice(body.as_bytes()).is_ok_and(|known| known == *der)
}

/// IAM API, ListSigningCertificates, oldest first; without a name, of who calls. Errors: NoSuchEntity.
pub(super) struct ListSigningCertificates;

impl Operation for ListSigningCertificates {
    type Input = ListSigningCertificatesRequest;
    type Output = ListSigningCertificatesResponse;

    fn targets(input: &ListSigningCertificatesRequest) -> Vec<Target<'_>> {
        Owner::targets(input.user_name.as_ref())
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<ListSigningCertificatesResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let owner = Owner::find(call, input.user_name.as_ref())?;
        let page = pages::of_list(input, owner.certificates(call)?, |one| {
            pages::oldest_first(one.record.uploaded, &one.record.id)
        })?;
        Ok(page.answer::<ListSigningCertificatesRequest>(|all| {
            all.iter().map(|one| shown(&owner, &one.record)).collect()
        }))
    }
}

/// IAM API, UpdateSigningCertificate; without a name, of who calls. Errors: InvalidInput, NoSuchEntity.
pub(super) struct UpdateSigningCertificate;

impl Operation for UpdateSigningCertificate {
    type Input = UpdateSigningCertificateRequest;
    type Output = NoOutput;

    fn check(input: &UpdateSigningCertificateRequest) -> Result<(), Refusal> {
        check_status(input.status)
    }

    fn targets(input: &UpdateSigningCertificateRequest) -> Vec<Target<'_>> {
        Owner::targets(input.user_name.as_ref())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let (call, input) = (request.call(), request.input());
        let owner = Owner::find(call, input.user_name.as_ref())?;
        let mut one = owner.certificate(call, &input.certificate_id)?;
        one.record.inactive = input.status != wire::StatusType::Active;
        // Only deactivation may use the store's reserve.
        if !one.record.inactive {
            call.core.check_room()?;
        }
        let expect = Expect::At(one.version);
        request
            .commit(Changes::default().put_signing_certificate(expect, &one.record))
            .await?;
        Ok(NoOutput)
    }
}

/// IAM API, DeleteSigningCertificate; without a name, of who calls. Errors: NoSuchEntity.
pub(super) struct DeleteSigningCertificate;

impl Operation for DeleteSigningCertificate {
    type Input = DeleteSigningCertificateRequest;
    type Output = NoOutput;

    fn targets(input: &DeleteSigningCertificateRequest) -> Vec<Target<'_>> {
        Owner::targets(input.user_name.as_ref())
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let (call, input) = (request.call(), request.input());
        let owner = Owner::find(call, input.user_name.as_ref())?;
        let one = owner.certificate(call, &input.certificate_id)?;
        request
            .commit(Changes::default().delete_signing_certificate(&one))
            .await?;
        Ok(NoOutput)
    }
}
