//! Certificate revocation lists. They are not stored: each node builds its own from the revocation
//! records, and keeps it until a revocation, a change of the CA, or half of its lifetime.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use http::uri::Authority as Host;
use strongroom_aws::acm_pca::{
    Boolean, CrlConfiguration, CrlDistributionPointExtensionConfiguration, CrlType, Integer1To5000,
    OcspConfiguration, RevocationConfiguration,
};
use strongroom_aws::error::Refusal;
use strongroom_base::UnixMillis;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::threads::queue::Party;
use strongroom_core::threads::scope;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_pki::crl;
use strongroom_pki::validity::{BACKDATING_SECONDS, Period};

use super::authority::{self, Authority};
use super::crl_entries::Entries;
use super::records::{AuthorityRecord, CrlSettingsRecord};
use super::{invalid_args, keys};
use crate::acm_pca::queries::CertificateQueries;

const DAYS_DEFAULT: u16 = 7;
const DAY_SECONDS: i64 = 24 * 60 * 60;

/// A signed CRL.
#[derive(Clone)]
pub struct Crl {
    /// The CRL in DER.
    pub der: Bytes,
    /// thisUpdate and nextUpdate.
    pub period: Period,
    number: u128,
    inputs: Inputs,
}

/// The state from which a CRL is built, read before the build.
#[derive(Clone, Copy)]
struct Inputs {
    /// The version of the CA's record.
    version: u64,
    /// The revision of its revocations.
    revision: u64,
}

/// The handling of an outdated CRL that was signed in the current second. Clients such as NSS replace
/// a CRL only with one whose thisUpdate is later.
#[derive(Clone, Copy)]
pub(super) enum SameSecond {
    /// Wait for the next second, and replace it.
    Wait,
    /// Return it unchanged.
    Keep,
}

/// The slot of each CA, by id. It is locked during a build.
#[derive(Default)]
struct Crls(Mutex<HashMap<String, Arc<tokio::sync::Mutex<Slot>>>>);

#[derive(Default)]
struct Slot {
    latest: Option<Crl>,
    entries: Entries,
}

/// Converts a RevocationConfiguration. Errors: InvalidArgsException.
pub(super) fn settings(
    configuration: Option<&RevocationConfiguration>,
) -> Result<Option<CrlSettingsRecord>, Refusal> {
    let ocsp = configuration.and_then(|it| it.ocsp_configuration.as_ref());
    if ocsp.is_some_and(|ocsp| ocsp.enabled.0 || ocsp.ocsp_custom_cname.is_some()) {
        return Err(invalid_args("OCSP is not supported. Use a CRL."));
    }
    match configuration.and_then(|it| it.crl_configuration.as_ref()) {
        Some(crl) if crl.enabled.0 => enabled_settings(crl).map(Some),
        Some(crl) if *crl != disabled() => Err(invalid_args(
            "A CrlConfiguration that is not enabled must have no other member.",
        )),
        _ => Ok(None),
    }
}

/// Returns the RevocationConfiguration of these settings.
pub(super) fn describe(settings: Option<&CrlSettingsRecord>) -> RevocationConfiguration {
    let enabled = |settings: &CrlSettingsRecord| CrlConfiguration {
        enabled: Boolean(true),
        expiration_in_days: Some(Integer1To5000(settings.days.into())),
        custom_cname: settings.host.as_deref().map(Into::into),
        crl_distribution_point_extension_configuration: settings.omits_extension.then_some(
            CrlDistributionPointExtensionConfiguration {
                omit_extension: Boolean(true),
            },
        ),
        ..disabled()
    };
    RevocationConfiguration {
        crl_configuration: Some(settings.map_or_else(disabled, enabled)),
        ocsp_configuration: Some(OcspConfiguration {
            enabled: Boolean(false),
            ocsp_custom_cname: None,
        }),
    }
}

/// Returns the CRL distribution point for the certificates of `authority`.
pub(super) fn url(authority: &AuthorityRecord) -> Option<String> {
    let settings = authority.crl.as_ref().filter(|it| !it.omits_extension)?;
    let (host, id) = (settings.host.as_ref()?, &authority.name.id);
    Some(format!("http://{host}/crl/{id}.crl"))
}

/// Returns the CRL of the CA with this id, if there is such a CA and it publishes one.
pub async fn of_id(core: &Core, id: &str) -> Result<Option<Crl>, Failure> {
    let Some(name) = core.records.authority_name(id)? else {
        return Ok(None);
    };
    let Some(authority) = authority::read(core, &name)? else {
        return Ok(None);
    };
    // Anyone may ask, but only the CA's account and time make a CRL outdated. As a revocation, the
    // build does not keep its slot locked behind the account's ordinary calls.
    let building = pin!(current(core, &authority, SameSecond::Wait));
    scope::run(Party::Revocations(name.account), building).await
}

/// Returns the CRL of `authority`, if it publishes one. While its key is unusable, the last CRL is
/// returned until that expires.
pub(super) async fn current(
    core: &Core,
    authority: &Authority,
    same_second: SameSecond,
) -> Result<Option<Crl>, Failure> {
    let (crls, record) = (core.extensions.get::<Crls>(), &authority.record);
    let is_published = !record.path.is_empty() && record.restorable_until.is_none();
    let Some(settings) = record.crl.as_ref().filter(|_| is_published) else {
        locked(&crls.0).remove(&record.name.id);
        return Ok(None);
    };
    let slot = Arc::clone(locked(&crls.0).entry(record.name.id.clone()).or_default());
    // Read before the wait, so that requests that arrive during one build share the next.
    let inputs = Inputs::of(core, authority);
    let mut slot = slot.lock().await;
    let Slot { latest, entries } = &mut *slot;
    let now = core.env.clock.now().seconds();
    if latest.as_ref().is_some_and(|crl| crl.is_fresh(inputs, now)) {
        return Ok(latest.clone());
    }
    if latest.as_ref().is_some_and(|crl| crl.signed() == now) {
        match same_second {
            SameSecond::Wait => wait_until_after(core, now).await,
            SameSecond::Keep => return Ok(latest.clone()),
        }
    }
    let previous_number = latest.as_ref().map_or(0, |crl| crl.number);
    match build(core, authority, settings, entries, previous_number).await {
        Ok(crl) => *latest = Some(crl),
        Err(Failure::Refused(_)) if latest.as_ref().is_some_and(|it| now < it.period.not_after) => {
        }
        Err(failure) => return Err(failure),
    }
    Ok(latest.clone())
}

