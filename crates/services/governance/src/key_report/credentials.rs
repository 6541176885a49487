//! The entries of a user's access keys and signing certificates.

use strongroom_aws::time::iso8601;
use strongroom_core::access::authorize::ResourceRef;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::UserRecord;
use strongroom_service_iam::credential_report::{Credential, Credentials};

use super::findings::{Finding, OLD_CREDENTIAL, ROOT_CREDENTIAL, UNDETERMINED, UNUSED_CREDENTIAL};
use super::model::{CredentialEntry, Scope, date_or_never};
use crate::permissions::may;

/// Returns the credentials of `user`, or those of the root for `None`.
pub(super) async fn read(
    call: &Call<'_>,
    scope: &Scope,
    user: Option<&UserRecord>,
) -> Result<Vec<CredentialEntry>, Failure> {
    let credentials = Credentials::read(call, user).await?;
    let owner = ResourceRef::Own(
        &credentials.arn,
        user.map(|user| user.tags.as_slice()).unwrap_or_default(),
    );
    let entry = |kind, list_action, credential: &Credential, idle: Option<Finding>| {
        let days = scope.days_since(credential.created.into());
        let findings = [
            user.is_none()
                .then(|| ROOT_CREDENTIAL.with("No IAM policy limits the root user.")),
            idle,
            (days > scope.rotation_days)
                .then(|| OLD_CREDENTIAL.with(format!("Created {days} days ago."))),
        ];
        // IAM's credential report has no IDs, and only the root can list its own.
        let is_listable = user.is_some() || call.caller.arn == credentials.arn;
        Ok::<_, Failure>(CredentialEntry {
            principal: credentials.arn.clone(),
            kind,
            id: (is_listable && may(call, list_action, &owner)?).then(|| credential.id.clone()),
            state: if credential.is_active {
                "Active"
            } else {
                "Inactive"
            },
            created: iso8601(credential.created.into()),
            last_used: None,
            findings: findings
                .into_iter()
                .flatten()
                .filter(|_| credential.is_active)
                .collect(),
        })
    };
    let mut entries = Vec::new();
    for key in &credentials.access_keys {
        let last_use = key.last_use.as_ref().map(|used| used.time.into());
        let idle = scope
            .idleness(last_use, key.created.into())
            .map(|detail| UNUSED_CREDENTIAL.with(detail))
            .or_else(|| scope.future_date(last_use, key.created.into()));
        entries.push(CredentialEntry {
            last_used: Some(date_or_never(last_use)),
            ..entry("access key", "iam:ListAccessKeys", key, idle)?
        });
    }
    for certificate in &credentials.certificates {
        let idle = scope
            .idleness(None, certificate.created.into())
            .map(|_| UNDETERMINED.with("The last use of a signing certificate is not recorded."))
            .or_else(|| scope.future_date(None, certificate.created.into()));
        entries.push(entry(
            "signing certificate",
            "iam:ListSigningCertificates",
            certificate,
            idle,
        )?);
    }
    Ok(entries)
}
