//! IssueCertificate and GetCertificate, and the issuing that ACME shares with them.

use strongroom_audit::Value;
use strongroom_aws::acm_pca::CertificateAuthorityStatus::{
    Active, Disabled, Expired, PendingCertificate,
};
use strongroom_aws::acm_pca::{
    Arn, CertificateAuthorityStatus, GetCertificateRequest, GetCertificateResponse,
    IssueCertificateRequest, IssueCertificateResponse, IssueCertificateReturnValue,
};
use strongroom_aws::error::CertificateException;
use strongroom_aws::text::acm_pca as text;
use strongroom_aws::{pem, shape};
use strongroom_base::{UnixMillis, hex};
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::records::{Millis, Stored};
use strongroom_core::storage::repository::Changes;
use strongroom_core::usage::last_use::Use;
use strongroom_crypto::digest::sha256;
use strongroom_pki::validity::{Period, rfc3339};
use strongroom_pki::{CertificateRequest, Csr, Serial, SignatureAlgorithm, Summary, Template};
use strongroom_store::Expect;

use super::authority::{self, Authority};
use super::creation::TOKEN_LIFETIME;
use super::queries::Keyed;
use super::records::{AuthorityRecord, CertificateRecord, IssueRequestRecord};
use super::storage_quota::Charge;
use super::{compromised_keys, crls, invalid_args, keys};
use crate::acm_pca::queries::CertificateQueries;
use crate::acm_pca::queries::CertificateWrites;

/// The longest validity in the usage mode SHORT_LIVED_CERTIFICATE.
pub(crate) const SHORT_LIVED_SECONDS_MAX: i64 = 7 * 24 * 60 * 60;
/// The condition key of the template.
pub(crate) const TEMPLATE_KEY: &str = "acm-pca:templatearn";

// The limits of the names in an audit record.
const AUDITED_CHARS_MAX: usize = 500;
const AUDITED_NAMES_MAX: usize = 500;
const AUDITED_NAME_BYTES_MAX: usize = 20 << 10;

/// AWS Private CA API, IssueCertificate.
pub(super) struct IssueCertificate;

impl Operation for IssueCertificate {
    type Input = IssueCertificateRequest;
    type Output = IssueCertificateResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        let target = || authority::target(&input.certificate_authority_arn);
        match returns_certificate(input) {
            true => vec![target(), target()],
            false => vec![target()],
        }
    }

    fn condition_keys<'i>(input: &'i Self::Input, index: usize, keys: &mut Keys<'i>) {
        if index == 0 {
            keys.one(TEMPLATE_KEY, template_arn(input));
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let authority = authority::find(call, input.certificate_authority_arn.as_str())?;
        call.note_resource(authority.record.arn());
        let token = Token::of(call, &authority.record, input)?;
        let id = &authority.record.name.id;
        let earlier = match token.as_ref().and_then(Token::earlier_serial) {
            Some(serial) => call.core.records.certificate(id, serial)?,
            None => None,
        };
        let certificate = match earlier {
            Some(certificate) => {
                note_certificate(call, &authority.record, Serial(certificate.serial));
                certificate
            }
            None => {
                let (certificate, mut changes) = issue_requested(call, &authority, input).await?;
                if let Some(token) = token {
                    changes = token.save(changes, &certificate);
                }
                let commit = request.commit(changes.insert(&certificate));
                Charge::of(call.caller.account, &certificate)
                    .commit(call.core, commit)
                    .await?;
                certificate
            }
        };
        let arn = authority.record.certificate_arn(Serial(certificate.serial));
        let content = returns_certificate(input).then(|| content(&authority.record, &certificate));
        let content = content.unwrap_or_default();
        Ok(IssueCertificateResponse {
            certificate_arn: Some(arn.into()),
            certificate: content.certificate,
            certificate_chain: content.certificate_chain,
        })
    }
}

/// AWS Private CA API, GetCertificate.
pub(super) struct GetCertificate;

