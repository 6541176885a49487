//! Reads everything that gives access to a key by name, and describes it for confirmation.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use strongroom_base::hex;
use strongroom_core::call::Call;
use strongroom_core::dependents::policies::extend_to_successor;
use strongroom_core::failure::{Failure, Unreadable};
use strongroom_core::request::direct::Request;
use strongroom_core::storage::key::{Key, KeyName};
use strongroom_crypto::digest::sha256;

use super::documents::{as_list, conditions, statements, texts};
use super::{alias_conditions, restriction};
use crate::allow::key_mentions::Mention;

/// An ID that no key has.
const UNUSED_ID: &str = "00000000-0000-4000-8000-000000000000";
/// The members that CreateGrant takes over from ListGrants.
const GRANT_TERMS: [&str; 7] = [
    "Constraints",
    "GranteePrincipal",
    "GranteeServicePrincipal",
    "Name",
    "Operations",
    "RetiringPrincipal",
    "RetiringServicePrincipal",
];

/// The access to a key that is about to be replaced.
pub(super) struct Access {
    /// Its key policy, without the restriction of an earlier replacement.
    pub policy: Value,
    pub grants: Grants,
    pub tags: Vec<Value>,
    pub aliases: Vec<String>,
    /// The policies and tags that name either key, or select keys by alias, each with its label.
    pub mentions: Vec<(String, Mention)>,
    /// Whether the caller may not read some of those.
    pub has_hidden_mentions: bool,
}

/// The IDs of a key's grants, by their terms as an input of CreateGrant in JSON.
pub(super) type Grants = BTreeMap<String, Vec<String>>;

impl Access {
    pub(super) async fn read(
        call: &Call<'_>,
        former: &Key,
        successor: &KeyName,
    ) -> Result<Self, Failure> {
        let aliases = list(call, "ListAliases", "Aliases", former).await?;
        let aliases = Vec::from_iter(
            aliases
                .iter()
                .flat_map(|alias| texts(alias, "AliasName"))
                .map(str::to_owned),
        );
        let is_wanted = |text: &str| {
            text.contains(former.name.id.as_str())
                || text.contains(successor.id.as_str())
                || extend_to_successor(text, &former.name, successor).is_some()
                || !alias_conditions::effects(text, &former.name, &aliases).is_empty()
        };
        let (mut mentions, mut has_hidden_mentions) = (Vec::new(), false);
        for mention in Mention::all(call, &is_wanted).await? {
            match mention.label(call)? {
                Some(label) => mentions.push((label, mention)),
                None => has_hidden_mentions = true,
            }
        }
        Ok(Self {
            policy: restriction::without(policy(call, former).await?),
            grants: grants(call, former).await?,
            tags: tags(call, former).await?,
            aliases,
            mentions,
            has_hidden_mentions,
        })
    }

    /// Returns a line for each statement and grant. The lines stay the same while they are copied.
    pub(super) fn describe(&self, former: &KeyName, successor: &KeyName) -> BTreeSet<String> {
        let of_key = statements(&self.policy).iter();
        let mut lines = BTreeSet::from_iter(
            of_key.map(|it| format!("the key policy: {}", in_words(it, successor))),
        );
        for terms in self
            .grants
            .keys()
            .filter_map(|terms| terms.parse::<Value>().ok())
        {
            let grantee =
                ["GranteePrincipal", "GranteeServicePrincipal"].map(|name| joined(&terms, name));
            let limit = terms
                .get("Constraints")
                .map(|limit| format!(", within {limit}"));
            let operations = joined(&terms, "Operations");
            lines.insert(format!(
                "a grant: {operations} for {}{}",
                grantee.concat(),
                limit.unwrap_or_default()
            ));
        }
        // Policies for all keys can select them by their tags.
        let tags = self.tags.iter();
        lines.extend(tags.map(|tag| {
            format!(
                "a tag: {}={}",
                joined(tag, "TagKey"),
                joined(tag, "TagValue")
            )
        }));
        let other = KeyName {
            id: UNUSED_ID.parse().unwrap_or_else(|_| successor.id.clone()),
            ..successor.clone()
        };
        for (label, mention) in &self.mentions {
            for statement in statements(&mention.text.parse().unwrap_or_default()) {
                let text = json!({ "Statement": statement }).to_string();
                if text.contains(former.id.as_str())
                    || extend_to_successor(&text, former, &other).is_some()
                {
                    lines.insert(format!("{label}: {}", in_words(statement, successor)));
                } else if text.contains(successor.id.as_str()) {
                    lines.insert(format!(
                        "{label}, only on the new key: {}",
                        in_words(statement, successor)
                    ));
                }
            }
        }
        lines
    }
}

