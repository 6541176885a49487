//! Lets an operator, who belongs to no account, name a user or role.

use strongroom_core::failure::Failure;
use strongroom_core::storage::records::{Entity, RoleRecord, UserRecord};
use strongroom_core::storage::repository::EntityRecord;
use strongroom_core::storage::scan;
use strongroom_core::unsealed::Core;
use strongroom_policy::{Arn, Principal};

use super::{ExplainQuestion, Unexplained};

/// A user of such a name must not take the place of the service.
const SERVICE_DOMAINS: [&str; 2] = [".amazonaws.com", ".aws.internal"];

/// Replaces a principal such as `dave` or `role/job` with its unique ID. If the resource is an ARN,
/// its account is preferred. Any other principal stays as it is.
pub async fn resolve_name(core: &Core, question: &mut ExplainQuestion) -> Result<(), Unexplained> {
    let text = question.principal.as_str();
    let is_service = SERVICE_DOMAINS.iter().any(|end| text.ends_with(end));
    if is_service || Principal::parse("AWS", text).is_some() {
        return Ok(());
    }
    let (kind, path) = text.split_once('/').unwrap_or(("", text));
    let name = path.rsplit('/').next().unwrap_or(path);
    let mut found = Vec::new();
    if matches!(kind, "" | "user") {
        found.extend(named::<UserRecord>(core, name).await?);
    }
    if matches!(kind, "" | "role") {
        found.extend(named::<RoleRecord>(core, name).await?);
    }
    let resource = question
        .resource
        .as_deref()
        .and_then(|text| text.parse::<Arn>().ok());
    let is_of_owner = |entity: &Entity| {
        resource
            .as_ref()
            .is_some_and(|arn| arn.account() == entity.account.as_str())
    };
    if found.iter().any(is_of_owner) {
        found.retain(is_of_owner);
    }
    match found.as_slice() {
        [entity] => {
            question.principal.clone_from(&entity.id);
            Ok(())
        }
        [] if Principal::parse("Service", text).is_some() => Ok(()),
        [] => Err(Unexplained::Question(format!(
            "{text}: there is no such user or role; pass a name, or the ARN, ID or service name of a principal"
        ))),
        _ => Err(Unexplained::Question(format!(
            "{text}: several users or roles have this name; pass the ARN of one"
        ))),
    }
}

/// Reads all records of the kind, because the accounts of a development server have no list.
async fn named<R: EntityRecord>(core: &Core, name: &str) -> Result<Vec<Entity>, Failure> {
    let keep =
        |record: R| Some(record.entity().clone()).filter(|it| it.name.eq_ignore_ascii_case(name));
    scan::all(|after, limit| {
        Ok(core
            .records
            .list_all_entities(after, limit)?
            .filter_map(keep))
    })
    .await
}