impl Operation for GetCertificate {
    type Input = GetCertificateRequest;
    type Output = GetCertificateResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![authority::target(&input.certificate_authority_arn)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (core, input) = (request.core(), request.input());
        let record =
            authority::find(request.call(), input.certificate_authority_arn.as_str())?.record;
        let allowed = [PendingCertificate, Active, Disabled, Expired];
        record.require_status_or(core, &allowed, &text::no_issued_certificates(&record.arn()))?;
        let arn = input.certificate_arn.as_str();
        let serial = arn.rsplit('/').next().and_then(Serial::parse);
        let found = match serial.filter(|serial| record.certificate_arn(*serial) == arn) {
            Some(serial) => core.records.certificate(&record.name.id, serial)?,
            None => None,
        };
        let certificate = found.ok_or_else(|| {
            let message = format!("The CA has no certificate {arn}.");
            refuse_with(CertificateException::ResourceNotFound, message)
        })?;
        Ok(content(&record, &certificate))
    }
}

/// Signs a certificate. Returns its record, and changes that conflict if the CA or its key has
/// changed. The caller adds the record to them, and commits before it reveals the certificate.
pub(crate) async fn issue(
    call: &Call<'_>,
    authority: &Authority,
    request: &CertificateRequest<'_>,
) -> Result<(CertificateRecord, Changes), Failure> {
    let (core, record) = (call.core, &authority.record);
    let now = core.env.clock.now();
    check_authority(call, record, request, now)?;
    compromised_keys::refuse(core, record.name.account, request.csr).await?;
    let key = keys::usable(core, record)?;
    let serial = Serial::new(core.env.random_bytes());
    let issuer = match request.template.is_root() {
        true => record.issuer()?,
        false => record.active_issuer(core).await?,
    };
    let unsigned = request.draft(&issuer, serial, crls::url(record).as_deref())?;
    keys::wait_to_sign(core, &key).await?;
    let certificate = CertificateRecord {
        authority: record.name.id.clone(),
        serial: serial.0,
        expires: Millis(request.validity.not_after.saturating_mul(1000)),
        der: keys::sign(core, &key, &unsigned).await?,
        is_self_signed: request.template.is_root(),
        acme_account: None,
    };
    call.note_key(&key);
    note_certificate(call, record, serial);
    note_holder(call, &certificate.der)?;
    // Otherwise GetKeyLastUsage would report the key as unused.
    let used = Use {
        operation: "Sign",
        time: now.into(),
        event_id: &call.event_id,
        request_id: call.request_id,
    };
    core.last_uses
        .note(&key.name.account, used, std::slice::from_ref(&key.name));
    let changes = match record.unused_since {
        None => Changes::default().if_unchanged(authority),
        Some(_) => Changes::default().update(&Stored {
            version: authority.version,
            record: AuthorityRecord {
                unused_since: None,
                ..record.clone()
            },
        }),
    };
    Ok((certificate, changes.relying_on_key(&key)))
}

async fn issue_requested(
    call: &Call<'_>,
    authority: &Authority,
    input: &IssueCertificateRequest,
) -> Result<(CertificateRecord, Changes), Failure> {
    let key_type = authority::key_type(&authority.record.configuration()?)?;
    let now = call.core.env.clock.now().seconds();
    let request = CertificateRequest {
        template: Template::of_arn(call.region.partition(), &template_arn(input))?,
        algorithm: SignatureAlgorithm::new(input.signing_algorithm, key_type)?,
        validity: Period::new(&input.validity, input.validity_not_before.as_ref(), now)?,
        passthrough: input.api_passthrough.as_ref(),
        csr: &Csr::parse(&input.csr.0)?,
    };
    // The default start is backdated, and may precede that of a new CA.
    if input.validity_not_before.is_some() && !request.template.is_root() {
        let start = authority.record.issuer()?.validity.not_before;
        if request.validity.not_before < start {
            let start = rfc3339(start);
            let message = format!("ValidityNotBefore must not precede that of the CA, {start}.");
            return Err(invalid_args(message).into());
        }
    }
    issue(call, authority, &request).await
}