/// Identifies the access that a person has seen.
pub(super) fn digest(lines: &BTreeSet<String>) -> String {
    hex::encode(&sha256(&[json!(lines).to_string().as_bytes()]))
}

pub(super) async fn policy(call: &Call<'_>, key: &Key) -> Result<Value, Failure> {
    let response = read(call, "GetKeyPolicy", key).await?;
    let document = texts(&response, "Policy").next().unwrap_or_default();
    Ok(document.parse().map_err(|_| Unreadable)?)
}

pub(super) fn guardrail(call: &Call<'_>) -> Result<Option<String>, Failure> {
    let account = call.core.records.account(&call.caller.account)?;
    Ok(account.and_then(|stored| stored.record.guardrail))
}

pub(super) async fn tags(call: &Call<'_>, key: &Key) -> Result<Vec<Value>, Failure> {
    list(call, "ListResourceTags", "Tags", key).await
}

/// Omits the grants of deleted principals, which allow nothing.
pub(super) async fn grants(call: &Call<'_>, key: &Key) -> Result<Grants, Failure> {
    let mut all = Grants::new();
    for grant in list(call, "ListGrants", "Grants", key).await? {
        let is_deleted = |name| {
            texts(&grant, name)
                .any(|principal| !principal.contains([':', '.']) || principal.starts_with("AROA"))
        };
        if is_deleted("GranteePrincipal") {
            continue;
        }
        let members = GRANT_TERMS
            .into_iter()
            .filter(|name| *name != "RetiringPrincipal" || !is_deleted(name));
        let terms =
            Value::from_iter(members.filter_map(|name| Some((name, grant.get(name)?.clone()))));
        let ids = texts(&grant, "GrantId").map(str::to_owned);
        all.entry(terms.to_string()).or_default().extend(ids);
    }
    Ok(all)
}

/// Calls an operation of KMS that reads something of `key`.
pub(super) async fn read(
    call: &Call<'_>,
    operation: &'static str,
    key: &Key,
) -> Result<Value, Failure> {
    let request = Request::new("kms", operation, json!({ "KeyId": key.arn }));
    request.send(call, false).await
}

/// As [`read`], for all pages of a list.
async fn list(
    call: &Call<'_>,
    operation: &'static str,
    member: &str,
    key: &Key,
) -> Result<Vec<Value>, Failure> {
    let (mut items, mut marker) = (Vec::new(), None);
    loop {
        let input = json!({ "KeyId": key.arn, "Marker": marker });
        let page = Request::new("kms", operation, input)
            .send(call, false)
            .await?;
        items.extend_from_slice(page.get(member).map_or(&[], as_list));
        marker = page.get("NextMarker").cloned();
        if marker.is_none() {
            return Ok(items);
        }
    }
}

/// Returns a text such as `Allow kms:Decrypt for ARN, if StringEquals kms:CallerAccount 111122223333`.
/// It omits the values that the handover adds.
fn in_words(statement: &Value, successor: &KeyName) -> String {
    let mut words = joined(statement, "Effect");
    let elements = [
        ("Action", " "),
        ("NotAction", " all actions except "),
        ("Principal", " for "),
        ("NotPrincipal", " for everybody except "),
    ];
    for (name, introduction) in elements
        .into_iter()
        .filter(|(name, _)| statement.get(name).is_some())
    {
        words += &format!("{introduction}{}", joined(statement, name));
    }
    if statement.get("NotResource").is_some() {
        words += " on other keys";
    }
    for (operator, key, values) in conditions(statement) {
        let values = as_list(values).iter();
        let mut values = Vec::from_iter(
            values.map(|it| it.as_str().map_or_else(|| it.to_string(), str::to_owned)),
        );
        values.retain(|value| !value.contains(successor.id.as_str()));
        words += &format!(", if {operator} {key} {}", values.join(" or "));
    }
    words
}

fn joined(object: &Value, name: &str) -> String {
    Vec::from_iter(texts(object, name)).join(", ")
}
