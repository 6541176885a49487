//! The entry of one key: its inventory row, its access list and its findings.

use std::sync::Arc;

use strongroom_aws::strongroom::InventoryKey;
use strongroom_aws::time::iso8601;
use strongroom_core::access::authorize::documents::key_policy_document;
use strongroom_core::access::authorize::{Requester, Thing};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, Unreadable};
use strongroom_core::storage::key::Key;

use super::actions::Actions;
use super::directory::Directory;
use super::evaluation::Evaluation;
use super::findings::UNDETERMINED;
use super::grants::{self, Grants};
use super::key_policy::KeyPolicy;
use super::model::{KeyEntry, Scope, date_or_never};
use super::{access, exposure, life_cycle};
use crate::permissions::may;
use crate::search_keys;

/// Reads the keys of one page.
pub(super) struct KeyReader<'r> {
    call: &'r Call<'r>,
    scope: &'r Scope,
    directory: Directory,
    /// The policy of the previous key and its document. Many keys have the same one.
    previous: Option<(String, Arc<KeyPolicy>)>,
}

impl<'r> KeyReader<'r> {
    pub(super) async fn new(call: &'r Call<'r>, scope: &'r Scope) -> Result<Self, Failure> {
        Ok(Self {
            call,
            scope,
            directory: Directory::read(call).await?,
            previous: None,
        })
    }

    /// Returns the entry of `key`, unless the key was deleted meanwhile.
    pub(super) async fn read(&mut self, key: &Key) -> Result<Option<KeyEntry>, Failure> {
        match self.read_intact(key).await {
            Err(_) if self.call.kms.records.key(&key.name)?.is_none() => Ok(None),
            Err(failure) if failure.is_damage() => {
                let detail =
                    "A record of this key is damaged. Ask an operator to run `strongroom status`.";
                Ok(Some(KeyEntry {
                    arn: key.arn.clone(),
                    findings: vec![UNDETERMINED.with(detail)],
                    ..KeyEntry::default()
                }))
            }
            entry => entry.map(Some),
        }
    }

    async fn read_intact(&mut self, key: &Key) -> Result<KeyEntry, Failure> {
        let row = search_keys::entry(self.call, key).await?;
        if row.damaged.is_some() {
            return Err(Unreadable.into());
        }
        let mut denied: Vec<&str> = row.denied.0.iter().map(|action| action.as_str()).collect();
        let mut entry = properties(key, &row, &denied);
        let mut is_allowed = |action: &'static str| -> Result<bool, Failure> {
            let is_allowed = may(self.call, action, &Thing::Key(key))?;
            denied.extend((!is_allowed).then_some(action));
            Ok(is_allowed)
        };
        let (has_policy, has_grants) = (
            is_allowed("kms:GetKeyPolicy")?,
            is_allowed("kms:ListGrants")?,
        );
        if has_policy {
            let grants = match has_grants {
                true => grants::read(self.call, key).await?,
                false => Grants::new(),
            };
            self.add_access(key, &grants, &mut entry).await?;
            denied.extend(self.directory.denied.iter().copied());
        }
        if row.metadata.is_some() {
            let findings = life_cycle::assess(self.call, self.scope, key, &row).await?;
            entry.findings.extend(findings);
        }
        if !denied.is_empty() {
            let actions = denied.join(", ");
            entry.findings.push(UNDETERMINED.with(format!(
                "Properties, principals or findings can be missing without {actions}."
            )));
        }
        Ok(entry)
    }

    async fn add_access(
        &mut self,
        key: &Key,
        grants: &Grants,
        entry: &mut KeyEntry,
    ) -> Result<(), Failure> {
        let policy = self.policy(key)?;
        let requester = Requester::of_call(self.call)?;
        let evaluation = Evaluation {
            requester: &requester,
            key,
            entry,
            policy: &policy,
            grants,
        };
        let mut list = access::list(self.call, &self.directory, &evaluation).await?;
        // Nobody administers an AWS managed key, although its users can revoke grants.
        let separable = match key.record.managed_for {
            Some(_) => Actions::USE,
            None => Actions::ALL,
        };
        entry.findings = exposure::assess(self.call, &self.directory, &mut list, separable).await?;
        entry.access = Some(list.into_iter().map(|(_, access)| access).collect());
        Ok(())
    }

    fn policy(&mut self, key: &Key) -> Result<Arc<KeyPolicy>, Failure> {
        let document = key_policy_document(self.call.kms, key)?;
        let policy = match self.previous.take() {
            Some((previous, policy)) if previous == document => policy,
            _ => Arc::new(KeyPolicy::new(&document, key.name.region.partition())?),
        };
        self.previous = Some((document, Arc::clone(&policy)));
        Ok(policy)
    }
}

fn properties(key: &Key, row: &InventoryKey, denied: &[&str]) -> KeyEntry {
    let record = row.metadata.as_ref().map(|_| &key.record);
    let rotation = match row.rotation_period_in_days {
        Some(period) => format!("every {} days", period.0),
        // An AWS managed key rotates, although GetKeyRotationStatus denies it.
        None if record.is_some_and(|record| record.managed_for.is_some()) => "automatic".to_owned(),
        None if record.is_some_and(|record| !life_cycle::can_enable_rotation(record)) => {
            "manual".to_owned()
        }
        None => "off".to_owned(),
    };
    let material_date = row
        .material_date
        .map_or_else(|| "not recorded".to_owned(), |date| iso8601(date.0));
    let unless_denied = |action, value| (!denied.contains(&action)).then_some(value);
    KeyEntry {
        arn: key.arn.clone(),
        aliases: row.aliases.as_ref().map(|aliases| {
            aliases
                .0
                .iter()
                .map(|alias| alias.as_str().to_owned())
                .collect()
        }),
        description: record.map(|record| record.description.clone()),
        tags: row.tags.as_ref().map(|_| {
            key.record
                .tags
                .iter()
                .map(|tag| (tag.key.clone(), tag.value.clone()))
                .collect()
        }),
        state: row
            .metadata
            .as_ref()
            .and_then(|metadata| metadata.key_state)
            .map(|state| state.as_str()),
        spec: record.map(|record| record.spec.wire().as_str()),
        usage: record.map(|record| record.usage.wire().as_str()),
        origin: record.map(|record| record.origin.wire().as_str()),
        manager: record.map(|record| record.manager().as_str()),
        created: record.map(|record| iso8601(record.created.into())),
        rotation: unless_denied("kms:GetKeyRotationStatus", rotation),
        material_date: record.and(unless_denied("kms:ListKeyRotations", material_date)),
        last_used: unless_denied(
            "kms:GetKeyLastUsage",
            date_or_never(row.last_used_date.map(|date| date.0)),
        ),
        access: None,
        findings: Vec::new(),
        actions: record.map_or(Actions::ALL, Actions::of_key),
    }
}
