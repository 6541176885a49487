//! `user left-behind`, and the same lists at the end of `user remove`.

use std::collections::{BTreeMap, BTreeSet};

use strongroom_aws::strongroom::{
    EventTime, ListLeftBehindRequest, ListLeftBehindResponse, PrincipalName,
};
use strongroom_aws::time::iso8601;
use strongroom_base::{Env, UnixMillis};

use crate::api_client::{Api, ApiClient};
use crate::commands::access_control::{call, say, texts};
use crate::commands::audit::source;
use crate::input::identifier;
use crate::progress::Meter;
use crate::table::table;
use crate::{BoxError, output};

const GIVEN_WITH_ALLOW: &str = "inline policy strongroom-access";

#[derive(clap::Args)]
pub(in crate::commands::access_control) struct Arguments {
    /// The name or unique ID of the user, or the name under which the person signs in
    #[arg(value_parser = identifier)]
    name: String,
    #[command(flatten)]
    api: Api,
}

/// All pages of ListLeftBehind.
#[derive(Default)]
pub(super) struct LeftBehind {
    /// The name or ID by which the audit log is searched.
    principal: String,
    /// The last time of each value, by its Region, type and name.
    values: BTreeMap<[String; 3], UnixMillis>,
    /// The last time of each gift, by what it is and whose.
    access: BTreeMap<[String; 2], UnixMillis>,
    gaps: BTreeSet<String>,
    notes: BTreeSet<String>,
    last_page: ListLeftBehindResponse,
}

pub(in crate::commands::access_control) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let mut api_client = source::open(&arguments.api, None)?;
    let name = arguments
        .name
        .strip_prefix("user/")
        .unwrap_or(&arguments.name);
    let found = LeftBehind::read(&mut api_client, name, None)?;
    found.print()?;
    match found.gaps.is_empty() {
        true => Ok(()),
        false => Err("the lists may be incomplete".into()),
    }
}

impl LeftBehind {
    /// Covers everybody who has had this `name`, unless `user` gives a unique ID and its creation.
    pub(super) fn read(
        api_client: &mut ApiClient,
        name: &str,
        user: Option<(&str, EventTime)>,
    ) -> Result<Self, BoxError> {
        let (id, created) = user.unzip();
        let mut request = ListLeftBehindRequest {
            principal: name.into(),
            id: id.map(PrincipalName::from),
            created,
            marker: None,
        };
        let mut all = Self {
            principal: id.unwrap_or(name).to_owned(),
            ..Self::default()
        };
        let mut meter = Meter::counting("audit events", None, &Env::system());
        loop {
            let page: ListLeftBehindResponse = call(api_client, "ListLeftBehind", &request)?;
            meter.advance(
                page.record_count
                    .map_or(0, |count| count.0.unsigned_abs().into()),
            );
            request.marker.clone_from(&page.next_marker);
            all.add(page);
            if request.marker.is_none() {
                return Ok(all);
            }
        }
    }

    /// Returns the Regions in which the person may have called.
    pub(super) fn regions(&self) -> impl Iterator<Item = &str> {
        texts(&self.last_page.regions)
    }

    pub(super) fn print(&self) -> Result<(), BoxError> {
        for line in self.gaps.iter().chain(&self.notes) {
            say(line)?;
        }
        self.print_values()?;
        self.print_access()
    }

    fn add(&mut self, page: ListLeftBehindResponse) {
        for value in &page.values.0 {
            let key =
                [&value.region, &value.kind, &value.name].map(|text| text.as_str().to_owned());
            keep_latest(&mut self.values, key, value.time);
        }
        for given in &page.access.0 {
            let key = [&given.what, &given.owner].map(|text| text.as_str().to_owned());
            keep_latest(&mut self.access, key, given.time);
        }
        self.gaps
            .extend(texts(&page.incomplete_reasons).map(str::to_owned));
        self.notes.extend(texts(&page.notes).map(str::to_owned));
        self.last_page = page;
    }

    fn print_values(&self) -> Result<(), BoxError> {
        say(self.last_page.values_examined.as_str())?;
        if self.values.is_empty() {
            return say("The audit log shows no such value that this user read or wrote.");
        }
        say("Rotate these values, which the user has read or written:")?;
        let rows = self.values.iter().map(|([region, kind, name], time)| {
            [kind.clone(), name.clone(), region.clone(), iso8601(*time)]
        });
        let headings = ["TYPE", "NAME", "REGION", "LAST TIME"];
        Ok(output::print(&table(headings, &Vec::from_iter(rows)))?)
    }

    fn print_access(&self) -> Result<(), BoxError> {
        say(&format!(
            "{} For all calls in a Region, run `strongroom audit list --principal {} --region REGION`.",
            self.last_page.access_examined.as_str(),
            self.principal
        ))?;
        if self.access.is_empty() {
            return say(
                "The audit log shows no credential, grant or resource policy of these kinds that this user made for others.",
            );
        }
        say("Review these, which the user made, and which work until somebody removes them:")?;
        let rows = self
            .access
            .iter()
            .map(|([what, owner], time)| [what.clone(), owner.clone(), iso8601(*time)]);
        output::print(&table(["WHAT", "OF", "TIME"], &Vec::from_iter(rows)))?;
        if self.access.keys().any(|[what, _]| what == GIVEN_WITH_ALLOW) {
            say(&format!(
                "The {GIVEN_WITH_ALLOW} holds everything that `allow` gave its holder. \
                 List that with `strongroom access NAME`, and remove parts with `strongroom revoke`."
            ))?;
        }
        Ok(())
    }
}

fn keep_latest<K: Ord>(times: &mut BTreeMap<K, UnixMillis>, key: K, EventTime(time): EventTime) {
    let latest = times.entry(key).or_insert(time);
    *latest = time.max(*latest);
}
