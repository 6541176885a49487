//! Reads the policies of the source, and finds those that a role's tokens have or may have.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::Plan;
use super::acl::{self, Acl, Rule};
use super::logins::{Role, texts};
use crate::Failed;
use crate::json::{items, member, text};
use crate::vault::Client;

/// Every installation has these.
const BUILT_IN: [&str; 3] = ["default", "response-wrapping", "root"];

pub(super) struct Policies {
    /// `None` for a policy that cannot be read here.
    rules: BTreeMap<String, Option<Vec<Rule>>>,
    /// By the accessor of an auth mount: the policies that entities and groups add to some tokens.
    of_identities: BTreeMap<String, BTreeSet<String>>,
    used: BTreeSet<String>,
}

impl Policies {
    pub(super) fn read(client: &mut Client) -> Result<Self, Failed> {
        let mut rules = BTreeMap::new();
        for name in client.list("sys/policies/acl")? {
            let policy = client.get_json(&format!("sys/policies/acl/{name}"), "")?;
            let expiration = text(&policy, "expiration");
            let lasts = expiration.is_empty() || expiration.starts_with("0001-");
            let parsed = acl::parse(&name, text(&policy, "policy"));
            rules.insert(name, parsed.filter(|_| lasts));
        }
        Ok(Self {
            rules,
            of_identities: read_identities(client)?,
            used: BTreeSet::new(),
        })
    }

    /// Returns the rules of `role`. A policy that does not exist has none.
    pub(super) fn of_role(&mut self, role: &Role, plan: &mut Plan) -> Acl {
        let possible = self.of_identities.get(&role.accessor).into_iter().flatten();
        let mut all = Vec::new();
        for name in role
            .policies
            .iter()
            .chain(possible)
            .collect::<BTreeSet<_>>()
        {
            let is_certain = role.policies.contains(name);
            if is_certain {
                self.used.insert(name.clone());
            } else {
                let remark = format!(
                    "the policy {name} of an entity or group, which gives nothing here, but can \
                     withhold what the role's own give"
                );
                plan.leave(&role.path, remark);
            }
            match self.rules.get(name) {
                None => {}
                Some(Some(rules)) => all.extend(rules.iter().map(|rule| Rule {
                    is_certain,
                    ..rule.clone()
                })),
                Some(None) => {
                    let remark = format!(
                        "all permissions, because the policy {name} expires, or has syntax that this \
                         command cannot read"
                    );
                    plan.leave(&role.path, remark);
                    all.push(Rule::unknown(name));
                }
            }
        }
        Acl(all)
    }

    pub(super) fn list_unused(&self, plan: &mut Plan) {
        for name in self.rules.keys() {
            if !self.used.contains(name) && !BUILT_IN.contains(&name.as_str()) {
                plan.leave(&format!("policy {name}"), "no role of this script has it");
            }
        }
    }
}

fn read_identities(client: &mut Client) -> Result<BTreeMap<String, BTreeSet<String>>, Failed> {
    let mut groups = BTreeMap::new();
    for id in client.list("identity/group/id")? {
        let group = client.get_json(&format!("identity/group/id/{id}"), "")?;
        groups.insert(id, group);
    }
    let mut found: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let mut add = |alias: &Value, own: &Value, group_ids: Vec<String>| {
        let names = found.entry(text(alias, "mount_accessor").to_owned());
        let names = names.or_default();
        names.extend(texts(own, "policies"));
        let (mut waiting, mut seen) = (group_ids, BTreeSet::new());
        while let Some(id) = waiting.pop() {
            if let Some(group) = groups.get(&id).filter(|_| seen.insert(id)) {
                names.extend(texts(group, "policies"));
                waiting.extend(texts(group, "parent_group_ids"));
            }
        }
    };
    // Whoever logs in can become a member of an external group.
    for (id, group) in &groups {
        add(member(group, "alias"), group, vec![id.clone()]);
    }
    for id in client.list("identity/entity/id")? {
        let entity = client.get_json(&format!("identity/entity/id/{id}"), "")?;
        for alias in items(&entity, "aliases") {
            add(alias, &entity, texts(&entity, "group_ids"));
        }
    }
    Ok(found)
}
