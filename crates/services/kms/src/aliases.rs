//! The alias operations. An alias is a name for a key in one account and Region.

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{
    AliasList, AliasListEntry, AliasNameType, BooleanType, CreateAliasRequest, DateType,
    DeleteAliasRequest, KeyIdType, ListAliasesRequest, ListAliasesResponse, UpdateAliasRequest,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text;
use strongroom_base::id::{AccountId, Region};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::access::resolve::{self, Naming, Reference};
use strongroom_core::failure::{Failure, refuse, refuse_with};
use strongroom_core::storage::key::{CHANGEABLE, Key, KeyName, alias_arn};
use strongroom_core::storage::managed_keys;
use strongroom_core::storage::records::AliasRecord;
use strongroom_core::storage::repository::{AliasName, Changes, Repository};
use strongroom_core::storage::scan;
use strongroom_core::threads::aside::aside;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::quotas::{self, ALIASES_PER_KEY_MAX};
use strongroom_store::{Cursor, Expect, Table};

use crate::{paging, transit};

/// The list IDs that tie a paging marker to its list.
const ALIASES_LIST: u8 = 2;
const KEY_ALIASES_LIST: u8 = 5;
const ALIASES_DEFAULT: usize = 50;
const ALIASES_MAX: usize = 100;

/// Refuses a malformed alias name.
fn check_name(name: &AliasNameType) -> Result<(), Refusal> {
    let name = name.as_str();
    let invalid = |text: String| Err(Refusal::new(KmsException::Validation, text));
    match name.strip_prefix("alias/") {
        None => invalid(text::ALIAS_PREFIX.to_owned()),
        Some(rest) if rest.is_empty() || rest.contains(':') => {
            invalid(text::alias_invalid_characters(name))
        }
        Some(_) => Ok(()),
    }
}

/// Returns whether `name` is reserved for AWS managed keys. CreateAlias and UpdateAlias report this
/// only after they have authorized the caller for the target key.
fn is_of_aws(name: &AliasNameType) -> bool {
    name.as_str().starts_with(managed_keys::PREFIX)
}

fn require_own_name(name: &AliasNameType) -> Result<(), Failure> {
    match is_of_aws(name) {
        true => Err(refuse_with(KmsException::NotAuthorized, text::ALIAS_OF_AWS)),
        false => Ok(()),
    }
}

fn check_target(target: &KeyIdType) -> Result<(), Refusal> {
    let target = target.as_str();
    if target.starts_with("alias/") || target.contains(":alias/") {
        return Err(Refusal::new(KmsException::Validation, text::ALIAS_OF_ALIAS));
    }
    Ok(())
}

/// Refuses another alias for a key that has reached its alias quota.
fn require_room(core: &Core, key: &Key) -> Result<(), Failure> {
    let quota = quotas::aliases_per_key(core.quotas().as_deref());
    let aliases = (core.records).list_key_aliases(&key.name, None, ALIASES_PER_KEY_MAX)?;
    let aliases = aliases.records.len();
    if aliases >= quota {
        let text = text::too_many_aliases(quota, aliases);
        return Err(refuse_with(KmsException::LimitExceeded, text));
    }
    Ok(())
}

/// Requires the new target to have the same family and usage as the old one (KMS API, UpdateAlias).
/// Otherwise existing ciphertexts and signatures would silently stop working.
fn require_same_family_and_usage(old: &Key, new: &Key) -> Result<(), Failure> {
    let kind = |key: &Key| (key.record.spec.family(), key.record.usage);
    if kind(old) == kind(new) {
        return Ok(());
    }
    Err(refuse_with(
        KmsException::Validation,
        text::alias_target_unlike(&old.arn, &new.arn),
    ))
}

/// KMS API, CreateAlias. It can also take over the alias of a key that Vault clients see as
/// deleted; see [`transit::is_deleted`].
pub(super) struct CreateAlias;

impl Operation for CreateAlias {
    type Input = CreateAliasRequest;
    type Output = NoOutput;

    fn check(input: &CreateAliasRequest) -> Result<(), Refusal> {
        check_name(&input.alias_name)?;
        check_target(&input.target_key_id)
    }

    fn targets(input: &CreateAliasRequest) -> Vec<Target<'_>> {
        vec![
            Target::NewAlias {
                name: input.alias_name.as_str(),
            },
            Target::key(&input.target_key_id),
        ]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let key = request.key_at(1)?;
        require_own_name(&request.input().alias_name)?;
        key.require_state(CHANGEABLE)?;
        let records = &request.core().records;
        let name = AliasName {
            account: key.name.account,
            region: key.name.region.clone(),
            name: request.input().alias_name.as_str().to_owned(),
        };
        let (mut changes, mut expect, mut before) = (Changes::default(), Expect::Absent, None);
        if let Some(alias) = records.alias(&name)? {
            let old = resolve::key(records, &Reference::Alias(name.clone()))?;
            if !transit::is_deleted(&old) {
                let arn = alias_arn(&name.region, &name.account, &name.name);
                return Err(refuse_with(
                    KmsException::AlreadyExists,
                    text::alias_exists(&arn),
                ));
            }
            changes = changes
                // Writing the old key makes the commit conflict with a concurrent
                // CancelKeyDeletion.
                .put_key(Expect::At(old.version), &old.record)
                .delete_key_alias(&old.name, &name.name);
            (expect, before) = (Expect::At(alias.version), Some(old.name.clone()));
        }
        require_room(request.core(), key)?;
        transit::require_importer(request.call(), &name.name, key)?;
        let now = request.env().clock.now().into();
        let alias = AliasRecord {
            name: name.name.clone(),
            target: key.name.id.clone(),
            created: now,
            updated: now,
        };
        let changes = changes
            .put_alias(&name, expect, &alias)
            .put_key_alias(&key.name, &name.name)
            // Each new alias changes the version of its key. Two concurrent calls therefore cannot
            // both take the last place in the quota, and the key's deletion cannot begin meanwhile.
            .put_key(Expect::At(key.version), &key.record);
        note_new_target(request.core(), &name, before.as_ref());
        request.commit(changes).await?;
        Ok(NoOutput)
    }
}

