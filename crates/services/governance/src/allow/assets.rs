//! Keys, secrets and parameters: from the names that people write to ARN patterns, and back.

use std::collections::BTreeSet;

use strongroom_aws::strongroom::{AssetType, EventTime, HeldPermission, kind_and_name};
use strongroom_base::UnixMillis;
use strongroom_base::id::Region;
use strongroom_core::access::authorize::secrets::UNKNOWN_SUFFIX;
use strongroom_core::access::authorize::{Requester, ResourceRef, Verdict};
use strongroom_core::access::needs::Relation;
use strongroom_core::access::resolve::{self, Naming, Reference};
use strongroom_core::access::spelling::nearest;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::KeyState;
use strongroom_core::storage::scan::{self, Listed};
use strongroom_core::storage::secrets::{Place, SecretName};
use strongroom_core::threads::aside::aside;
use strongroom_policy::{ArnParts, matches_pattern};
use strongroom_service_kms::actions::Actions;
use strongroom_service_secretsmanager::repository::look_up;
use strongroom_service_ssm::name::{ParameterName, relative};
use strongroom_store::Cursor;

use super::iam::Iam;
use super::policy::{Giver, Permission};
use super::rights::{Right, SHARE, list_action};
use super::{invalid, not_found};
use crate::access::subject::label_of;
use crate::explain::{Resource, caller_with_id};
use crate::permissions::may_in_account;
use crate::search_keys::first_alias;

/// A key, secret or parameter, which need not exist.
pub(super) struct Asset {
    pub kind: AssetType,
    pub name: String,
    pub resource: Resource,
}

/// What one name selects: a resource, or all below a prefix.
pub(super) struct Scope {
    pub kind: AssetType,
    pub name: String,
    /// Matches the ARNs of these resources, and no others.
    pub pattern: String,
    /// The existing resources, and a stand-in for those that are yet to be created.
    pub assets: Vec<Asset>,
    pub exists: bool,
    /// Whether `assets` has the resources below a prefix.
    pub is_listed: bool,
}

impl Asset {
    pub(super) fn new(kind: AssetType, name: String, resource: Resource) -> Self {
        Self {
            kind,
            name,
            resource,
        }
    }

    /// Reads those in a part of the Region's resources whose ARNs match `pattern`.
    pub(super) fn list(
        call: &Call<'_>,
        kind: AssetType,
        pattern: &str,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Self>, Failure> {
        let (service, _) = list_action(kind).split_once(':').unwrap_or_default();
        let (core, mut records) = (call.core, Vec::new());
        let Listed {
            records: arns,
            next,
        } = (core.catalog.needs(service).list)(&core.records, &place(call), after, limit)?;
        for arn in arns.iter().filter(|arn| matches_pattern(pattern, arn)) {
            if let Some(resource) = Resource::with_arn(&core.records, arn)? {
                let name = match (&resource, kind_and_name(arn)) {
                    (Resource::Key(key, _), _) => key_name(call, &key.name)?,
                    (_, named) => named.map_or(arn.as_str(), |(_, name)| name).to_owned(),
                };
                records.push(Self::new(kind, name, resource));
            }
        }
        Ok(Listed { records, next })
    }

    /// Returns the end of the recovery window of a deleted secret.
    pub(super) fn deletion_date(&self) -> Option<EventTime> {
        match &self.resource {
            Resource::Secret(secret) => Some(EventTime(secret.record.deletion?.due.into())),
            _ => None,
        }
    }

    /// Returns false if the text of a generated policy has no permission on it. This is much faster
    /// than parsing the policy.
    pub(super) fn may_be_in(&self, document: &str) -> bool {
        let arn = self.resource.arn();
        let stem = match (self.kind, arn.rsplit_once('-')) {
            (AssetType::Secret, Some((stem, _))) => stem,
            _ => arn,
        };
        let mut folders = arn.match_indices('/').filter_map(|(at, _)| arn.get(..=at));
        document.contains(stem) || folders.any(|folder| document.contains(&format!("{folder}*")))
    }

    /// Returns false for a use that a key of this type does not have.
    pub(super) fn supports(&self, action: &str) -> bool {
        match &self.resource {
            Resource::Key(key, _) => is_among(action, Actions::of_key(&key.record)),
            _ => true,
        }
    }

    /// As [`Self::supports`], for the uses that a level of access promises.
    pub(super) fn is_meant_for(&self, action: &str) -> bool {
        match &self.resource {
            Resource::Key(key, _) => is_among(action, Actions::in_kms_api(&key.record)),
            _ => true,
        }
    }
}

impl Scope {
    /// Returns the replicas of its resources.
    pub(super) async fn replicas(&self, call: &Call<'_>) -> Result<Vec<Asset>, Failure> {
        let mut replicas = Vec::new();
        for asset in &self.assets {
            aside().await;
            for resource in asset.resource.replicas(call.core)? {
                let name = format!("{} in {}", asset.name, resource.region(call));
                replicas.push(Asset::new(asset.kind, name, resource));
            }
        }
        Ok(replicas)
    }

