//! `strongroom access`: what a principal can use, or who can use a resource.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use strongroom_aws::strongroom::{
    AssetReference, AssetType, EffectiveAccess, ListEffectiveAccessRequest,
    ListEffectiveAccessResponse, ResourceUse, is_use, kind_and_name,
};
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;

use super::uses::{Search, seconds_ago};
use super::{SECONDS_PER_DAY, call, principals, say, texts, to_json, unused};
use crate::api_client::{Api, ApiClient, region_of};
use crate::commands::audit::source;
use crate::input::identifier;
use crate::table::table;
use crate::{BoxError, output};
use strongroom_base::id::Region;

const HISTORY_DAYS: u32 = 90;
const ROLE_USES_SHOWN_MAX: usize = 20;

#[derive(clap::Args)]
#[command(group(clap::ArgGroup::new("question").args(["name", "key", "secret", "parameter", "unused"]).required(true).multiple(true)))]
#[command(group(clap::ArgGroup::new("resource").args(["key", "secret", "parameter"]).conflicts_with_all(["name", "unused"])))]
pub struct Arguments {
    /// Show what this user, group or role can use
    #[arg(value_parser = identifier)]
    name: Option<String>,
    /// Show who can use this key
    #[arg(long, value_parser = identifier)]
    key: Option<String>,
    /// Show who can use this secret or prefix
    #[arg(long, value_name = "NAME", value_parser = identifier)]
    secret: Option<String>,
    /// Show who can use this parameter or prefix
    #[arg(long, value_name = "NAME", value_parser = identifier)]
    parameter: Option<String>,
    /// List the permissions without a use in this time, such as 90d, or since a UTC date or time,
    /// and how to remove them
    #[arg(long, value_name = "PERIOD", value_parser = unused::period_start)]
    unused: Option<UnixMillis>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    api: Api,
}

#[derive(Default)]
struct Report {
    /// By the ID of the principal and the ARN of the resource, each with its last use.
    rows: BTreeMap<(String, String), Vec<Row>>,
    /// The permissions that give nothing now.
    blocked: Vec<EffectiveAccess>,
    /// The resources that the question is about, unless it is about a principal.
    arns: BTreeSet<String>,
    /// The last use of each of those by each principal that has no row for it.
    other_uses: BTreeMap<(String, String), UnixMillis>,
    /// The last use through a role, by person, role and resource.
    role_uses: BTreeMap<[String; 3], UnixMillis>,
    notes: BTreeSet<String>,
    has_uses: bool,
    /// The resource of the question, if the caller may review it only as its owner.
    owned: Option<AssetReference>,
}

struct Row {
    access: EffectiveAccess,
    last_use: Option<UnixMillis>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let named = [
        (AssetType::Key, &arguments.key),
        (AssetType::Secret, &arguments.secret),
        (AssetType::Parameter, &arguments.parameter),
    ];
    let resource = named
        .into_iter()
        .find_map(|(kind, name)| Some((kind, name.as_deref()?)));
    let mut api_client = source::open(&arguments.api, resource.map(|(_, name)| name))?;
    let principal = arguments.name.as_deref();
    if let Some(start) = arguments.unused {
        let review = unused::review(&mut api_client, principal, start)?;
        return match arguments.json {
            true => review.print_json(),
            false => review.print_script(),
        };
    }
    let mut request = ListEffectiveAccessRequest {
        principal: principal.map(Into::into),
        resource: resource.map(|(kind, name)| AssetReference {
            kind,
            name: name.into(),
            level: None,
        }),
        is_prefix_only: None,
        limit: None,
        marker: None,
    };
    let mut report = Report::default();
    loop {
        let mut page: ListEffectiveAccessResponse =
            call(&mut api_client, "ListEffectiveAccess", &request)?;
        request.marker = page.next_marker.take();
        report.owned = page.is_owner.and(request.resource.clone());
        report.add_page(page);
        if request.marker.is_none() {
            break;
        }
    }
    if let Some(name) = principal {
        report.add_permissions(&mut api_client, name);
    }
    report.add_uses(&mut api_client, principal);
    match arguments.json {
        true => Ok(crate::json::print(&report.to_json()?)?),
        false => report.print(),
    }
}

