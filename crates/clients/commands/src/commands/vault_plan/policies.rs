//! Reads the policies of the source, and finds those that a role's tokens have or may have.

use std::collections::{BTreeMap, BTreeSet};

use super::Plan;
use super::acl::{self, Acl, Rule};
use super::logins::Role;
use crate::BoxError;
use crate::json::text;
use crate::vault::Client;

/// Every installation has these.
const BUILT_IN: [&str; 3] = ["default", "response-wrapping", "root"];

pub(super) struct Policies {
    /// `None` for a policy that cannot be read here.
    rules: BTreeMap<String, Option<Vec<Rule>>>,
    used: BTreeSet<String>,
}

impl Policies {
    pub(super) fn read(client: &mut Client) -> Result<Self, BoxError> {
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
            used: BTreeSet::new(),
        })
    }

    /// Returns the rules of `role`. A policy that does not exist has none.
    pub(super) fn of_role(&mut self, role: &Role, plan: &mut Plan) -> Acl {
        let possible = &role.possible_policies;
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
