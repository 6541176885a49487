//! Converts between permissions and the inline policy that is their only record.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};
use strongroom_aws::strongroom::{AssetType, PermissionLevel};
use strongroom_aws::time::{iso8601, parse_iso8601};
use strongroom_base::UnixMillis;
use strongroom_policy::{CompiledPolicy, Grammar, Policy};
use strongroom_service_ssm::hiding::BY_PATH;

use super::rights::{RIGHTS, Right, list_action};

/// Neither has a resource. A batch also needs GetSecretValue on each secret.
pub(super) const SECRET_TOOLS: [&str; 2] = [
    "secretsmanager:BatchGetSecretValue",
    "secretsmanager:GetRandomPassword",
];

/// A right on the resources whose ARNs match a pattern.
pub(super) type Permission = (&'static Right, String);

/// Permissions, each with its end if it has one.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct AccessPolicy(pub BTreeMap<Permission, Option<UnixMillis>>);

impl AccessPolicy {
    /// Returns `None` unless [`Self::document`] would write the same statements.
    pub(super) fn parse(document: &str) -> Option<Self> {
        let document: Value = serde_json::from_str(document).ok()?;
        let mut policy = Self::default();
        for statement in document.get("Statement")?.as_array()? {
            let end = statement.pointer("/Condition/DateLessThan/aws:CurrentTime");
            let end = end.and_then(Value::as_str).and_then(parse_iso8601);
            let name = statement.get("Sid")?.as_str()?;
            if let Some(right) = RIGHTS.iter().find(|right| sid(right, "", end) == name) {
                for pattern in statement.get("Resource")?.as_array()? {
                    policy.0.insert((right, pattern.as_str()?.to_owned()), end);
                }
            }
        }
        (policy.document()? == document).then_some(policy)
    }

    /// Returns the policy, unless it would be empty.
    pub(super) fn document(&self) -> Option<Value> {
        let mut groups: BTreeMap<_, Vec<&str>> = BTreeMap::new();
        for ((right, pattern), end) in &self.0 {
            groups.entry((*right, *end)).or_default().push(pattern);
        }
        let all = Vec::from_iter(
            groups
                .iter()
                .flat_map(|((right, end), patterns)| statements(right, *end, patterns)),
        );
        (!all.is_empty()).then(|| json!({"Version": "2012-10-17", "Statement": all}))
    }

    /// Compiles its statements as IAM would.
    pub(super) fn compile(&self) -> Option<CompiledPolicy> {
        let policy = Policy::parse_kept(&self.document()?.to_string(), Grammar::Identity);
        Some(CompiledPolicy::new(&policy.ok()?))
    }

    /// Drops the permissions that have ended.
    pub(super) fn prune(&mut self, now: UnixMillis) {
        self.0.retain(|_, end| end.is_none_or(|end| end > now));
    }
}

/// Returns the end that the Sid of a generated statement names.
pub(super) fn end_in_sid(sid: &str) -> Option<UnixMillis> {
    let seconds: i64 = sid.split_once("Until")?.1.parse().ok()?;
    Some(UnixMillis(seconds.checked_mul(1000)?))
}

fn statements(right: &Right, end: Option<UnixMillis>, patterns: &[&str]) -> Vec<Value> {
    let statement = |part: &str, actions: &[&str], resources: &[&str], tests: Option<Value>| {
        let until = end.map(|end| json!({"aws:CurrentTime": iso8601(end)}));
        let mut conditions = object([("DateLessThan", until)]);
        if let Some(Value::Object(tests)) = tests {
            conditions.extend(tests);
        }
        Value::from(object([
            ("Sid", Some(sid(right, part, end).into())),
            ("Effect", Some("Allow".into())),
            ("Action", Some(actions.into())),
            ("Resource", Some(resources.into())),
            (
                "Condition",
                (!conditions.is_empty()).then(|| conditions.into()),
            ),
        ]))
    };
    let mut all = vec![statement(
        "",
        &Vec::from_iter(right.actions()),
        patterns,
        None,
    )];
    let route = match right.kind {
        AssetType::Key => return all,
        AssetType::Secret => {
            json!({"kms:ViaService": "secretsmanager.*", "kms:EncryptionContext:SecretARN": patterns})
        }
        AssetType::Parameter => {
            json!({"kms:ViaService": "ssm.*", "kms:EncryptionContext:PARAMETER_ARN": patterns})
        }
    };
    // No key is named, so that neither a change of key nor a new secret causes an outage.
    all.push(statement(
        "Key",
        right.on_key,
        &["*"],
        Some(json!({"StringLike": route})),
    ));
    if right.has_tools() {
        all.push(statement("Tools", &SECRET_TOOLS, &["*"], None));
    }
    if (right.kind, right.level) == (AssetType::Secret, PermissionLevel::Write) {
        // The Vault port sets this tag on a new secret. Any other could change who has access.
        let only = json!({
            "ForAllValues:StringEquals": {"aws:TagKeys": "strongroom:keep-versions"},
            "StringEquals": {"aws:RequestTag/strongroom:keep-versions": "true"},
        });
        all.push(statement(
            "Tag",
            &["secretsmanager:TagResource"],
            patterns,
            Some(only),
        ));
    }
    if right.level == PermissionLevel::List {
        let regions = BTreeSet::from_iter(
            patterns
                .iter()
                .filter_map(|pattern| pattern.split(':').nth(3)),
        );
        let here = json!({"StringEquals": {"aws:RequestedRegion": regions}});
        all.push(statement(
            "Names",
            &[list_action(right.kind)],
            &["*"],
            Some(here),
        ));
    }
    // The path /shop has the ARN of the parameter /shop, which is not below it.
    let paths = patterns
        .iter()
        .filter_map(|pattern| Some([pattern.strip_suffix("/*")?, *pattern]));
    let paths = Vec::from_iter(paths.flatten().filter(|path| path.contains('/')));
    if right.kind == AssetType::Parameter && !paths.is_empty() {
        all.push(statement("Path", &[BY_PATH], &paths, None));
    }
    all
}

fn sid(right: &Right, part: &str, end: Option<UnixMillis>) -> String {
    let until = end.map(|end| format!("Until{}", end.seconds()));
    format!("{}{part}{}", right.sid, until.unwrap_or_default())
}

fn object<const N: usize>(members: [(&str, Option<Value>); N]) -> Map<String, Value> {
    members
        .into_iter()
        .filter_map(|(name, value)| Some((name.to_owned(), value?)))
        .collect()
}