impl Report {
    fn add_page(&mut self, page: ListEffectiveAccessResponse) {
        self.notes.extend(texts(&page.notes).map(str::to_owned));
        self.arns
            .extend(texts(&page.resource_arns).map(str::to_owned));
        self.blocked
            .extend(page.blocked.into_iter().flat_map(|list| list.0));
        for access in page.access.0 {
            let key = [&access.principal_id, &access.arn].map(|text| text.as_str().to_owned());
            let row = Row {
                access,
                last_use: None,
            };
            self.rows.entry(key.into()).or_default().push(row);
        }
    }

    /// Notes the permissions that no row shows: prefixes, those of groups and other Regions, and
    /// those without effect.
    fn add_permissions(&mut self, api_client: &mut ApiClient, name: &str) {
        let holder = match principals::find(api_client, None, name) {
            Ok(holder) => holder,
            Err(error) => {
                self.notes
                    .insert(format!("Its own policies are not shown: {error}"));
                return;
            }
        };
        for permission in &holder.permissions.0 {
            let pattern = permission.pattern.as_str();
            let is_shown = !pattern.ends_with('*')
                && self
                    .rows
                    .keys()
                    .any(|(_, arn)| strongroom_policy::matches_pattern(pattern, arn));
            if !is_shown {
                let region = pattern.split(':').nth(3).unwrap_or_default();
                self.notes
                    .insert(format!("`allow` has given it {permission} in {region}."));
            }
        }
        self.notes
            .extend(texts(&holder.policies).map(|policy| format!("It has the policy {policy}.")));
    }

    fn add_uses(&mut self, api_client: &mut ApiClient, principal: Option<&str>) {
        let mut regions = BTreeSet::from_iter(self.arns.iter().filter_map(|arn| region_of(arn)));
        regions.insert(api_client.current_region().clone());
        self.has_uses = true;
        for region in regions {
            let gaps = self.add_uses_in(api_client, &region, principal);
            self.has_uses &= gaps.is_ok();
            self.notes.extend(
                gaps.unwrap_or_else(|error| [format!("The last uses are unknown: {error}")].into()),
            );
        }
    }

    /// Returns why uses may be missing.
    fn add_uses_in(
        &mut self,
        api_client: &mut ApiClient,
        region: &Region,
        principal: Option<&str>,
    ) -> Result<BTreeSet<String>, BoxError> {
        if api_client.current_region() != region {
            api_client.go_to_region(region)?;
        }
        let mut local = self
            .arns
            .iter()
            .filter(|arn| region_of(arn).is_none_or(|own| own == *region));
        let resource = match (local.next(), local.next()) {
            (Some(arn), None) if !arn.contains('*') => Some(arn.clone()),
            _ => None,
        };
        let search = Search {
            start: seconds_ago(HISTORY_DAYS * SECONDS_PER_DAY),
            principal: principal.and_then(|name| name.rsplit('/').next()),
            resource: resource.as_deref(),
        };
        // Only the Region of the question need have the alias of a key.
        let owned = self.owned.clone().map(|owned| match &resource {
            Some(arn) if owned.kind == AssetType::Key => AssetReference {
                name: arn.as_str().into(),
                ..owned
            },
            _ => owned,
        });
        search.run(api_client, owned.as_ref(), |used| {
            if principal.is_some() || self.arns.contains(used.resource.as_str()) {
                self.add_role_use(&used);
            }
            self.add_use(used);
        })
    }

    fn add_role_use(&mut self, used: &ResourceUse) {
        if let Some(person) = &used.person
            && is_use(used.action.as_str())
        {
            let names = [person, &used.principal, &used.resource];
            let names = names.map(|name| name.as_str().to_owned());
            let last = self.role_uses.entry(names).or_insert(used.time.0);
            *last = used.time.0.max(*last);
        }
    }

    fn add_use(&mut self, used: ResourceUse) {
        let (time, resource) = (used.time.0, used.resource.into_string());
        let rows = self
            .rows
            .get_mut(&(used.principal_id.into_string(), resource.clone()));
        if let Some(row) = rows
            .into_iter()
            .flatten()
            .filter(|row| row.access.role.is_none())
            .filter(|row| row.access.is_indirect.is_some() == used.through.is_some())
            .find(|row| row.access.actions.0.contains(&used.action))
        {
            row.last_use = row.last_use.max(Some(time));
        } else if self.arns.contains(&resource)
            && is_use(used.action.as_str())
            // The server's own events have no principal.
            && !used.principal.as_str().is_empty()
        {
            let last = self
                .other_uses
                .entry((used.principal.into_string(), resource))
                .or_insert(time);
            *last = time.max(*last);
        }
    }