/// Reports a change of the alias's target to a development server's hooks, which can simulate
/// eventual consistency. `before` is the previous target.
fn note_new_target(core: &Core, name: &AliasName, before: Option<&KeyName>) {
    if let Some(hooks) = core.hooks() {
        hooks.note_alias(core.domain_time(), name, before);
    }
}

/// KMS API, UpdateAlias.
pub(super) struct UpdateAlias;

impl Operation for UpdateAlias {
    type Input = UpdateAliasRequest;
    type Output = NoOutput;

    fn check(input: &UpdateAliasRequest) -> Result<(), Refusal> {
        check_name(&input.alias_name)?;
        check_target(&input.target_key_id)
    }

    fn targets(input: &UpdateAliasRequest) -> Vec<Target<'_>> {
        let name = input.alias_name.as_str();
        let alias = match is_of_aws(&input.alias_name) {
            // `run` refuses this name whatever the alias points to. The alias may not exist yet, so
            // it is authorized as a new alias, which needs no lookup.
            true => Target::NewAlias { name },
            false => Target::Alias { name },
        };
        vec![alias, Target::key(&input.target_key_id)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        require_own_name(&request.input().alias_name)?;
        let (name, alias, old) = request.alias()?;
        let new = request.key_at(1)?;
        new.require_state(CHANGEABLE)?;
        let mut record = alias.record.clone();
        record.updated = request.env().clock.now().into();
        let mut changes = Changes::default().put_key(Expect::At(new.version), &new.record);
        if old.name != new.name {
            require_same_family_and_usage(old, new)?;
            require_room(request.core(), new)?;
            transit::require_importer(request.call(), &name.name, new)?;
            record.target = new.name.id.clone();
            note_new_target(request.core(), name, Some(&old.name));
            changes = changes
                // Authorization can depend on a key's aliases, so the key that loses the alias gets
                // a new version too.
                .put_key(Expect::At(old.version), &old.record)
                .delete_key_alias(&old.name, &name.name)
                .put_key_alias(&new.name, &name.name);
        }
        request
            .commit(changes.put_alias(name, Expect::At(alias.version), &record))
            .await?;
        Ok(NoOutput)
    }
}

