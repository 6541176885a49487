//! One permission with its uses, and the commands that remove or narrow it.
//!
//! INVARIANT: a narrower permission is advised only if its own statements allow each of those uses.

use std::collections::{BTreeMap, BTreeSet};

use strongroom_aws::strongroom::{
    AssetType, HeldPermission, PermissionLevel, UnusedPermission, WrittenStatement, is_use,
    kind_and_name,
};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_policy::{Case, Effect, MapContext, Resource, ResourcePolicy, matches_pattern};
use strongroom_service_ssm::hiding::BY_PATH;

use crate::question::text_list;
use crate::team::assets::{Scope, describe};
use crate::team::holder::Holder;
use crate::team::iam::Iam;
use crate::team::listing::written_policies;
use crate::team::orphans;
use crate::team::policy::{AccessPolicy, Giver, Permission, SECRET_TOOLS, covers};
use crate::team::rights::{RIGHTS, Right};

/// A prefix under which more resources were used is not replaced with their names.
const NAMES_MAX: usize = 5;
/// Whoever calls one of these needs the prefix itself. In a replica's Region, the last is all that
/// a new secret needs.
const PREFIX_ACTIONS: [&str; 4] = [
    "secretsmanager:CreateSecret",
    BY_PATH,
    "ssm:PutParameter",
    "kms:Encrypt",
];

pub(super) struct Entry {
    /// A name such as `group/shop`.
    holder: String,
    source: Source,
    actions: BTreeSet<String>,
    /// The actions on each resource, for at most one more than [`NAMES_MAX`]. An action of KMS on a
    /// secret or parameter is the use of its key.
    used: BTreeMap<String, BTreeSet<String>>,
    /// An action of the period that may have needed it, although the log does not show that.
    needed_by: Option<String>,
    /// Whether it was used by the user that the review is about.
    pub is_used_by_member: bool,
    /// Whether an owner can give it to others, and loses that ability without it.
    backs_share: bool,
}

enum Source {
    Generated(&'static Right, HeldPermission),
    Written(WrittenStatement),
}

impl Entry {
    /// Returns the entries of `holder` in the Region of the call, and warns of the other Regions.
    pub(super) fn all(
        iam: &Iam<'_>,
        holder: &Holder,
        warnings: &mut BTreeSet<String>,
    ) -> Result<Vec<Self>, Failure> {
        let (call, mut sources) = (iam.call, Vec::new());
        let mut generated = holder.access_policy().unwrap_or_default();
        generated.prune(call.kms.access_time());
        for (permission, end) in &generated.0 {
            match permission.right.level {
                PermissionLevel::Share => {
                    _ = warnings.insert("The use of 'share' was not reviewed.".to_owned())
                }
                _ => sources.push(Source::Generated(
                    permission.right,
                    describe(call, permission, *end)?,
                )),
            }
        }
        for orphan in orphans::held_by(call, holder, &|_| true)? {
            let (holder, owner) = (
                holder.label(),
                orphan.given_by.as_ref().map_or("", |name| name.as_str()),
            );
            warnings.insert(format!(
                "{holder} keeps {orphan}, which {owner} shared and no longer holds."
            ));
        }
        sources.extend(
            written_policies(iam, holder)?
                .1
                .into_iter()
                .map(Source::Written),
        );
        sources.retain(|source| {
            let regions = || {
                source
                    .patterns()
                    .map(|pattern| pattern.split(':').nth(3).unwrap_or("*"))
            };
            let applies = regions().any(|region| matches_pattern(region, call.region.as_str()));
            let other = regions().next().filter(|_| !applies);
            warnings.extend(
                other.map(|other| {
                    format!("Permissions in {other} were not reviewed; pass --region.")
                }),
            );
            applies
        });
        let entries = sources.into_iter().map(|source| Self {
            holder: holder.label(),
            source,
            actions: BTreeSet::new(),
            used: BTreeMap::new(),
            needed_by: None,
            is_used_by_member: false,
            backs_share: false,
        });
        Ok(entries.collect())
    }

