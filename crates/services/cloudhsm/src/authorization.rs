//! Looks up clusters and backups for authorization.

use strongroom_core::access::authorize::{Entity, NamedResource, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::entities::compile;
use strongroom_policy::Grammar;

use super::queries::ResourceName;
use crate::queries::HsmQueries;

/// Returns the target for a cluster or backup, named by ARN or by id in the Region called.
pub fn target(reference: &str) -> Target<'_> {
    Target::Entity(Entity::Named(reference, look_up))
}

/// Returns the ARN and tags by which policies know the cluster or backup `reference`.
pub fn look_up(call: &Call<'_>, reference: &str) -> Result<NamedResource, Failure> {
    let id = reference.rsplit('/').next().unwrap_or_default();
    let name = super::name(call, id);
    let arn = name.arn();
    if reference.starts_with("arn:") && reference != arn {
        return look_up_foreign(call, reference);
    }
    let records = &call.core.records;
    let tags = match name.id.starts_with("backup-") {
        true => records.hsm_backup(&name)?.map(|stored| stored.record.tags),
        false => records.hsm_cluster(&name)?.map(|stored| stored.record.tags),
    };
    Ok(NamedResource {
        arn,
        tags: tags.unwrap_or_default(),
        shared: None,
    })
}

/// Looks up an ARN outside the caller's account or Region. Its owner and tags count only if it is
/// a backup in the Region called that a resource policy shares.
fn look_up_foreign(call: &Call<'_>, arn: &str) -> Result<NamedResource, Failure> {
    let mut resource = NamedResource {
        arn: arn.to_owned(),
        tags: Vec::new(),
        shared: None,
    };
    if let Some(name) = ResourceName::of_arn(arn).filter(|name| name.region == call.region)
        && let Some(backup) = call.core.records.hsm_backup(&name)?
        && let Some(policy) = backup.record.sharing_policy()
    {
        resource.shared = Some((name.account, compile(policy, Grammar::Key)?));
        resource.tags = backup.record.tags;
    }
    Ok(resource)
}
