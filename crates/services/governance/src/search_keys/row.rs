//! One key of a response, read and authorized as the KMS operations would, without the index.

use std::collections::BTreeSet;

use strongroom_aws::kms::{BooleanType, RotationPeriodInDaysType, Tag, TagList};
use strongroom_aws::strongroom::{InventoryKey, Text, TextList};
use strongroom_core::access::authorize::key_reads::{KeyRead, KeyReads};
use strongroom_core::access::authorize::{Requester, ResourceRef, Verdict};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, skip_damage};
use strongroom_core::storage::key::{Key, KeyName, wire_date};
use strongroom_core::storage::scan;
use strongroom_core::usage::last_use;
use strongroom_core::usage::quotas::ALIASES_PER_KEY_MAX;
use strongroom_service_kms::key_metadata;

use super::summary::material_date;
use crate::question::text_list;

const LIST_ALIASES: &str = "kms:ListAliases";

/// Returns what the caller may read of `key`. A damaged record leaves the row incomplete.
pub(crate) async fn entry(call: &Call<'_>, key: &Key) -> Result<InventoryKey, Failure> {
    let requester = Requester::of_call(call)?;
    let mut row = InventoryKey {
        key_id: key.name.id.as_str().into(),
        arn: key.arn.as_str().into(),
        ..InventoryKey::default()
    };
    let mut is_intact = skip_damage(add_details(&requester, key, &mut row))?.is_some();
    if may_list_aliases(&requester)? {
        row.aliases = skip_damage(aliases(call, key).await)?;
        is_intact &= row.aliases.is_some();
    } else {
        row.denied.0.push(LIST_ALIASES.into());
    }
    row.damaged = (!is_intact).then_some(BooleanType(true));
    Ok(row)
}

pub(super) fn may_list_aliases(requester: &Requester<'_>) -> Result<bool, Failure> {
    let verdict = requester.decide(LIST_ALIASES, &ResourceRef::Own("*", &[]), &|_| {})?;
    Ok(matches!(verdict, Verdict::Allowed))
}

/// Returns the size of the texts that the key's owner chose.
pub(super) fn text_bytes(row: &InventoryKey) -> usize {
    let description = row
        .metadata
        .iter()
        .flat_map(|metadata| &metadata.description);
    let aliases = row.aliases.iter().flat_map(|aliases| &aliases.0);
    let tags = row.tags.iter().flat_map(|tags| &tags.0);
    tags.flat_map(|tag| [tag.tag_key.as_str(), tag.tag_value.as_str()])
        .chain(description.map(|text| text.as_str()))
        .chain(aliases.map(Text::as_str))
        .map(str::len)
        .sum()
}

/// Returns the alias by which lists and reports name a key.
pub(crate) fn first_alias(call: &Call<'_>, key: &KeyName) -> Result<Option<String>, Failure> {
    Ok(alias_names(call, key)?.into_iter().min())
}

pub(crate) fn alias_names(call: &Call<'_>, key: &KeyName) -> Result<Vec<String>, Failure> {
    let records = &call.core.records;
    let aliases = records.list_key_aliases(key, None, ALIASES_PER_KEY_MAX)?;
    Ok(aliases
        .records
        .into_iter()
        .map(|alias| alias.name)
        .collect())
}

async fn aliases(call: &Call<'_>, key: &Key) -> Result<TextList, Failure> {
    let records = &call.core.records;
    let all = scan::all(|after, limit| records.list_key_aliases(&key.name, after, limit)).await?;
    let names = BTreeSet::from_iter(all.into_iter().map(|alias| alias.name));
    Ok(text_list(names))
}

fn add_details(
    requester: &Requester<'_>,
    key: &Key,
    row: &mut InventoryKey,
) -> Result<(), Failure> {
    let (core, record) = (requester.core, &key.record);
    let reads = KeyReads::of(requester, key)?;
    row.denied.0.extend(reads.denied().map(Text::from));
    if reads.allows(KeyRead::Metadata) {
        row.metadata = Some(key_metadata(core, key)?);
        if reads.allows(KeyRead::Materials) {
            row.material_date = material_date(&core.records, record)?.map(wire_date);
        }
    }
    if reads.allows(KeyRead::Tags) {
        let mut tags: Vec<_> = record
            .tags
            .iter()
            .map(|tag| Tag {
                tag_key: tag.key.as_str().into(),
                tag_value: tag.value.as_str().into(),
            })
            .collect();
        tags.sort_by(|one, other| one.tag_key.cmp(&other.tag_key));
        row.tags = Some(TagList(tags));
    }
    if reads.allows(KeyRead::Rotation) {
        let rotation = record.active_rotation();
        let days = rotation.and_then(|rotation| i32::try_from(rotation.period_days).ok());
        row.rotation_enabled = Some(BooleanType(rotation.is_some()));
        row.rotation_period_in_days = days.map(RotationPeriodInDaysType);
        row.next_rotation_date = rotation.map(|rotation| wire_date(rotation.next));
    }
    if reads.allows(KeyRead::LastUse) {
        let used = last_use::of(core, &core.last_uses, &key.name)?;
        let time = used.map(|used| used.time);
        // Clients show a detail that is withheld as unknown, and a missing date as "never".
        match core.may_lack_use(time)? {
            true => row.denied.0.push("kms:GetKeyLastUsage".into()),
            false => row.last_used_date = time.map(wire_date),
        }
    }
    Ok(())
}
