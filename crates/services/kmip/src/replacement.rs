//! Moves spaces and objects from a replaced key to its successor. The material of an object is a
//! client's own key, and stays the same.

use serde_json::json;
use strongroom_aws::kmip::Text;
use strongroom_aws::shape::NoOutput;
use strongroom_aws::structure;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::dependents::moving::{Move, Progress};
use strongroom_core::failure::Failure;
use strongroom_core::request::direct::Request;
use strongroom_core::request::{self, lock_and_reauthorize};
use strongroom_policy::ArnParts;

use crate::authorization::note_names;
use crate::queries::{self, OBJECT_LOCK};
use crate::records::Space;
use crate::{administration, material};

/// Takes the place of an object's ID in the ARN of a space.
pub(crate) const WHOLE_SPACE: &str = "*";

structure! {
    TransferRequest {
        object: Text = "Object", required;
        key_arn: Text = "KeyArn", required;
        source_key_arn: Text = "SourceKeyArn", required;
    }
}

/// MoveObject to a named key, because the clients of a space can each have their own.
struct Transfer;

/// Gives the space of the resource the new key, if it has the former one.
pub(crate) async fn redirect(step: Move<'_>) -> Result<Progress, Failure> {
    if let Some((space, _)) = parse(step)
        && queries::space_key(&step.call.core.records, &space)?.as_ref() == Some(&step.source.arn)
    {
        let input = json!({
            "Space": space.name,
            "KeyId": step.destination.arn,
            "PreviousKeyArn": step.source.arn,
        });
        let request = Request {
            region: Some(space.region),
            ..Request::new("kmip", "UpdateSpace", input)
        };
        request.send(step.call, step.is_rehearsal).await?;
    }
    Ok(Progress::finished(0))
}

pub(crate) async fn transfer(step: Move<'_>) -> Result<Progress, Failure> {
    let Some((space, id)) = parse(step).filter(|(_, id)| *id != WHOLE_SPACE) else {
        return Ok(Progress::finished(0));
    };
    let input = json!({
        "Object": format!("{}/{id}", space.name),
        "KeyArn": step.destination.arn,
        "SourceKeyArn": step.source.arn,
    });
    let request = Request {
        region: Some(space.region),
        handler: Some(request::json::<Transfer>),
        ..Request::new("kmip", "MoveObject", input)
    };
    request.send(step.call, step.is_rehearsal).await?;
    Ok(Progress::finished(1))
}

impl Operation for Transfer {
    type Input = TransferRequest;
    type Output = NoOutput;

    fn targets(input: &TransferRequest) -> Vec<Target<'_>> {
        administration::targets(&input.object)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (call, input) = (request.call(), request.input());
        let (records, key) = (&call.core.records, input.key_arn.as_str());
        let (space, id) = administration::parse(call, input.object.as_str())?;
        let (_guard, request) = lock_and_reauthorize(request, OBJECT_LOCK, &id).await?;
        let old = queries::object(records, &space, id)?;
        let Some(old) = old.filter(|old| old.record.key_arn == input.source_key_arn.as_str())
        else {
            return Ok(NoOutput);
        };
        if call.is_dry_run {
            material::require_re_encryption(call, &old.record, key).await?;
            return Ok(NoOutput);
        }
        note_names(call, old.record.names());
        let mut object = old.record.clone();
        material::re_encrypt(call, &mut object, key).await?;
        let changes = queries::put(records, Some(&old), &object)?;
        request.commit(changes.with_key_material()).await?;
        Ok(NoOutput)
    }
}

fn parse(step: Move<'_>) -> Option<(Space, &str)> {
    let arn = ArnParts::parse(step.resource_arn).ok()?;
    let (name, id) = arn.resource.strip_prefix("object/")?.split_once('/')?;
    let space = Space {
        account: step.call.caller.account,
        region: arn.region.parse().ok()?,
        name: name.to_owned(),
    };
    Some((space, id))
}