/// KMS API, DeleteAlias. The key's state does not matter.
pub(super) struct DeleteAlias;

impl Operation for DeleteAlias {
    type Input = DeleteAliasRequest;
    type Output = NoOutput;

    fn check(input: &DeleteAliasRequest) -> Result<(), Refusal> {
        check_name(&input.alias_name)?;
        match is_of_aws(&input.alias_name) {
            true => Err(Refusal::bare(KmsException::NotAuthorized)),
            false => Ok(()),
        }
    }

    fn targets(input: &DeleteAliasRequest) -> Vec<Target<'_>> {
        vec![Target::Alias {
            name: input.alias_name.as_str(),
        }]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (name, alias, key) = request.alias()?;
        let changes = Changes::default()
            // Authorization can depend on a key's aliases, so the key that loses the alias gets a
            // new version.
            .put_key(Expect::At(key.version), &key.record)
            .delete_alias(name, alias.version)
            .delete_key_alias(&key.name, &name.name);
        request.commit(changes).await?;
        Ok(NoOutput)
    }
}

/// KMS API, ListAliases, of the account or of one key.
pub(super) struct ListAliases;

impl Operation for ListAliases {
    type Input = ListAliasesRequest;
    type Output = ListAliasesResponse;

    fn targets(_: &ListAliasesRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListAliasesResponse, Failure> {
        aside().await;
        let (aliases, next_marker) = match &request.input().key_id {
            Some(key_id) => aliases_of_key(&request, key_id)?,
            None => aliases_of_account(&request).await?,
        };
        Ok(ListAliasesResponse {
            aliases: Some(AliasList(aliases)),
            truncated: Some(BooleanType(next_marker.is_some())),
            next_marker,
        })
    }
}

type Page = (Vec<AliasListEntry>, Option<strongroom_aws::kms::MarkerType>);

async fn aliases_of_account(request: &Authorized<'_, ListAliases>) -> Result<Page, Failure> {
    let (input, records) = (request.input(), &request.core().records);
    let (account, region) = (&request.caller().account, &request.call().region);
    let cursor = paging::cursor(ALIASES_LIST, input.marker.as_ref())?;
    if cursor
        .as_ref()
        .is_some_and(|cursor| !records.is_cursor_of(Table::Aliases, account, region, cursor))
    {
        return Err(refuse(KmsException::InvalidMarker));
    }
    let limit = paging::limit(input.limit, ALIASES_DEFAULT, ALIASES_MAX);
    let read = |after: Option<&Cursor>, limit| records.list_aliases(account, region, after, limit);
    let page = scan::page(cursor.clone(), limit, read).await?;
    let mut shown = Vec::new();
    for alias in &page.records {
        let place = records.place_of_alias(&name_of(account, region, &alias.name))?;
        shown.push((place, entry(account, region, alias)));
    }
    let span = Span {
        after: cursor.as_ref(),
        last: page.next.as_ref(),
    };
    add_absent(records, account, region, &span, &mut shown)?;
    shown.sort_by(|(one, _), (other, _)| one.as_bytes().cmp(other.as_bytes()));
    let is_cut = page.next.is_some() || shown.len() > limit;
    shown.truncate(limit);
    let last = shown.last().filter(|_| is_cut);
    let next = last.map(|(place, _)| paging::marker(ALIASES_LIST, place.as_bytes()));
    Ok((shown.into_iter().map(|(_, entry)| entry).collect(), next))
}

/// A range of the alias list. A missing bound leaves that end open.
struct Span<'s> {
    after: Option<&'s Cursor>,
    last: Option<&'s Cursor>,
}

