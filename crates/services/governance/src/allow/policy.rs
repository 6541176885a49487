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

/// A longer policy is stored without indentation, which would double its size.
const INDENTED_CHARACTERS_MAX: usize = 10_240;
const GIVEN_BY: &str = "GivenBy";
pub(super) const SHARED_BY: &str = "SharedBy";
/// The way out of a policy that was edited by hand. It must not advise to copy or repeat a permission,
/// because a share would then outlast its owner.
pub(super) const EDITED_REMEDY: &str = "Undo the edit, and put any statements that you added into a \
    policy with another name. If you cannot, delete that policy, which ends all its permissions. \
    That ends nothing that its holder has shared: revoke its access to each resource that it names, \
    together with the shares. A review of unused access lists the shares that remain.";

/// A right on the resources whose ARNs match a pattern.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Permission {
    pub right: &'static Right,
    pub pattern: String,
    pub giver: Giver,
}

/// Who gave a permission, by the unique ID of a user or role, or the ID of the account.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Giver {
    /// An administrator, before stored version 4.
    Unrecorded,
    Administrator(String),
    Owner(String),
}

/// Permissions, each with its end if it has one.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct AccessPolicy(pub BTreeMap<Permission, Option<UnixMillis>>);

impl Permission {
    pub(super) fn new(right: &'static Right, pattern: &str, giver: Giver) -> Self {
        Self {
            right,
            pattern: pattern.to_owned(),
            giver,
        }
    }

    pub(super) fn region(&self) -> &str {
        self.pattern.split(':').nth(3).unwrap_or_default()
    }
}

impl Giver {
    /// Returns the ID of the owner who shared the permission.
    pub(super) fn owner(&self) -> Option<&str> {
        match self {
            Self::Owner(id) => Some(id),
            Self::Unrecorded | Self::Administrator(_) => None,
        }
    }

    fn of_sid(sid: &str) -> Self {
        match (sid.split_once(GIVEN_BY), sid.split_once(SHARED_BY)) {
            (_, Some((_, id))) => Self::Owner(id.to_owned()),
            (Some((_, id)), None) => Self::Administrator(id.to_owned()),
            (None, None) => Self::Unrecorded,
        }
    }
}

impl AccessPolicy {
    /// Returns `None` unless [`Self::document`] would write the same statements.
    pub(super) fn parse(document: &str) -> Option<Self> {
        let document: Value = serde_json::from_str(document).ok()?;
        let mut policy = Self::default();
        for statement in document.get("Statement")?.as_array()? {
            let end = statement.pointer("/Condition/DateLessThan/aws:CurrentTime");
            let end = end.and_then(Value::as_str).and_then(parse_iso8601);
            let name = statement
                .get("Sid")
                .and_then(Value::as_str)
                .unwrap_or_default();
            let giver = Giver::of_sid(name);
            let mut rights = RIGHTS.iter().filter(|right| name.starts_with(right.sid));
            if let Some(right) =
                rights.find(|right| sid(right, "", end, &giver).as_deref() == Some(name))
            {
                for pattern in statement.get("Resource")?.as_array()? {
                    let permission = Permission::new(right, pattern.as_str()?, giver.clone());
                    policy.0.insert(permission, end);
                }
            }
        }
        (policy.document()? == document).then_some(policy)
    }

    /// Returns the policy, unless it would be empty.
    pub(super) fn document(&self) -> Option<Value> {
        let mut groups: BTreeMap<_, Vec<&str>> = BTreeMap::new();
        for (held, end) in &self.0 {
            let group = groups.entry((held.right, *end, &held.giver));
            group.or_default().push(&held.pattern);
        }
        let mut all = Vec::new();
        for ((right, end, giver), patterns) in &groups {
            all.extend(statements(right, *end, giver, patterns));
        }
        // The permissions with a recorded giver share one such statement, which ends with the last.
        let with_tools = groups
            .keys()
            .filter(|(right, _, giver)| right.has_tools() && **giver != Giver::Unrecorded);
        if let Some(end) = with_tools
            .map(|(_, end, _)| *end)
            .max_by_key(|end| (end.is_none(), *end))
        {
            all.push(statement(None, &SECRET_TOOLS, &["*"], end, None));
        }
        (!all.is_empty()).then(|| json!({"Version": "2012-10-17", "Statement": all}))
    }

