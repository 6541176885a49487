//! Looks up the resource of a question for authorization. It must belong to the caller's account.

use strongroom_aws::error::KmsException;
use strongroom_aws::text::Where;
use strongroom_policy::Arn;

use crate::access::authorize::{Entity, NamedResource, Requester, Target, Thing, Verdict, secrets};
use crate::access::resolve::{self, Naming, Reference};
use crate::call::Call;
use crate::failure::{Failure, refuse_with};
use crate::storage::key::alias_arn;
use crate::storage::records::TagRecord;

/// Stands for actions that have no resource.
pub(super) const NONE: &str = "*";

/// Returns the target for a key ID, an alias, an ARN or [`NONE`].
pub(super) fn target(reference: &str) -> Target<'_> {
    Target::Entity(Entity::Named(reference, look_up))
}

/// Requires the call's permission on the resource that was evaluated, because an alias may have
/// been moved to another key since the call was authorized.
pub(super) fn require_permission(call: &Call<'_>, evaluated: &str) -> Result<(), Failure> {
    let NamedResource { arn, tags, .. } = look_up(call, evaluated)?;
    let requester = Requester::of_call(call)?;
    for action in call.op.actions {
        let verdict = requester.decide(action, &Thing::Own(&arn, &tags), &|_| {})?;
        if let Verdict::Denied(denied) = verdict {
            return Err(requester.refusal(action, Where::Resource(&arn), &denied));
        }
    }
    Ok(())
}

fn look_up(call: &Call<'_>, reference: &str) -> Result<NamedResource, Failure> {
    if reference == NONE {
        return Ok(untagged(reference));
    }
    let Ok(arn) = reference.parse::<Arn>() else {
        return key(call, reference);
    };
    require_in_scope(call, &arn)?;
    match arn.service() {
        "kms" => key(call, reference),
        "secretsmanager" => secret(call, reference),
        _ => Ok(untagged(reference)),
    }
}

fn require_in_scope(call: &Call<'_>, arn: &Arn) -> Result<(), Failure> {
    let account = call.caller.account;
    let is_own = match (arn.service(), arn.account()) {
        ("s3", _) => {
            let name = arn.resource().split('/').next().unwrap_or_default();
            let bucket = call.kms.records.bucket(name)?;
            bucket.is_none_or(|bucket| bucket.record.account == account)
        }
        ("iam", "aws") => true,
        (_, owner) => owner == account.as_str(),
    };
    if !is_own {
        let text = "The resource belongs to another account. Its policies cannot be shown to this \
                    account; an operator can run `strongroom explain`.";
        return Err(refuse_with(KmsException::Validation, text));
    }
    match arn.region() {
        "" => Ok(()),
        region if region == call.region.as_str() => Ok(()),
        region => {
            let text = format!("The resource is in {region}. Sign the request for that Region.");
            Err(refuse_with(KmsException::Validation, text))
        }
    }
}

/// An alias stands for its key, so that it cannot bypass a Deny on that key.
fn key(call: &Call<'_>, text: &str) -> Result<NamedResource, Failure> {
    let reference = Reference::parse(text, Naming::KeyOrAlias, &call.caller, &call.region)?;
    match (resolve::key(&call.kms.records, &reference), reference) {
        (Ok(key), _) => Ok(existing(call, &key.arn, &key.record.tags)),
        (Err(Failure::Refused(_)), Reference::Key(name)) => Ok(untagged(&name.arn())),
        (Err(Failure::Refused(_)), Reference::Alias(alias)) => Ok(untagged(&alias_arn(
            &alias.region,
            &alias.account,
            &alias.name,
        ))),
        (Err(failure), _) => Err(failure),
    }
}

fn secret(call: &Call<'_>, arn: &str) -> Result<NamedResource, Failure> {
    let place = (call.caller.account, &call.region);
    Ok(match secrets::look_up(call.kms, place, arn)? {
        Some(secret) => existing(call, &secret.arn, &secret.record.tags),
        None => untagged(arn),
    })
}

/// Also lists the resource in the call's audit record.
fn existing(call: &Call<'_>, arn: &str, tags: &[TagRecord]) -> NamedResource {
    call.note_resource(arn.to_owned());
    NamedResource {
        tags: tags.to_vec(),
        ..untagged(arn)
    }
}

fn untagged(arn: &str) -> NamedResource {
    NamedResource {
        arn: arn.to_owned(),
        tags: Vec::new(),
        shared: None,
    }
}
