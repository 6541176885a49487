//! The harm that changes of identities can do, and the commands that undo it.

mod administrators;
mod permissions;

use strongroom_core::failure::Failure;
use strongroom_core::harm::Harm::{Reachable, Unusable};
use strongroom_core::harm::{Declaration, Description, Subject, exposure, quote};
use strongroom_core::storage::repository::{EntityName, Repository};
use strongroom_policy::Grammar;

use administrators::Principal;

pub(crate) const PROMOTED: Declaration =
    Declaration::named(ADMINISTRATOR_ADDED, Reachable, |subject| {
        checked(subject, permissions::promotion)
    });
pub(crate) const POLICY_WIDENED: Declaration =
    Declaration::named(ADMINISTRATOR_ADDED, Reachable, |subject| {
        checked(subject, permissions::new_version)
    });
pub(crate) const TRUST_CHANGED: Declaration =
    Declaration::named(ADMINISTRATOR_ADDED, Reachable, |subject| {
        checked(subject, new_trust)
    });
pub(crate) const ADMINISTRATOR_UNBOUND: Declaration =
    Declaration::named(ADMINISTRATOR_ADDED, Reachable, |subject| {
        checked(subject, permissions::unbound_administrator)
    });
pub(crate) const BOUNDARY_REMOVED: Declaration = Declaration::new(Reachable, |subject| {
    checked(subject, permissions::lost_boundary)
});
pub(crate) const CREDENTIAL_ADDED: Declaration =
    Declaration::new(Reachable, |subject| checked(subject, new_credential));
pub(crate) const OPENED: Declaration = Declaration::named(exposure::OPENED, Reachable, |subject| {
    Some(Description::new(
        exposure::by_policy(subject, stored_trust(subject).as_deref())?,
        former_trust(subject),
    ))
});
pub(crate) const PROVIDER_TRUSTED: Declaration = Declaration::new(Reachable, trusted_provider);
pub(crate) const PROVIDER_REMOVED: Declaration = Declaration::new(Unusable, removed_provider);

const ADMINISTRATOR_ADDED: &str = "administrator_added";
/// A trust policy that admits nobody.
const CLOSED_TRUST: &str = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":{"AWS":"*"},"Action":"sts:AssumeRole"}]}"#;
const PROVIDER_OPTION: &str = "open-id-connect-provider-arn";

type Finding = Result<Option<Description>, Failure>;