    /// Adds the replicas of its resources, and returns a text for each Region that the caller may not examine.
    pub(super) async fn add_replicas(
        &mut self,
        iam: &Iam<'_>,
    ) -> Result<BTreeSet<String>, Failure> {
        let (call, mut omissions) = (iam.call, BTreeSet::new());
        let action = if iam.owned.is_some() {
            SHARE
        } else {
            iam.action()
        };
        for replica in self.replicas(call).await? {
            aside().await;
            let resource = &replica.resource;
            let (region, arn) = (resource.region(call), resource.arn());
            let requester = Requester {
                region,
                ..Requester::of_call(call)?
            };
            let resource_ref = match &iam.owned {
                Some(owned) => owned
                    .iter()
                    .any(|pattern| matches_pattern(pattern, arn))
                    .then(|| ResourceRef::Own(arn, resource.tags())),
                None => Some(ResourceRef::Own("*", &[])),
            };
            let verdict = resource_ref
                .map(|resource_ref| requester.decide(action, &resource_ref, &|_| {}))
                .transpose()?;
            match verdict {
                Some(Verdict::Allowed) => self.assets.push(replica),
                _ => _ = omissions.insert(self.unchecked_replica(action, region)),
            }
        }
        Ok(omissions)
    }

    /// Says that the caller may not examine a replica in `region`, because it lacks `missing`.
    pub(super) fn unchecked_replica(&self, missing: &str, region: &Region) -> String {
        let name = &self.name;
        format!("A replica of {name} was not checked: you lack {missing} in {region}.")
    }

    /// Adds the resources below a prefix, if the caller may list resources or acts as an owner.
    pub(super) async fn add_members(&mut self, iam: &Iam<'_>) -> Result<(), Failure> {
        let (call, kind) = (iam.call, self.kind);
        if self.is_prefix() && (iam.owned.is_some() || may_list(call, kind)?) {
            let read = |after: Option<&Cursor>, limit| {
                Asset::list(call, kind, &self.pattern, after, limit)
            };
            let below = scan::all(read).await?;
            (self.exists, self.is_listed) = (!below.is_empty(), true);
            self.assets.extend(below);
        }
        Ok(())
    }

    /// Looks up a name. A prefix has only its stand-in.
    pub(super) fn named(call: &Call<'_>, kind: AssetType, text: &str) -> Result<Self, Failure> {
        let (pattern, resource) = match kind {
            AssetType::Key => find_key(call, text)?,
            AssetType::Secret => find_secret(call, text)?,
            AssetType::Parameter => find_parameter(call, text)?,
        };
        let mut scope = Self {
            kind,
            name: text.to_owned(),
            exists: resource.is_some(),
            pattern,
            assets: Vec::new(),
            is_listed: false,
        };
        let stand_in = match kind {
            AssetType::Key => None,
            AssetType::Secret if scope.is_prefix() => {
                Some(format!("{}-{UNKNOWN_SUFFIX}", scope.pattern))
            }
            _ => Some(scope.pattern.clone()),
        };
        let resource = resource.or(stand_in.map(|arn| Resource::Own(arn, Vec::new())));
        let asset = resource.map(|resource| Asset::new(kind, text.to_owned(), resource));
        scope.assets.extend(asset);
        Ok(scope)
    }