impl Inputs {
    fn of(core: &Core, authority: &Authority) -> Self {
        Self {
            version: authority.version,
            revision: core.records.revision(&authority.record.name.id),
        }
    }
}

impl Crl {
    /// Returns the second in which it was signed.
    fn signed(&self) -> i64 {
        self.period.not_before + BACKDATING_SECONDS
    }

    /// Returns the second from which it is replaced.
    pub(super) fn renewal_time(&self) -> i64 {
        self.signed().midpoint(self.period.not_after)
    }

    fn is_fresh(&self, inputs: Inputs, now: i64) -> bool {
        self.inputs.version >= inputs.version
            && self.inputs.revision >= inputs.revision
            && (self.signed()..self.renewal_time()).contains(&now)
    }
}

async fn build(
    core: &Core,
    authority: &Authority,
    settings: &CrlSettingsRecord,
    entries: &mut Entries,
    previous_number: u128,
) -> Result<Crl, Failure> {
    let record = &authority.record;
    let key = keys::usable(core, record)?;
    let inputs = Inputs::of(core, authority);
    // Nodes share no counter, so the number is the time, with random low bits against ties.
    let started = u128::from(core.env.clock.now().0.unsigned_abs());
    let number = (started << 32) | u128::from(u32::from_be_bytes(core.env.random_bytes()));
    let number = number.max(previous_number + 1);
    let lifetime = i64::from(settings.days) * DAY_SECONDS;
    entries.update(core, authority, lifetime).await?;
    // Another node may have signed a CRL earlier in the second of the newest revocation.
    let second = core.env.clock.now().seconds();
    if core.nodes().is_some() && entries.iter().any(|entry| entry.revoked_at == second) {
        wait_until_after(core, second).await;
        entries.update(core, authority, lifetime).await?;
    }
    let now = core.env.clock.now().seconds();
    let period = Period {
        not_before: now - BACKDATING_SECONDS,
        not_after: now + lifetime,
    };
    let (issuer, algorithm) = (record.issuer()?, record.default_algorithm()?);
    let lent = std::mem::take(entries);
    let encoding = tokio::task::spawn_blocking(move || {
        let unsigned = crl::draft(&issuer, algorithm, number, period, lent.iter()).ok()?;
        Some((unsigned.digest(), unsigned, lent))
    });
    let encoded = encoding.await.map_err(|_| Cause::Task("encoding a CRL"))?;
    let (digest, unsigned, returned) = encoded.ok_or(Cause::Encoding("a CRL"))?;
    *entries = returned;
    keys::wait_to_sign(core, &key).await?;
    let signature = keys::sign_digest(core, &key, algorithm, &digest).await?;
    let der = unsigned.with_signature(&signature);
    Ok(Crl {
        der: der.map_err(|_| Cause::Encoding("a CRL"))?.into(),
        period,
        number,
        inputs,
    })
}

async fn wait_until_after(core: &Core, second: i64) {
    tokio::time::sleep(UnixMillis((second + 1) * 1000).since(core.env.clock.now())).await;
}

fn enabled_settings(crl: &CrlConfiguration) -> Result<CrlSettingsRecord, Refusal> {
    if crl.s3_bucket_name.is_some() || crl.s3_object_acl.is_some() || crl.custom_path.is_some() {
        return Err(invalid_args(
            "CRLs are served at http://CustomCname/crl/ID.crl, and not stored in S3. Omit \
             S3BucketName, S3ObjectAcl and CustomPath.",
        ));
    }
    if crl.crl_type == Some(CrlType::Partitioned) {
        return Err(invalid_args(
            "Partitioned CRLs are not supported. Use COMPLETE.",
        ));
    }
    let extension = crl.crl_distribution_point_extension_configuration.as_ref();
    let omits_extension = extension.is_some_and(|it| it.omit_extension.0);
    let host = crl.custom_cname.as_ref().map(|host| host.as_str());
    if !host.map_or(omits_extension, is_host) {
        return Err(invalid_args(
            "CustomCname must be the host at which clients reach the server's CRL listener, with \
             an optional port and without a scheme, such as pki.example.com:8080.",
        ));
    }
    let days = crl
        .expiration_in_days
        .and_then(|days| u16::try_from(days.0).ok());
    Ok(CrlSettingsRecord {
        days: days.unwrap_or(DAYS_DEFAULT),
        host: host.map(str::to_owned),
        omits_extension,
    })
}

fn is_host(text: &str) -> bool {
    text.parse::<Host>().is_ok_and(|parsed| {
        let port = parsed.port().map(|port| format!(":{port}"));
        !parsed.host().is_empty()
            && text == format!("{}{}", parsed.host(), port.unwrap_or_default())
    })
}

fn disabled() -> CrlConfiguration {
    CrlConfiguration {
        enabled: Boolean(false),
        expiration_in_days: None,
        custom_cname: None,
        s3_bucket_name: None,
        s3_object_acl: None,
        crl_distribution_point_extension_configuration: None,
        crl_type: None,
        custom_path: None,
    }
}
