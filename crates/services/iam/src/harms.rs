//! The harm that changes of identities can do, and the commands that undo it.

mod administrators;
mod permissions;
pub mod trusts;
mod undo;

use strongroom_core::catalog::Task;
use strongroom_core::harm::Harm::{Reachable, Unusable};
use strongroom_core::harm::reach::{Account, Unchecked};
use strongroom_core::harm::{Declaration, Description, Subject};
use strongroom_core::storage::records::EntityKind;
use strongroom_core::storage::repository::EntityName;

use administrators::Search;

/// Every operation that writes a user, group, role or policy is judged by the same search.
pub(crate) const PROMOTED: Declaration =
    Declaration::named("administrator_added", Reachable, |subject| {
        subject.found.cloned()
    })
    .after(permissions::promotion);
pub(crate) const UNDO: Declaration =
    Declaration::undo(|subject| Some(Description::undoing(undo::of_change(subject))));
pub(crate) const CREDENTIAL_ADDED: Declaration =
    Declaration::new(Reachable, |subject| subject.found.cloned()).after(credential);
pub(crate) const PROVIDER_TRUSTED: Declaration = Declaration::new(Reachable, trusted_provider);
pub(crate) const PROVIDER_REMOVED: Declaration = Declaration::new(Unusable, removed_provider);
pub(crate) const GIVEN: Declaration =
    Declaration::routine(Reachable, |subject| routine(subject, "got", "joined"));
pub(crate) const TAKEN: Declaration =
    Declaration::routine(Unusable, |subject| routine(subject, "lost", "left"));

const PROVIDER_OPTION: &str = "open-id-connect-provider-arn";

/// Says who got or lost a policy, or joined or left a group, with the verb for each case.
fn routine(subject: &Subject<'_>, of_policy: &str, of_group: &str) -> Option<Description> {
    let ((kind, name), given) = (undo::holder(subject), |name| subject.parameter(name));
    let sentence = match (given("policyArn"), given("policyName")) {
        (Some(arn), _) => {
            let policy = arn.rsplit('/').next()?;
            format!("The {kind} {name} {of_policy} the policy {policy}.")
        }
        (_, Some(policy)) => format!("The {kind} {name} {of_policy} the inline policy {policy}."),
        // As for `strongroom group`, so that a summary lists the change once.
        _ => format!("{name} {of_group} the group {}.", given("groupName")?),
    };
    subject
        .is_change()
        .then(|| Description::new(sentence, None))
}

fn credential<'s>(subject: &'s Subject<'s>) -> Task<'s, Option<Description>> {
    Box::pin(async move {
        let found = new_credential(subject, Account::of(subject)?).await;
        found.unwrap_or_else(|unchecked| {
            let sentence = format!(
                "Whether a new credential is an administrator's {}.",
                unchecked.report()
            );
            Some(Description::new(sentence, None))
        })
    })
}

async fn new_credential(
    subject: &Subject<'_>,
    account: Account<'_>,
) -> Result<Option<Description>, Unchecked> {
    let records = account.records;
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
        "UpdateSigningCertificate" if subject.parameter("status") != Some("Active") => {
            return Ok(None);
        }
        "UpdateSigningCertificate" => ("an activated signing certificate", None),
        _ => ("a new password or sign-in setting", None),
    };
    // Without a name, the call concerns the caller.
    let identity = &subject.record.identity;
    if name.is_none() && subject.operation() == "UpdateSigningCertificate" {
        name = identity
            .arn
            .rsplit_once('/')
            .map(|(_, name)| name.to_owned());
    }
    let Some(name) = name else {
        return Ok(Some(Description::new(
            format!("The root user has {credential}."),
            None,
        )));
    };
    let Some(user) = account.member(EntityKind::User, &EntityName::new(account.id, &name))? else {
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
    Ok(Search::new(account)
        .is_administrator(&user)
        .await?
        .then(|| Description::new(sentence, undo).naming([name.as_str()])))
}

fn trusted_provider(subject: &Subject<'_>) -> Option<Description> {
    subject.core?;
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
    subject.core?;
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
    let command = subject.aws(words, &[(PROVIDER_OPTION, arn), ("cli-input-json", &input)]);
    id.bytes().all(is_plain).then_some(command)
}