    fn sorted(&self) -> Vec<&Row> {
        let mut rows = Vec::from_iter(self.rows.values().flatten());
        rows.sort_by_key(|Row { access, .. }| (access.kind, &access.name, &access.principal));
        rows
    }

    fn to_json(&self) -> Result<Value, BoxError> {
        let mut rows = Vec::new();
        for row in self.sorted() {
            let mut value = to_json(&row.access)?;
            if let Some(members) = value.as_object_mut()
                && self.has_uses
                && row.access.role.is_none()
            {
                members.insert("LastUse".to_owned(), row.last_use.map(iso8601).into());
            }
            rows.push(value);
        }
        let others = self.other_uses.iter().map(|((principal, arn), time)| json!({"Principal": principal, "Arn": arn, "LastUse": iso8601(*time)}));
        let of_roles = self.role_uses.iter().map(|([person, role, arn], time)| {
            json!({"Person": person, "Principal": role, "Arn": arn, "LastUse": iso8601(*time)})
        });
        let blocked: Result<Vec<_>, _> = self.blocked.iter().map(to_json).collect();
        Ok(json!({
            "Access": rows,
            "Blocked": blocked?,
            "OtherUses": Vec::from_iter(others),
            "RoleUses": Vec::from_iter(of_roles),
            "Notes": self.notes,
        }))
    }

    fn print(&self) -> Result<(), BoxError> {
        let no_use = if self.has_uses { "-" } else { "unknown" };
        let cells = |access: &EffectiveAccess, last_use: String| {
            [
                access.principal.as_str().to_owned(),
                format!("{} {}", access.kind.as_str(), access.name.as_str()),
                access.level.as_str().to_owned(),
                last_use,
                reason(access),
            ]
        };
        let mut rows = Vec::from_iter(self.sorted().into_iter().map(|Row { access, last_use }| {
            let last_use = match (last_use, &access.role) {
                (Some(time), _) => iso8601(*time),
                (None, Some(_)) => "see the role".to_owned(),
                (None, None) => no_use.to_owned(),
            };
            cells(access, last_use)
        }));
        rows.extend(
            self.blocked
                .iter()
                .map(|access| cells(access, String::new())),
        );
        output::print(&table(
            [
                "WHO",
                "WHAT",
                "ACCESS",
                &format!("LAST USE ({HISTORY_DAYS} DAYS)"),
                "WHY",
            ],
            &rows,
        ))?;
        if !self.other_uses.is_empty() {
            say("")?;
            say(
                "Other uses, such as through a service, from another account, or with access that has ended:",
            )?;
        }
        for ((principal, arn), time) in &self.other_uses {
            let name = kind_and_name(arn).map_or(arn.as_str(), |(_, name)| name);
            say(&format!("  {principal}  {name}  {}", iso8601(*time)))?;
        }
        self.print_role_uses()?;
        if !self.notes.is_empty() {
            say("")?;
        }
        self.notes.iter().try_for_each(|note| say(note))
    }

    fn print_role_uses(&self) -> Result<(), BoxError> {
        if self.role_uses.is_empty() {
            return Ok(());
        }
        let mut uses = Vec::from_iter(&self.role_uses);
        uses.sort_by_key(|(_, time)| Reverse(**time));
        say("")?;
        say("Uses through a role:")?;
        for ([person, role, arn], time) in uses.iter().take(ROLE_USES_SHOWN_MAX) {
            let name = kind_and_name(arn).map_or(arn.as_str(), |(_, name)| name);
            say(&format!(
                "  {person} as {role}  {name}  {}",
                iso8601(**time)
            ))?;
        }
        match uses.len().saturating_sub(ROLE_USES_SHOWN_MAX) {
            0 => Ok(()),
            omitted => say(&format!("  and {omitted} earlier ones, which --json lists")),
        }
    }
}

/// Adds the owners who shared the access.
fn reason(access: &EffectiveAccess) -> String {
    let permissions = access.permissions.iter().flat_map(|list| &list.0);
    let shared = permissions.filter(|permission| permission.shared_by.is_some());
    let owners = BTreeSet::from_iter(shared.filter_map(|permission| permission.given_by.as_ref()));
    let owners = String::from_iter(
        owners
            .iter()
            .map(|owner| format!("; shared by {}", owner.as_str())),
    );
    format!("{}{owners}", access.reason.as_str())
}