    pub(super) fn lasts(&self) -> bool {
        matches!(&self.source, Source::Generated(_, held) if held.expires.is_none())
    }

    /// Returns whether it gives `action` on the key of the secret or parameter `arn`.
    pub(super) fn gives_key(&self, action: &str, arn: &str) -> bool {
        matches!(&self.source, Source::Generated(right, held)
            if right.on_key.contains(&action) && matches_pattern(held.pattern.as_str(), arn))
    }

    pub(super) fn gives(&self, action: &str, resource: &str) -> bool {
        let has_action = match &self.source {
            Source::Generated(right, _) => {
                right.actions().any(|own| own == action)
                    || action == BY_PATH
                        && right.kind == AssetType::Parameter
                        && self.source.is_wide()
            }
            Source::Written(statement) => {
                let action = action.to_ascii_lowercase();
                statement
                    .actions
                    .0
                    .iter()
                    .any(|pattern| matches_pattern(pattern.as_str(), &action))
            }
        };
        // The read of an empty path names only that path.
        let is_path_of =
            |pattern: &str| action == BY_PATH && pattern.strip_suffix("/*") == Some(resource);
        has_action
            && self
                .source
                .patterns()
                .any(|pattern| matches_pattern(pattern, resource) || is_path_of(pattern))
    }

    pub(super) fn add(&mut self, action: &str, resource: &str) {
        self.actions.insert(action.to_owned());
        if self.used.len() <= NAMES_MAX {
            self.used
                .entry(resource.to_owned())
                .or_default()
                .insert(action.to_owned());
        }
    }

    /// Returns whether `action` stays allowed without a resource, whatever the advice for it is.
    pub(super) fn keeps_anywhere(&self, action: &str) -> bool {
        self.lasts() && self.has_tool(action) && !self.used.is_empty()
    }

    /// Keeps the advice from removing an `action` that the call `cause` may have needed on any resource.
    pub(super) fn spare(&mut self, action: &str, cause: &str) {
        let has_action =
            matches!(&self.source, Source::Generated(right, _) if right.main.contains(&action));
        if has_action && !self.actions.contains(action)
            || self.has_tool(action) && self.used.is_empty()
        {
            self.needed_by = Some(cause.to_owned());
        }
    }

    /// Leaves it unreviewed if an owner of the `shared` pattern can give a part of it, and returns a warning then.
    pub(super) fn spare_for_owner(&mut self, shared: &str) -> Option<String> {
        let Source::Generated(_, held) = &self.source else {
            return None;
        };
        let own = held.pattern.as_str();
        if held.shared_by.is_some() || !covers(own, shared) && !covers(shared, own) {
            return None;
        }
        self.backs_share = true;
        Some(format!(
            "{held} of {} was not reviewed, because an owner shares from it.",
            self.holder
        ))
    }