fn check_authority(
    call: &Call<'_>,
    record: &AuthorityRecord,
    request: &CertificateRequest<'_>,
    now: UnixMillis,
) -> Result<(), Failure> {
    let require = |allowed: &[CertificateAuthorityStatus]| {
        record.require_status_or(call.core, allowed, text::CANNOT_ISSUE)
    };
    if request.template.is_root() {
        if !record.is_root {
            return Err(invalid_args("Only a root CA can issue a root certificate.").into());
        }
        if record.is_disabled {
            return require(&[Active]);
        }
        return require(&[PendingCertificate, Active, Expired]);
    }
    require(&[Active])?;
    if record.is_short_lived && request.validity.not_after - now.seconds() > SHORT_LIVED_SECONDS_MAX
    {
        let message = "A CA for short-lived certificates issues them for at most 7 days.";
        return Err(invalid_args(message).into());
    }
    Ok(())
}

fn note_certificate(call: &Call<'_>, authority: &AuthorityRecord, serial: Serial) {
    let arn = authority.certificate_arn(serial);
    call.note_response(Value::texts([("certificateArn", arn.as_str())]));
}

/// Notes whose the certificate is. The audit log keeps that after its record is deleted.
pub(crate) fn note_holder(call: &Call<'_>, der: &[u8]) -> Result<(), Failure> {
    let summary = Summary::of_certificate(der)?;
    let shortened = |text: &String| text.chars().take(AUDITED_CHARS_MAX).collect::<String>();
    let mut bytes = 0;
    let names = summary.names.iter().take(AUDITED_NAMES_MAX).map(shortened);
    let names = names.take_while(|name| {
        bytes += name.len();
        bytes <= AUDITED_NAME_BYTES_MAX
    });
    let count = i64::try_from(summary.names.len()).unwrap_or(i64::MAX);
    let end = rfc3339(summary.validity.not_after);
    for (name, value) in [
        ("subject", Value::Text(shortened(&summary.subject))),
        (
            "subjectAlternativeNames",
            Value::List(names.map(Value::Text).collect()),
        ),
        ("subjectAlternativeNameCount", Value::Integer(count)),
        ("notAfter", Value::Text(end)),
        (
            "publicKeySha256",
            Value::Text(hex::encode(&summary.key_hash)),
        ),
    ] {
        call.note_additional(name, value);
    }
    Ok(())
}

fn content(authority: &AuthorityRecord, certificate: &CertificateRecord) -> GetCertificateResponse {
    GetCertificateResponse {
        certificate: Some(pem::encode(pem::CERTIFICATE, &certificate.der).into()),
        certificate_chain: (!certificate.is_self_signed).then(|| authority.path_pem(0).into()),
    }
}

fn returns_certificate(input: &IssueCertificateRequest) -> bool {
    input.return_values == Some(IssueCertificateReturnValue::Certificate)
}

/// Returns the template's ARN. Policies see the default one if the request has none.
fn template_arn(input: &IssueCertificateRequest) -> String {
    let partition = input.certificate_authority_arn.as_str().split(':').nth(1);
    let default = || Template::default_arn(partition.unwrap_or_default());
    (input.template_arn.clone()).map_or_else(default, Arn::into_string)
}

/// The idempotency token of a request, bound to all of its parameters.
struct Token {
    hash: [u8; 32],
    now: UnixMillis,
    earlier: Option<Stored<IssueRequestRecord>>,
}

impl Token {
    fn of(
        call: &Call<'_>,
        authority: &AuthorityRecord,
        input: &IssueCertificateRequest,
    ) -> Result<Option<Self>, Failure> {
        if input.idempotency_token.is_none() {
            return Ok(None);
        }
        let hash = sha256(&[&shape::encode(input)]);
        Ok(Some(Self {
            hash,
            now: call.core.env.clock.now(),
            earlier: call
                .core
                .records
                .keyed(&[authority.name.id.as_bytes(), &hash])?,
        }))
    }

    fn earlier_serial(&self) -> Option<Serial> {
        let record = &self.earlier.as_ref()?.record;
        (self.now < record.expires.into()).then_some(Serial(record.serial))
    }

    fn save(self, changes: Changes, certificate: &CertificateRecord) -> Changes {
        let record = IssueRequestRecord {
            authority: certificate.authority.clone(),
            hash: self.hash,
            expires: self.now.plus(TOKEN_LIFETIME).into(),
            serial: certificate.serial,
        };
        let expect = (self.earlier).map_or(Expect::Absent, |stored| Expect::At(stored.version));
        changes.put(record.store_name(), expect, &record)
    }
}
