//! Finds when the resources of a permission got their names. No program could use them before.

use std::collections::BTreeMap;

use strongroom_aws::strongroom::AssetType;
use strongroom_base::UnixMillis;
use strongroom_core::access::needs::key_with_arn;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::repository::{AliasName, Repository};
use strongroom_core::storage::scan::{self, Listed};
use strongroom_core::usage::quotas::ALIASES_PER_KEY_MAX;
use strongroom_policy::matches_pattern;
use strongroom_service_ssm::name::ParameterName;
use strongroom_service_ssm::queries::{oldest_write, parameter};
use strongroom_store::Cursor;

use crate::allow::assets::Asset;
use crate::allow::policy::Permission;
use crate::explain::Resource;

/// The description of an event, and its time.
pub(super) type Beginning = (String, UnixMillis);

/// When the Region's secrets and parameters were created, by ARN. Each type is read at most once.
#[derive(Default)]
pub(super) struct Beginnings {
    secrets: Option<BTreeMap<String, UnixMillis>>,
    parameters: Option<BTreeMap<String, UnixMillis>>,
}

impl Beginnings {
    /// Returns the event from which on `permission` could show whether it is needed.
    ///
    /// For a prefix, that is the creation of its first resource. If the advice `may_name_parts`, it
    /// is that of the last, which the names of those in use would leave out.
    pub(super) async fn of(
        &mut self,
        call: &Call<'_>,
        permission: &Permission,
        may_name_parts: bool,
    ) -> Result<Option<Beginning>, Failure> {
        let (kind, pattern) = (permission.right.kind, permission.pattern.as_str());
        let known = match kind {
            AssetType::Key => return newest_alias(&call.core.records, pattern),
            AssetType::Secret => &mut self.secrets,
            AssetType::Parameter => &mut self.parameters,
        };
        if known.is_none() {
            let read = |after: Option<&Cursor>, limit| creations(call, kind, after, limit);
            *known = Some(BTreeMap::from_iter(scan::all(read).await?));
        }
        let stem = pattern.split(['*', '?']).next().unwrap_or_default();
        let times = known
            .iter()
            .flat_map(|all| all.range(stem.to_owned()..))
            .take_while(|(arn, _)| arn.starts_with(stem))
            .filter(|(arn, _)| matches_pattern(pattern, arn))
            .map(|(_, time)| *time);
        let time = match may_name_parts {
            true => times.max(),
            false => times.min(),
        };
        let event = match pattern.ends_with('*') {
            true => format!("a {} in it was created", kind.as_str()),
            false => format!("the {} was created", kind.as_str()),
        };
        Ok(time.map(|time| (event, time)))
    }
}

fn creations(
    call: &Call<'_>,
    kind: AssetType,
    after: Option<&Cursor>,
    limit: usize,
) -> Result<Listed<(String, UnixMillis)>, Failure> {
    let (store, page) = (
        &call.core.records,
        Asset::list(call, kind, "*", after, limit)?,
    );
    let mut records = Vec::new();
    for Asset { resource, .. } in &page.records {
        let arn = resource.arn();
        if let Resource::Secret(secret) = resource {
            records.push((arn.to_owned(), secret.record.created.into()));
        } else if let Some(name) = ParameterName::of_arn(arn)
            && let Some(found) = parameter(store, &name)?
        {
            records.push((arn.to_owned(), oldest_write(store, &found.record)?.into()));
        }
    }
    let next = page.next;
    Ok(Listed { records, next })
}

/// Returns when an alias was last created for the key `arn`, or moved to it.
fn newest_alias(records: &Repository, arn: &str) -> Result<Option<Beginning>, Failure> {
    let Some(key) = key_with_arn(records, arn)? else {
        return Ok(None);
    };
    let mut events = Vec::<Beginning>::new();
    for alias in records
        .list_key_aliases(&key.name, None, ALIASES_PER_KEY_MAX)?
        .records
    {
        let name = AliasName {
            account: key.name.account,
            region: key.name.region.clone(),
            name: alias.name,
        };
        if let Some(alias) = records.alias(&name)? {
            let event = format!("{} began to name this key", name.name);
            events.push((event, alias.record.updated.into()));
        }
    }
    Ok(events.into_iter().max_by_key(|(_, time)| *time))
}