    /// Returns what is unused of it. `member` is the user that the review is about.
    pub(super) fn finding(
        &self,
        call: &Call<'_>,
        member: Option<&str>,
    ) -> Result<Option<UnusedPermission>, Failure> {
        if self.backs_share {
            return Ok(None);
        }
        let narrower = match self.used.is_empty() {
            true => Some(Vec::new()),
            false => self.replacement(call)?,
        };
        let commands = narrower.and_then(|narrower| self.commands(call, &narrower));
        let (is_list, is_used) = (
            self.level() == Some(PermissionLevel::List),
            self.actions.iter().any(|it| is_use(it)),
        );
        let (finding, commands) = match (&self.source, &self.needed_by, commands) {
            // The log does not tie a listing to a prefix, which may be empty.
            _ if is_list && self.used.is_empty() => (
                "nothing was read; revoke it unless a program lists these names".to_owned(),
                None,
            ),
            (_, Some(cause), _) => (
                format!("not needed by the log's records, but {cause} was called and may need it"),
                None,
            ),
            // Its replacement would be an administrator's, and would not leave with the owner.
            (Source::Generated(_, held), None, Some(_))
                if held.shared_by.is_some() && !self.used.is_empty() =>
            {
                (
                    "only partly used; ask the owner who shared it for a narrower one".to_owned(),
                    None,
                )
            }
            // Its replacement would not end.
            (Source::Generated(..), None, Some(_)) if !self.lasts() && !self.used.is_empty() => (
                "only partly used; it ends by itself, or you can replace it with a narrower one"
                    .to_owned(),
                None,
            ),
            (source, None, Some(commands)) => (
                source.verdict(self.used.is_empty()).to_owned(),
                Some(commands),
            ),
            // No command can remove the others without breaking a call of the period.
            (source, ..) if !is_list && (!is_used || source.has_wide_action()) => {
                let actions = Vec::from_iter(self.actions.iter().map(String::as_str)).join(", ");
                let remedy = match is_used {
                    true => "replace its wildcard with the actions that are needed",
                    false => "revoke it unless a program needs that",
                };
                (format!("used only for {actions}; {remedy}"), None)
            }
            _ => match member
                .filter(|_| is_used && self.holder.starts_with("group/") && !self.is_used_by_member)
            {
                Some(member) => (
                    format!("not used by {member}, but by other members of the group"),
                    None,
                ),
                None => return Ok(None),
            },
        };
        Ok(Some(UnusedPermission {
            principal: self.holder.as_str().into(),
            permission: match &self.source {
                Source::Generated(_, held) => held.to_string().into(),
                Source::Written(statement) => statement.name.clone(),
            },
            finding: finding.into(),
            commands: text_list(commands.unwrap_or_default()),
        }))
    }

    fn level(&self) -> Option<PermissionLevel> {
        match &self.source {
            Source::Generated(right, _) => Some(right.level),
            Source::Written(_) => None,
        }
    }

    fn has_tool(&self, action: &str) -> bool {
        matches!(&self.source, Source::Generated(right, _) if right.has_tools())
            && SECRET_TOOLS.contains(&action)
    }

    /// Returns the commands that replace it with the `narrower` permissions.
    fn commands(&self, call: &Call<'_>, narrower: &[(&Right, &str)]) -> Option<Vec<String>> {
        let command = |verb: &str, right: &Right, name: &str| {
            let (holder, name) = (
                shlex::try_quote(&self.holder).ok()?,
                shlex::try_quote(name).ok()?,
            );
            let (kind, level) = (right.kind.as_str(), right.level.as_str());
            let separator = if name.starts_with('-') { '=' } else { ' ' };
            Some(format!(
                "strongroom {verb} {holder} --{kind}{separator}{name} --{level} --region {}",
                call.region
            ))
        };
        let mut commands = Vec::new();
        for (right, name) in narrower {
            // It may have been looked up in vain, or deleted since.
            let future = if right.kind == AssetType::Key {
                ""
            } else {
                " --future"
            };
            commands.push(command("allow", right, name)? + future);
        }
        let Source::Generated(right, held) = &self.source else {
            // They could widen the access, so nobody must run them unread.
            return Some(
                commands
                    .iter()
                    .map(|command| format!("#   {command}"))
                    .collect(),
            );
        };
        commands.push(command("revoke", right, held.name.as_str())? + " --keep-others");
        Some(vec![commands.join(" && ")])
    }