/// Reports a change that `examine` cannot judge, and none that commits nothing.
fn checked(
    subject: &Subject<'_>,
    examine: fn(&Subject<'_>, &Repository) -> Finding,
) -> Option<Description> {
    let (records, unchecked) = (
        &subject.kms?.records,
        "A change of permissions could not be checked.",
    );
    // An audit record omits all parameters if they are too large, as with a padded policy.
    let is_omitted = !["userName", "groupName", "roleName", "policyArn"]
        .iter()
        .any(|name| subject.parameter(name).is_some());
    if is_omitted && subject.operation().contains("Policy") {
        return Some(Description::new(unchecked, None));
    }
    examine(subject, records).unwrap_or_else(|failure| {
        tracing::warn!(%failure, "cannot tell whether a change makes an administrator");
        Some(Description::new(unchecked, None))
    })
}

fn new_trust(subject: &Subject<'_>, records: &Repository) -> Finding {
    let name = subject.parameter("roleName").unwrap_or_default();
    let Some(role) = Principal::find(subject, records, "role", name)? else {
        return Ok(None);
    };
    let sentence =
        format!("The role {name}, which administers the account, has a new trust policy.");
    let is_reported = !exposure::allows_nothing_new(subject, stored_trust(subject).as_deref())
        && role.could_administer(records)?;
    Ok(is_reported.then(|| Description::new(sentence, former_trust(subject))))
}

fn stored_trust(subject: &Subject<'_>) -> Option<String> {
    let entity = EntityName::new(subject.record.account, subject.parameter("roleName")?);
    Some(
        subject
            .kms?
            .records
            .role(&entity)
            .ok()??
            .record
            .trust
            .clone(),
    )
}

fn new_credential(subject: &Subject<'_>, records: &Repository) -> Finding {
    let response = subject.record.response.as_ref();
    let answered = |object: &str, name: &str| response?.get(object)?.get(name)?.as_text();
    let mut name = subject.parameter("userName").map(str::to_owned);
    let (credential, undo) = match subject.operation() {
        "CreateAccessKey" => {
            name = name.or(answered("accessKey", "userName").map(str::to_owned));
            ("a new access key", answered("accessKey", "accessKeyId"))
        }
        "UpdateAccessKey" => {
            let id = subject.parameter("accessKeyId").unwrap_or_default();
            let is_activated = subject.parameter("status") == Some("Active");
            let Some(key) = records
                .access_key(id)?
                .filter(|key| is_activated && key.record.inactive)
            else {
                return Ok(None);
            };
            let user = key
                .record
                .user
                .as_deref()
                .map(|id| records.user_with_id(id));
            name = user
                .transpose()?
                .flatten()
                .map(|user| user.record.entity.name.clone());
            ("an access key that is active again", Some(id))
        }
        "EnableMFADevice" => ("a new MFA device", None),
        "UploadSigningCertificate" => {
            name = name.or(answered("certificate", "userName").map(str::to_owned));
            ("a new signing certificate", None)
        }
        _ => ("a new password or sign-in setting", None),
    };
    let Some(name) = name else {
        return Ok(Some(Description::new(
            format!("The root user has {credential}."),
            None,
        )));
    };
    let Some(user) = Principal::find(subject, records, "user", &name)? else {
        return Ok(None);
    };
    let undo = undo.map(|id| {
        let options = [
            ("user-name", name.as_str()),
            ("access-key-id", id),
            ("status", "Inactive"),
        ];
        subject.aws("iam update-access-key", &options)
    });
    let sentence = format!("The user {name}, who administers the account, has {credential}.");
    Ok(user
        .administers(records)?
        .then(|| Description::new(sentence, undo).naming([name.as_str()])))
}

/// Returns the command that gives a role its former trust policy, or closes a new one.
fn former_trust(subject: &Subject<'_>) -> Option<String> {
    let name = subject.parameter("roleName")?;
    let entity = EntityName::new(subject.record.account, name);
    let policy = match subject.kms?.records.role(&entity).ok()? {
        Some(role) => subject.shown_policy(&role.record.trust, Grammar::Trust)?,
        None => CLOSED_TRUST.to_owned(),
    };
    Some(subject.aws(
        "iam update-assume-role-policy",
        &[("role-name", name), ("policy-document", &policy)],
    ))
}

fn trusted_provider(subject: &Subject<'_>) -> Option<Description> {
    subject.kms?;
    let (arn, name) = provider(subject)?;
    let (event, undo) = match (subject.operation(), subject.parameter("clientID")) {
        ("CreateOpenIDConnectProvider", _) => (
            "was added".to_owned(),
            Some(subject.aws(
                "iam delete-open-id-connect-provider",
                &[(PROVIDER_OPTION, arn)],
            )),
        ),
        (_, Some(id)) => (
            format!("now accepts tokens for {id}"),
            with_client_id(
                subject,
                "iam remove-client-id-from-open-id-connect-provider",
                arn,
                id,
            ),
        ),
        (_, None) => ("has new thumbprints".to_owned(), None),
    };
    Some(Description::new(format!("The identity provider {name} {event}."), undo).naming([name]))
}

fn removed_provider(subject: &Subject<'_>) -> Option<Description> {
    subject.kms?;
    let (arn, name) = provider(subject)?;
    let description = match subject.parameter("clientID") {
        Some(id) => Description::new(
            format!("The identity provider {name} no longer accepts tokens for {id}."),
            with_client_id(
                subject,
                "iam add-client-id-to-open-id-connect-provider",
                arn,
                id,
            ),
        ),
        None => Description::new(
            format!("The identity provider {name} was deleted. Its logins fail."),
            None,
        ),
    };
    Some(description.naming([name]))
}

/// Returns the ARN of the call's identity provider, and its issuer without the scheme.
fn provider<'s>(subject: &'s Subject<'_>) -> Option<(&'s str, &'s str)> {
    const MEMBER: &str = "openIDConnectProviderArn";
    let arn = subject.parameter(MEMBER).or(subject.response(MEMBER))?;
    Some((arn, arn.split_once('/').map_or(arn, |(_, issuer)| issuer)))
}

/// As the value of an option, an ID such as `file://…` or `https://…` would make the AWS CLI send
/// the content of that place. In JSON it stays text.
fn with_client_id(subject: &Subject<'_>, words: &str, arn: &str, id: &str) -> Option<String> {
    let is_plain = |byte: u8| byte.is_ascii_graphic() && !b"\"\\<`".contains(&byte);
    let input = format!(r#"{{"ClientID":"{id}"}}"#);
    // The CLI waives the required options only if this one is a word of its own.
    let command = subject.aws(words, &[(PROVIDER_OPTION, arn)]);
    let command = format!("{command} --cli-input-json {}", quote(&input));
    id.bytes().all(is_plain).then_some(command)
}