    /// Returns the text to store, unless the policy would be empty.
    pub(super) fn text(&self) -> Option<String> {
        self.document().map(|document| match document.to_string() {
            short if short.len() <= INDENTED_CHARACTERS_MAX => format!("{document:#}"),
            long => long,
        })
    }

    /// Compiles its statements as IAM would.
    pub(super) fn compile(&self) -> Option<CompiledPolicy> {
        let policy = Policy::parse_stored(&self.document()?.to_string(), Grammar::Identity);
        Some(CompiledPolicy::new(&policy.ok()?))
    }

    /// Drops the permissions that have ended.
    pub(super) fn prune(&mut self, now: UnixMillis) {
        self.0.retain(|_, end| end.is_none_or(|end| end > now));
    }
}

/// Returns whether the generated pattern `own` matches every ARN that `other` does.
pub(super) fn covers(own: &str, other: &str) -> bool {
    own.strip_suffix('*')
        .map_or(own == other, |folder| other.starts_with(folder))
}

/// Returns the end that the Sid of a generated statement names.
pub(super) fn end_in_sid(sid: &str) -> Option<UnixMillis> {
    let digits = sid
        .split_once("Until")?
        .1
        .split(char::is_alphabetic)
        .next()?;
    Some(UnixMillis(digits.parse::<i64>().ok()?.checked_mul(1000)?))
}

fn statement(
    sid: Option<String>,
    actions: &[&str],
    resources: &[&str],
    end: Option<UnixMillis>,
    tests: Option<Value>,
) -> Value {
    let mut conditions = Map::new();
    if let Some(end) = end {
        conditions.insert(
            "DateLessThan".to_owned(),
            json!({"aws:CurrentTime": iso8601(end)}),
        );
    }
    if let Some(Value::Object(tests)) = tests {
        conditions.extend(tests);
    }
    let conditions = (!conditions.is_empty()).then_some(conditions);
    let mut all = json!({"Sid": sid, "Effect": "Allow", "Action": actions, "Resource": resources, "Condition": conditions});
    if let Some(members) = all.as_object_mut() {
        members.retain(|_, value| !value.is_null());
    }
    all
}

fn statements(
    right: &Right,
    end: Option<UnixMillis>,
    giver: &Giver,
    patterns: &[&str],
) -> Vec<Value> {
    let statement = |part: &str, actions: &[&str], resources: &[&str], tests: Option<Value>| {
        statement(sid(right, part, end, giver), actions, resources, end, tests)
    };
    let with_recovery = (right.level == PermissionLevel::Delete)
        .then(|| json!({"BoolIfExists": {"secretsmanager:ForceDeleteWithoutRecovery": "false"}}));
    let mut all = vec![statement(
        "",
        &Vec::from_iter(right.actions()),
        patterns,
        with_recovery,
    )];
    let route = match right.kind {
        AssetType::Key => return all,
        _ if right.on_key.is_empty() => return all,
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
    if right.has_tools() && *giver == Giver::Unrecorded {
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

/// Where the giver is recorded, only the first statement of a right has a Sid, which saves room.
fn sid(right: &Right, part: &str, end: Option<UnixMillis>, giver: &Giver) -> Option<String> {
    let until = end.map(|end| format!("Until{}", end.seconds()));
    let giver = match giver {
        Giver::Unrecorded => String::new(),
        _ if !part.is_empty() => return None,
        Giver::Administrator(id) => format!("{GIVEN_BY}{id}"),
        Giver::Owner(id) => format!("{SHARED_BY}{id}"),
    };
    Some(format!(
        "{}{part}{}{giver}",
        right.sid,
        until.unwrap_or_default()
    ))
}