    /// Returns the narrower permissions that allow all its uses, if there are any.
    fn replacement(&self, call: &Call<'_>) -> Result<Option<Vec<(&'static Right, &str)>>, Failure> {
        // Its replacement would not list.
        if self.level() == Some(PermissionLevel::List) {
            return Ok(None);
        }
        let needs_prefix = self.used.iter().any(|(arn, actions)| {
            !arn.contains(":kms:")
                && PREFIX_ACTIONS
                    .iter()
                    .any(|action| actions.contains(*action))
        });
        if self.source.is_wide() && self.used.len() <= NAMES_MAX && !needs_prefix {
            let mut all = Vec::new();
            for (arn, actions) in &self.used {
                // The caller chose the name of a missing secret, which may look like a prefix.
                let Some((kind, name)) = kind_and_name(arn).filter(|(_, name)| !name.contains('*'))
                else {
                    return Ok(None);
                };
                all.push(
                    self.narrowest(call, (kind, name), arn, actions)?
                        .map(|right| (right, name)),
                );
            }
            return Ok(all.into_iter().collect());
        }
        let Source::Generated(right, held) = &self.source else {
            return Ok(None);
        };
        let name = held.name.as_str();
        let narrowest = self.narrowest(
            call,
            (right.kind, name),
            held.pattern.as_str(),
            &self.actions,
        )?;
        Ok(narrowest
            .filter(|other| other != right)
            .map(|other| vec![(other, name)]))
    }

    /// Returns the right on `name` that allows `actions` on `arn`, and is part of all others that do.
    fn narrowest(
        &self,
        call: &Call<'_>,
        (kind, name): (AssetType, &str),
        arn: &str,
        actions: &BTreeSet<String>,
    ) -> Result<Option<&'static Right>, Failure> {
        let scope = match Scope::named(call, kind, name) {
            Err(Failure::Refused(_)) => return Ok(None),
            scope => scope?,
        };
        let mut covering = RIGHTS.iter().filter(|right| {
            let is_narrower =
                !matches!(&self.source, Source::Generated(held, _) if !held.includes(right));
            right.kind == kind
                && is_narrower
                && scope.supports(right)
                && allows(call, right, &scope, arn, actions)
        });
        Ok(covering
            .next()
            .filter(|first| covering.all(|other| other.includes(first))))
    }
}

impl Source {
    fn patterns(&self) -> impl Iterator<Item = &str> {
        let patterns = match self {
            Self::Generated(_, held) => std::slice::from_ref(&held.pattern),
            Self::Written(statement) => &statement.patterns.0,
        };
        patterns.iter().map(|pattern| pattern.as_str())
    }

    fn has_wide_action(&self) -> bool {
        matches!(self, Self::Written(statement) if statement.actions.0.iter().any(|it| it.as_str().contains('*')))
    }

    fn is_wide(&self) -> bool {
        self.has_wide_action() || self.patterns().any(|pattern| pattern.ends_with('*'))
    }

    fn verdict(&self, is_unused: bool) -> &'static str {
        match (self, is_unused) {
            (Self::Generated(..), true) => "not used",
            (Self::Generated(..), false) => "only partly used",
            (Self::Written(_), true) => {
                "not used for keys, secrets or parameters; other calls were not reviewed"
            }
            (Self::Written(_), false) => {
                "only partly used; these commands cover its uses, but not its conditions"
            }
        }
    }
}

/// Evaluates the statements that `allow` would write for `right` on each of the period's requests.
fn allows(
    call: &Call<'_>,
    right: &'static Right,
    scope: &Scope,
    arn: &str,
    actions: &BTreeSet<String>,
) -> bool {
    let permission = Permission {
        right,
        pattern: scope.pattern.clone(),
        giver: Giver::Unrecorded,
    };
    let Some(policy) = AccessPolicy([(permission, None)].into()).compile() else {
        return false;
    };
    let (mut context, service) = (MapContext::new(), arn.split(':').nth(2).unwrap_or_default());
    context.set_one(
        "kms:ViaService",
        format!("{service}.{}.amazonaws.com", call.region),
    );
    context.set_one("kms:EncryptionContext:SecretARN", arn);
    context.set_one("kms:EncryptionContext:PARAMETER_ARN", arn);
    actions.iter().all(|action| {
        let case = Case {
            action,
            resource: Resource {
                arn: Some(arn),
                owner: call.caller.account,
            },
            caller: &call.caller.principal(),
            context: &context,
            guardrails: &[],
            resource_policy: ResourcePolicy::None,
            identity: &[],
            boundary: None,
            session: None,
            grants: &[],
        };
        matches!(policy.first_match(Effect::Allow, &case), Ok(Some(_)))
    })
}
