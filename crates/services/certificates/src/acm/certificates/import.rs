//! ImportCertificate.

use strongroom_audit::Value;
use strongroom_aws::acm::{
    CertificateKeyPairOrigin, ImportCertificateRequest, ImportCertificateResponse,
};
use strongroom_aws::error::{CertificateException, Refusal};
use strongroom_base::id::uuid;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::request::lock_and_reauthorize;
use strongroom_core::storage::records::Millis;
use strongroom_core::storage::repository::Changes;
use strongroom_pki::{Details, import_bundle};

use super::records::{ContentRecord, ManagedRecord};
use super::{private_key, reimport, sealing, store, tagging};
use crate::acm::{invalid, tags};
use crate::acm_pca::queries::CertificateWrites;
use crate::acm_pca::storage_quota::Charge;
use crate::acm_pca::{authority, issuance};

/// AWS Certificate Manager API, ImportCertificate.
pub(crate) struct ImportCertificate;

impl Operation for ImportCertificate {
    type Input = ImportCertificateRequest;
    type Output = ImportCertificateResponse;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        if input.certificate_arn.is_some() && input.tags.is_some() {
            let message = "Tagging is not permitted on re-import. Use AddTagsToCertificate.";
            return Err(Refusal::new(
                CertificateException::InvalidParameter,
                message,
            ));
        }
        tagging::check(input.tags.as_ref())
    }

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        match (&input.certificate_arn, &input.tags) {
            (Some(arn), _) => vec![store::target(arn)],
            (None, None) => vec![store::new_target()],
            (None, Some(_)) => vec![store::new_target(), store::new_target()],
        }
    }

    fn condition_keys<'i>(input: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        if input.certificate_arn.is_none() {
            let origin = CertificateKeyPairOrigin::CustomerProvided;
            keys.one(store::ORIGIN_KEY, origin.as_str());
        }
        tags::condition_keys(input.tags.as_ref(), keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let account = call.caller.account;
        let (_guard, request) =
            lock_and_reauthorize(request, store::CREATION_LOCK, &account).await?;
        let (record, changes, charge) = match &input.certificate_arn {
            Some(arn) => {
                let mut stored = store::find(call, arn)?;
                if stored.record.requested.is_some() {
                    return Err(invalid(
                        "Only an imported certificate can be reimported. Omit CertificateArn to \
                         import a new one.",
                    )
                    .into());
                }
                let earlier = Charge::of(account, &stored.record);
                let current = stored.record.details()?;
                stored.record.content = content(call, input, arn.as_str(), Some(&current)).await?;
                let charge = Charge::of(account, &stored.record).beyond(&earlier);
                let changes = Changes::default().update(&stored);
                (stored.record, changes, charge)
            }
            None => {
                store::admit(call, None).await?;
                let name = authority::name_in(call, uuid(&*call.core.env.random));
                let content = content(call, input, &store::arn(&name), None).await?;
                let record = ManagedRecord {
                    name,
                    created: content.obtained,
                    content,
                    tags: tags::records(input.tags.as_ref()),
                    requested: None,
                };
                let changes = Changes::default().insert(&record);
                let charge = Charge::of(account, &record);
                (record, changes, charge)
            }
        };
        let arn = record.arn();
        call.note_response(Value::texts([("certificateArn", arn.as_str())]));
        call.note_resource(arn.clone());
        let commit = request.commit(changes.with_key_material());
        charge.commit(call.core, commit).await?;
        record.sample(call.core);
        Ok(ImportCertificateResponse {
            certificate_arn: Some(arn.into()),
        })
    }
}

/// Validates the certificate, its chain and its key, and encrypts the key for the certificate `arn`.
/// Errors: ValidationException.
async fn content(
    call: &Call<'_>,
    input: &ImportCertificateRequest,
    arn: &str,
    replaced: Option<&Details>,
) -> Result<ContentRecord, Failure> {
    let refuse = |error: strongroom_pki::Error| invalid(error.to_string());
    let now = call.core.env.clock.now();
    let chain = input
        .certificate_chain
        .as_ref()
        .map(|chain| chain.0.as_slice());
    let path = import_bundle(&input.certificate.0, chain, now.seconds()).map_err(refuse)?;
    let own = path.first().map(Vec::as_slice).unwrap_or_default();
    let details = Details::of_certificate(own).map_err(refuse)?;
    let pair = private_key::read(input.private_key.0.expose())?;
    if pair.public != details.key {
        let subject = &details.subject_text;
        return Err(invalid(format!(
            "The private key does not match the certificate of {subject}."
        ))
        .into());
    }
    if let Some(replaced) = replaced {
        reimport::check(replaced, &details)?;
    }
    issuance::note_holder(call, own)?;
    call.note_additional("serialNumber", details.serial.into());
    let key = sealing::seal(call, arn, &pair.private).await?;
    Ok(ContentRecord {
        obtained: now.into(),
        expires: Millis(details.validity.not_after.saturating_mul(1000)),
        path: path.into_iter().map(Into::into).collect(),
        key,
    })
}