    /// As [`Self::named`], but returns `None` for a name that nothing here can have.
    pub(super) fn if_valid(
        call: &Call<'_>,
        kind: AssetType,
        text: &str,
    ) -> Result<Option<Self>, Failure> {
        match Self::named(call, kind, text) {
            Err(Failure::Refused(_)) => Ok(None),
            scope => scope.map(Some),
        }
    }

    /// Returns false for a key that is gone, or whose type has none of the uses of `right`.
    pub(super) fn supports(&self, right: &Right) -> bool {
        let is_meant = |asset: &Asset| right.main.iter().any(|action| asset.is_meant_for(action));
        self.assets.first().is_some_and(is_meant)
    }

    /// Names its key in the audit record of the call, because the request may have only an alias.
    pub(super) fn note_key(&self, call: &Call<'_>) {
        if self.kind == AssetType::Key && !self.pattern.is_empty() {
            call.note_concerned(&self.pattern);
        }
    }

    pub(super) fn is_prefix(&self) -> bool {
        self.pattern.ends_with("/*")
    }

    /// Refuses an unknown name, and an empty prefix that resembles another.
    pub(super) async fn require_known(&self, call: &Call<'_>, remedy: &str) -> Result<(), Failure> {
        if self.exists {
            return Ok(());
        }
        let name_of = |asset: Asset| asset.name.trim_start_matches("alias/").to_owned();
        let mut names = match may_list(call, self.kind)? {
            true => {
                scan::all(|after, limit| {
                    Ok(Asset::list(call, self.kind, "*", after, limit)?.map(name_of))
                })
                .await?
            }
            false => Vec::new(),
        };
        if !self.is_prefix() {
            let name = self.name.trim_start_matches("alias/");
            let folder = format!("{}/", name.trim_end_matches('/'));
            let prefix = names
                .iter()
                .any(|name| name.starts_with(&folder))
                .then(|| format!("{folder}*"));
            return Err(not_found(
                self.kind.as_str(),
                &self.name,
                prefix.or_else(|| nearest(name, names)),
                remedy,
            ));
        }
        let levels = self.name.matches('/').count();
        names.retain(|name| name.matches('/').count() >= levels);
        let prefixes = names
            .iter()
            .map(|name| String::from_iter(name.split_inclusive('/').take(levels)));
        match nearest(self.name.trim_end_matches('*'), prefixes) {
            None => Ok(()),
            Some(prefix) => Err(not_found(
                &format!("{} in", self.kind.as_str()),
                &self.name,
                Some(prefix + "*"),
                remedy,
            )),
        }
    }

    /// Says that the resources below a prefix are unknown, if they are.
    pub(super) fn gap(&self) -> Option<String> {
        (self.is_prefix() && !self.is_listed).then(|| {
            format!(
                "The {}s in {} were not checked: you lack {}.",
                self.kind.as_str(),
                self.name,
                list_action(self.kind)
            )
        })
    }

    /// Returns what affects the use of these resources, apart from permissions in this Region.
    pub(super) fn notes(
        &self,
        call: &Call<'_>,
        is_giving: bool,
    ) -> Result<BTreeSet<String>, Failure> {
        let (name, mut notes) = (&self.name, Vec::new());
        if self.is_listed && !self.exists {
            notes.push(format!(
                "No {} in {} matches {name} yet.",
                self.kind.as_str(),
                call.region
            ));
        }
        for asset in &self.assets {
            if let Resource::Key(key, _) = &asset.resource
                && key.state() != KeyState::Enabled
            {
                notes.push(format!("{} is {:?}.", asset.name, key.state()));
            }
            for (_, relation) in asset.resource.relatives(call.core)? {
                match relation {
                    Relation::ForeignCopy => notes.push(format!(
                        "Another account has a copy of {}, whose readers were not checked.",
                        asset.name
                    )),
                    Relation::Replica if is_giving => notes.push(format!(
                        "The replicas of {name} have permissions of their own. Repeat this in each of their Regions."
                    )),
                    _ => {}
                }
            }
        }
        Ok(BTreeSet::from_iter(notes))
    }

