//! Clients: IAM users who are identified by a signing certificate.

use strongroom_aws::kmip::KmipException::{AuthenticationNotSuccessful, PermissionDenied};
use strongroom_aws::kmip::{Client, SPACE_TAG};
use strongroom_aws::time::iso8601;
use strongroom_base::command::Command;
use strongroom_base::id::AccountId;
use strongroom_base::{UnixMillis, hex};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with, skip_damage};
use strongroom_core::identity::{Caller, Identity};
use strongroom_core::threads::aside::aside;
use strongroom_core::unsealed::Core;
use strongroom_health::{Condition, EXPIRY_NOTICE, Finding, OCCURRENCES_MAX};
use strongroom_service_iam::certificate_index::CertificateIndex;

use crate::records::Space;
use crate::tables;

/// Precedes the certificate's id, which takes the place of an access key in a client's calls.
pub(crate) const CREDENTIAL_PREFIX: &str = "X509-";
const SPACE_BYTES_MAX: usize = 64;

/// Returns the user of `account` who has the certificate of `client`.
pub async fn authenticate(
    core: &Core,
    account: AccountId,
    client: &Client,
) -> Result<Caller, Failure> {
    let refuse = |fault: &str| {
        let fingerprint = hex::encode(&client.fingerprint);
        let message =
            format!("The certificate with the SHA-256 fingerprint {fingerprint} {fault}.");
        Err(refuse_with(AuthenticationNotSuccessful, message))
    };
    let uploads = core
        .records
        .view::<CertificateIndex>(&())
        .await?
        .uploads(&client.fingerprint);
    for upload in uploads {
        let user = core.records.user_with_id(&upload.owner)?;
        let Some(user) = user.filter(|user| user.record.entity.account == account) else {
            continue;
        };
        let now = core.env.clock.now();
        return if !upload.is_active {
            refuse("is inactive. Activate it with `aws iam update-signing-certificate`")
        } else if now > upload.not_after {
            refuse("has expired. Replace it with `strongroom kmip renew`")
        } else {
            let credential = format!("{CREDENTIAL_PREFIX}{}", upload.id);
            Ok(Caller::user(user, credential, &client.region))
        };
    }
    refuse("is unknown. Add it to an IAM user with `aws iam upload-signing-certificate`")
}

/// Returns the space of the client that makes `call`. Fails for any other caller.
pub(crate) fn space(call: &Call<'_>) -> Result<Space, Failure> {
    let caller = &call.caller;
    let has_certificate = caller.access_key_id.starts_with(CREDENTIAL_PREFIX);
    let (Identity::User(user), true) = (&caller.identity, has_certificate) else {
        let message = "Only KMIP clients can call this operation. Connect to `strongroom kmip`.";
        return Err(refuse_with(AuthenticationNotSuccessful, message));
    };
    let name = caller.tag(SPACE_TAG).unwrap_or(&user.record.entity.name);
    if !is_space_name(name) {
        let message = format!("The user's tag {SPACE_TAG} must have the form of a user name.");
        return Err(refuse_with(PermissionDenied, message));
    }
    Ok(Space {
        account: caller.account,
        region: call.region.clone(),
        name: name.to_owned(),
    })
}

/// With a slash, a policy for one space would also cover others.
pub(crate) fn is_space_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"+=,.@_-".contains(&byte);
    (1..=SPACE_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed)
}

/// Updates the conditions `kmip_certificate_expiring` and `kmip_certificate_expired`.
pub(crate) async fn report_expiry(core: &Core) -> Result<(), Failure> {
    let now = core.env.clock.now();
    let expiring: Vec<_> = core
        .records
        .view::<CertificateIndex>(&())
        .await?
        .expiries()
        .filter_map(|(owner, expiries)| {
            // The client may never have received a newer certificate.
            let expiry = expiries.into_iter().min()?;
            (expiry <= now.plus(EXPIRY_NOTICE)).then(|| (owner.to_owned(), expiry))
        })
        .collect();
    let mut findings = Vec::new();
    for (owner, expiry) in expiring {
        findings.extend(skip_damage(finding(core, &owner, expiry, now))?.flatten());
        aside().await;
    }
    findings.truncate(OCCURRENCES_MAX);
    core.health.post("KMIP certificates", findings);
    Ok(())
}

/// Signing certificates have other uses, so only a user with a KMIP tag or with objects counts.
fn finding(
    core: &Core,
    owner: &str,
    expiry: UnixMillis,
    now: UnixMillis,
) -> Result<Option<Finding>, Failure> {
    let Some(user) = core.records.user_with_id(owner)? else {
        return Ok(None);
    };
    let (name, account) = (&user.record.entity.name, user.record.entity.account);
    let has_tag = user
        .record
        .tags
        .iter()
        .any(|tag| tag.key.to_ascii_lowercase().starts_with("kmip:"));
    let space = [account.as_str().as_bytes(), name.as_bytes()];
    if !has_tag && !core.records.has_any(tables::OBJECTS, &space)? {
        return Ok(None);
    }
    let (condition, verb) = match expiry < now {
        true => (Condition::KmipCertificateExpired, "expired"),
        false => (Condition::KmipCertificateExpiring, "expires"),
    };
    let date = iso8601(expiry);
    let finding = condition.found(
        format!("a certificate of the KMIP client {name} in account {account} {verb} at {date}"),
        format!(
            "give the client a new one from `{}`, which also prints the command that removes the old one",
            Command::strongroom("kmip renew").argument(name).option("output", "DIR").option("server-ca", "FILE")
        ),
    );
    Ok(Some(finding.in_account(account)))
}