impl Span<'_> {
    fn contains(&self, place: &Cursor) -> bool {
        let place = place.as_bytes();
        self.after.is_none_or(|after| after.as_bytes() < place)
            && self.last.is_none_or(|last| place <= last.as_bytes())
    }
}

/// Adds the aliases of AWS managed keys that do not exist yet, at the positions that they will have
/// once created. Paging thus shows no alias twice if its key is created between two pages.
fn add_absent(
    records: &Repository,
    account: &AccountId,
    region: &Region,
    span: &Span<'_>,
    shown: &mut Vec<(Cursor, AliasListEntry)>,
) -> Result<(), Failure> {
    for name in managed_keys::alias_names() {
        let place = records.place_of_alias(&name_of(account, region, &name))?;
        let is_shown = shown.iter().any(|(known, _)| *known == place);
        if is_shown || !span.contains(&place) {
            continue;
        }
        let absent = AliasListEntry {
            alias_arn: Some(alias_arn(region, account, &name).into()),
            alias_name: Some(name.into()),
            ..AliasListEntry::default()
        };
        shown.push((place, absent));
    }
    Ok(())
}

fn name_of(account: &AccountId, region: &Region, name: &str) -> AliasName {
    AliasName {
        account: *account,
        region: region.clone(),
        name: name.to_owned(),
    }
}

/// Lists the aliases of one key. A key has few, so they are sorted by name and paged in memory.
fn aliases_of_key(
    request: &Authorized<'_, ListAliases>,
    key_id: &KeyIdType,
) -> Result<Page, Failure> {
    let (input, records) = (request.input(), &request.core().records);
    let (caller, region) = (request.caller(), &request.call().region);
    let unseen = || {
        let text = text::denied_unseen(&caller.arn, "kms:ListAliases");
        refuse_with(KmsException::AccessDenied, text)
    };
    if resolve::has_invalid_account(key_id.as_str(), region) {
        return Err(unseen());
    }
    let reference = Reference::parse(key_id.as_str(), Naming::Key, caller, region)?;
    if reference.account() != caller.account {
        return Err(unseen());
    }
    let key: KeyName = resolve::key(records, &reference)?.name.clone();
    let mut aliases = Vec::new();
    for listed in records
        .list_key_aliases(&key, None, ALIASES_PER_KEY_MAX)?
        .records
    {
        let name = AliasName {
            account: key.account,
            region: key.region.clone(),
            name: listed.name,
        };
        aliases.extend(records.alias(&name)?.map(|alias| alias.record.clone()));
    }
    aliases.sort_by(|one, other| one.name.cmp(&other.name));
    let limit = paging::limit(input.limit, ALIASES_DEFAULT, ALIASES_MAX);
    let arn = key.arn();
    let list = paging::List {
        kind: KEY_ALIASES_LIST,
        owner: &arn,
    };
    let (page, next) = list.page(&aliases, |alias| &alias.name, input.marker.as_ref(), limit)?;
    Ok((
        page.iter()
            .map(|alias| entry(&key.account, &key.region, alias))
            .collect(),
        next,
    ))
}

fn entry(account: &AccountId, region: &Region, alias: &AliasRecord) -> AliasListEntry {
    AliasListEntry {
        alias_name: Some(alias.name.as_str().into()),
        alias_arn: Some(alias_arn(region, account, &alias.name).into()),
        target_key_id: Some(alias.target.as_str().into()),
        creation_date: Some(DateType(alias.created.into())),
        last_updated_date: Some(DateType(alias.updated.into())),
    }
}

#[cfg(test)]
mod tests;
