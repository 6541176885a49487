//! Reads how the source's entities, groups and MFA bear on the logins of each auth mount.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::texts;
use crate::BoxError;
use crate::json::{items, member, text};
use crate::vault::Client;

/// What holds for some clients of one auth mount.
#[derive(Default)]
pub(super) struct Identities {
    /// The policies that their entities and groups add.
    pub policies: BTreeSet<String>,
    /// The aliases of those that are locked out. In AppRole, an alias is a role ID.
    pub disabled: BTreeSet<String>,
    pub needs_mfa: bool,
}

/// Returns the identities by the accessor of their mount, or by the type of all mounts that need MFA.
pub(super) fn read(client: &mut Client) -> Result<BTreeMap<String, Identities>, BoxError> {
    let mut found: BTreeMap<String, Identities> = BTreeMap::new();
    let mut with_mfa = BTreeSet::new();
    for rule in read_all(client, "identity/mfa/login-enforcement")?.values() {
        with_mfa.extend(texts(rule, "identity_entity_ids"));
        with_mfa.extend(texts(rule, "identity_group_ids"));
        let mounts = ["auth_method_accessors", "auth_method_types"].map(|name| texts(rule, name));
        for mount in mounts.into_iter().flatten() {
            found.entry(mount).or_default().needs_mfa = true;
        }
    }
    let groups = read_all(client, "identity/group/id")?;
    let mut add = |alias: &Value, id: &str, own: &Value, group_ids: Vec<String>| {
        let mount = found.entry(text(alias, "mount_accessor").to_owned());
        let mount = mount.or_default();
        mount.policies.extend(texts(own, "policies"));
        mount.needs_mfa |= with_mfa.contains(id);
        if member(own, "disabled").as_bool() == Some(true) {
            mount.disabled.insert(text(alias, "name").to_owned());
        }
        let (mut waiting, mut seen) = (group_ids, BTreeSet::new());
        while let Some(id) = waiting.pop() {
            mount.needs_mfa |= with_mfa.contains(&id);
            if let Some(group) = groups.get(&id).filter(|_| seen.insert(id)) {
                mount.policies.extend(texts(group, "policies"));
                waiting.extend(texts(group, "parent_group_ids"));
            }
        }
    };
    // Whoever logs in can become a member of an external group.
    for (id, group) in &groups {
        add(member(group, "alias"), id, group, vec![id.clone()]);
    }
    // There is one for each client, so they are not kept.
    for id in client.list("identity/entity/id")? {
        let entity = client.get_json(&format!("identity/entity/id/{id}"), "")?;
        for alias in items(&entity, "aliases") {
            add(alias, &id, &entity, texts(&entity, "group_ids"));
        }
    }
    Ok(found)
}

fn read_all(client: &mut Client, path: &str) -> Result<BTreeMap<String, Value>, BoxError> {
    let mut all = BTreeMap::new();
    for name in client.list(path)? {
        let value = client.get_json(&format!("{path}/{name}"), "")?;
        all.insert(name, value);
    }
    Ok(all)
}
