//! The trails that depend on a KMS key, which can be in another Region. Delivered files keep their
//! key when the trail gets another, or is deleted.

use serde_json::json;
use strongroom_base::id::AccountId;
use strongroom_core::access::authorize::ResourceRef;
use strongroom_core::dependents::moving::{Move, Progress, Remedy};
use strongroom_core::dependents::used_keys::{self, UsedKeyRecord};
use strongroom_core::dependents::{Dependent, Kind, Search};
use strongroom_core::failure::Failure;
use strongroom_core::request::direct::{Request, require_unchanged};
use strongroom_core::storage::records::KeySpec;
use strongroom_core::unsealed::Core;
use strongroom_store::Table;

use crate::name::TrailName;
use crate::queries::TrailQueries;
use crate::records::TrailRecord;

const LIST: &str = "cloudtrail:DescribeTrails";

pub(crate) const TRAILS: Kind = Kind {
    id: "trail",
    title: "Trails",
    consequence: "The log files of these trails can no longer be written or read.",
    can_use: |key| key.record.spec == KeySpec::SymmetricDefault,
    find: |search| {
        Box::pin(async {
            search.scan(Table::Trails, LIST, visit_trail).await?;
            search.scan(Table::UsedKeys, LIST, visit_used_key).await
        })
    },
    remedy: Remedy {
        redirect: Some(|step| Box::pin(redirect(step))),
        transfer: None,
        next_step: "Log files in a bucket of this account have moved with it. Once the others have \
                    expired or are encrypted again, run `strongroom key dismiss KEY ARN`.",
    },
};

/// Remembers the present keys, under which an earlier version may have delivered files.
pub(crate) async fn remember_present_keys(core: &Core) -> Result<(), Failure> {
    let trails = core.records.all_readable::<TrailRecord>(Table::Trails)?;
    let trails = trails.records.iter().map(|stored| &stored.record);
    let uses = trails.filter_map(|trail| Some(used_key(trail, trail.kms_key.as_ref()?)));
    let uses = Vec::from_iter(uses);
    used_keys::store_all(core, &uses).await
}

pub(crate) fn used_key(trail: &TrailRecord, key_arn: &str) -> UsedKeyRecord {
    UsedKeyRecord {
        account: trail.account,
        resource_arn: TrailName::of(trail).arn(),
        key_arn: key_arn.to_owned(),
    }
}

fn visit_trail(search: &mut Search<'_>, trail: TrailRecord) -> Result<(), Failure> {
    if let Some(key_arn) = &trail.kms_key
        && search.may(LIST, &ResourceRef::OwnIn(&trail.home))?
    {
        let dependent = Dependent {
            account: trail.account,
            name: trail.name.clone(),
            arn: TrailName::of(&trail).arn(),
            is_live: true,
            note: None,
        };
        search.add(key_arn, dependent);
    }
    Ok(())
}

fn visit_used_key(search: &mut Search<'_>, used: UsedKeyRecord) -> Result<(), Failure> {
    let Some(name) = trail_name(used.account, &used.resource_arn) else {
        return Ok(());
    };
    if !search.may(LIST, &ResourceRef::OwnIn(&name.home))? || !search.wants(&used.key_arn) {
        return Ok(());
    }
    let note = match search.core.records.trail(&name)? {
        Some(trail) if trail.record.kms_key.as_ref() == Some(&used.key_arn) => return Ok(()),
        Some(_) => "may have log files under this key",
        None => "deleted, but its log files can remain",
    };
    let dependent = Dependent {
        account: used.account,
        name: name.name,
        arn: used.resource_arn,
        is_live: true,
        note: Some(note.to_owned()),
    };
    search.add(&used.key_arn, dependent);
    Ok(())
}

async fn redirect(step: Move<'_>) -> Result<Progress, Failure> {
    let Some(name) = trail_name(step.call.caller.account, step.resource_arn) else {
        return Ok(Progress::finished(0));
    };
    let has_source = || {
        let trail = step.call.core.records.trail(&name)?;
        Ok(trail.is_some_and(|trail| trail.record.kms_key.as_ref() == Some(&step.source.arn)))
    };
    if has_source()? {
        let input = json!({ "Name": step.resource_arn, "KmsKeyId": step.destination.arn });
        let request = Request {
            region: Some(name.home.clone()),
            precondition: Some(&|| has_source().and_then(require_unchanged)),
            ..Request::new("cloudtrail", "UpdateTrail", input)
        };
        request.send(step.call, step.is_rehearsal).await?;
    }
    Ok(Progress::finished(0))
}

fn trail_name(account: AccountId, arn: &str) -> Option<TrailName> {
    let (scope, name) = arn.split_once(":trail/")?;
    Some(TrailName {
        account,
        home: scope.split(':').nth(3)?.parse().ok()?,
        name: name.to_owned(),
    })
}