    /// Returns a stand-in for the future names in this folder that a policy's `pattern` singles out,
    /// unless one of its assets already stands for them.
    pub(super) fn stand_in(&self, pattern: &str) -> Option<Asset> {
        let stem = self.pattern.strip_suffix('*')?;
        let (own, other) = (stem.splitn(6, ':').nth(5)?, pattern.splitn(6, ':').nth(5)?);
        let rest = other.strip_prefix(own).or_else(|| {
            let (start, rest) = other.split_at(other.find('*')?);
            matches_pattern(&format!("{start}*"), own).then_some(rest)
        })?;
        let mut arns = self.assets.iter().map(|asset| asset.resource.arn());
        let is_covered = match rest.contains('*') {
            true => rest == "*" || matches_pattern(pattern, &self.pattern),
            false => arns.any(|arn| matches_pattern(pattern, arn)),
        };
        let resource = Resource::Own(format!("{stem}{rest}"), Vec::new());
        let rest = rest.replace(&format!("-{UNKNOWN_SUFFIX}"), "");
        let name = format!("{}{rest}", self.name.trim_end_matches('*'));
        (!is_covered).then(|| Asset::new(self.kind, name, resource))
    }
}

/// Names the resources of a permission's `pattern` in the audit record of the call.
pub(super) fn note_pattern(call: &Call<'_>, pattern: &str) {
    let partial = pattern.strip_suffix(UNKNOWN_SUFFIX);
    call.note_concerned(
        partial
            .and_then(|arn| arn.strip_suffix('-'))
            .unwrap_or(pattern),
    );
}

/// Every key supports the actions that neither use nor administer it.
fn is_among(action: &str, supported: Actions) -> bool {
    (Actions::named(action) - supported).is_empty()
}

pub(super) fn may_list(call: &Call<'_>, kind: AssetType) -> Result<bool, Failure> {
    may_in_account(call, list_action(kind))
}

/// Describes a permission with the name that selects it in its Region.
pub(super) fn describe(
    call: &Call<'_>,
    held: &Permission,
    end: Option<UnixMillis>,
) -> Result<HeldPermission, Failure> {
    let (right, pattern, giver) = (held.right, &held.pattern, &held.giver);
    let name = match right.kind {
        AssetType::Key => {
            match Reference::parse(pattern, Naming::Key, &call.caller, &call.region) {
                Ok(Reference::Key(key)) if key.account == call.caller.account => {
                    Some(key_name(call, &key)?)
                }
                _ => None,
            }
        }
        AssetType::Secret => pattern
            .split_once(":secret:")
            .map(|(_, name)| name.replace(&format!("-{UNKNOWN_SUFFIX}"), "")),
        AssetType::Parameter => pattern
            .split_once(":parameter")
            .map(|(_, name)| name.to_owned()),
    };
    Ok(HeldPermission {
        kind: right.kind,
        name: name.as_deref().unwrap_or(pattern).into(),
        pattern: pattern.as_str().into(),
        level: right.level,
        expires: end.map(EventTime),
        holder: None,
        given_by: match giver {
            Giver::Unrecorded => None,
            Giver::Administrator(id) | Giver::Owner(id) => Some(giver_name(call, id)?.into()),
        },
        shared_by: giver.owner().map(Into::into),
        is_removable: None,
        deletion_date: None,
    })
}

/// Returns a name such as `user/dave`, or the ID of a principal that is gone.
fn giver_name(call: &Call<'_>, id: &str) -> Result<String, Failure> {
    let giver = caller_with_id(call.core, id, &call.region)?;
    let own = giver.filter(|giver| giver.account == call.caller.account);
    Ok(own.map_or_else(|| id.to_owned(), |giver| label_of(giver.principal_arn())))
}

fn key_name(call: &Call<'_>, key: &KeyName) -> Result<String, Failure> {
    match first_alias(call, key)? {
        Some(alias) if may_in_account(call, "kms:ListAliases")? => Ok(alias),
        _ => Ok(key.id.as_str().to_owned()),
    }
}

/// Parses the name of a key in the caller's account and Region. An alias may lack its prefix.
pub(super) fn key_reference(call: &Call<'_>, text: &str) -> Result<Reference, Failure> {
    if ArnParts::parse(text).is_ok_and(|arn| arn.region != call.region.as_str()) {
        return Err(elsewhere(call));
    }
    let parse = |text: &str| Reference::parse(text, Naming::KeyOrAlias, &call.caller, &call.region);
    let reference = match parse(text) {
        Err(_) if !text.starts_with("arn:") => parse(&format!("alias/{text}"))?,
        parsed => parsed?,
    };
    if reference.account() != call.caller.account {
        return Err(elsewhere(call));
    }
    Ok(reference)
}

/// The pattern of an unknown alias is empty.
fn find_key(call: &Call<'_>, text: &str) -> Result<(String, Option<Resource>), Failure> {
    let reference = key_reference(call, text)?;
    match (resolve::key(&call.core.records, &reference), reference) {
        (Ok(key), _) => Ok((key.arn.clone(), Some(Resource::Key(key, None)))),
        (Err(Failure::Refused(_)), Reference::Key(name)) => Ok((name.arn(), None)),
        (Err(Failure::Refused(_)), Reference::Alias(_)) => Ok((String::new(), None)),
        (Err(failure), _) => Err(failure),
    }
}

fn find_secret(call: &Call<'_>, text: &str) -> Result<(String, Option<Resource>), Failure> {
    let mut name =
        SecretName::of_partial_arn(text).unwrap_or_else(|| SecretName::at(&place(call), text));
    if name.place() != place(call) {
        return Err(elsewhere(call));
    }
    require_literal(&name.name, "/_+=.@-")?;
    if name.name.ends_with("/*") {
        return Ok((name.arn("").trim_end_matches('-').to_owned(), None));
    }
    let secret = look_up(call.core, (call.caller.account, &call.region), text)?;
    if let Some(secret) = &secret {
        name = secret.record.full_name();
    }
    Ok((name.arn(UNKNOWN_SUFFIX), secret.map(Resource::Secret)))
}

fn find_parameter(call: &Call<'_>, text: &str) -> Result<(String, Option<Resource>), Failure> {
    let name = ParameterName::of_arn(text)
        .unwrap_or_else(|| ParameterName::at(&place(call), relative(text)));
    if name.place() != place(call) {
        return Err(elsewhere(call));
    }
    require_literal(
        text.split_once(":parameter")
            .filter(|_| ParameterName::of_arn(text).is_some())
            .map_or(text, |(_, path)| path),
        "/_.-",
    )?;
    // The prefix //* would allow the path /, and so every parameter.
    if name.path.split('/').any(str::is_empty) {
        return Err(invalid(format!(
            "Nothing can have the name '{text}'. No level of a name is empty, and a prefix ends with /*."
        )));
    }
    Ok((
        name.arn(),
        Resource::with_arn(&call.core.records, &name.arn())?,
    ))
}

/// No resource has a wildcard or a variable in its name, so none may reach a policy.
fn require_literal(name: &str, punctuation: &str) -> Result<(), Failure> {
    let stem = name.strip_suffix("/*").unwrap_or(name);
    if stem
        .chars()
        .all(|letter| letter.is_ascii_alphanumeric() || punctuation.contains(letter))
    {
        return Ok(());
    }
    Err(invalid(format!(
        "Nothing can have the name '{name}'. A name has letters, digits and {punctuation}, and a prefix ends with /*."
    )))
}

fn elsewhere(call: &Call<'_>) -> Failure {
    invalid(format!(
        "The resource must belong to account {} and be in {}.",
        call.caller.account, call.region
    ))
}

fn place(call: &Call<'_>) -> Place {
    (call.caller.account, call.region.clone())
}
