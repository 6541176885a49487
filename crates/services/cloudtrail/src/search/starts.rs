//! The sessions that were started in an account within the length of the longest one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;
use strongroom_audit::cloudtrail::{Filter, OutcomeFilter, SessionQuery};
use strongroom_base::UnixMillis;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, log_failure};
use strongroom_core::identity::ended_sessions::{ROLE_SESSION_MAX, SESSION_MAX};
use strongroom_core::identity::oidc::host_of;

use super::{RESOLVING_PAGE_SIZE, RESOLVING_PAGES_MAX, Search};
use crate::copies::registry::lost_in_restores;
use crate::history::{Found, Query, Uses};

const TRUST_CHANGE: &str = "UpdateAssumeRolePolicy";
const OF_ROLES: [&str; 3] = ["AssumeRole", "AssumeRoleWithWebIdentity", TRUST_CHANGE];
const OF_USERS: [&str; 2] = ["GetFederationToken", "GetSessionToken"];
/// STS API: how long sessions last by default.
const ROLE_SESSION_DEFAULT: Duration = Duration::from_secs(60 * 60);
const USER_SESSION_DEFAULT: Duration = Duration::from_secs(12 * 60 * 60);

/// What the audit log shows of an account's sessions.
#[derive(Default)]
pub struct Starts {
    /// The sessions, oldest first.
    pub sessions: Vec<Start>,
    /// The last change of each trust policy in that time, by the name of its role in lowercase.
    pub trust_changes: BTreeMap<String, UnixMillis>,
    /// Whether there may be others.
    pub is_incomplete: bool,
}

/// The start of a session.
pub struct Start {
    /// When it began.
    pub time: UnixMillis,
    /// When it expires, at the latest.
    pub expires: UnixMillis,
    /// Its own access key ID.
    pub access_key_id: String,
    /// The unique ID of its role, if it has one.
    pub role: Option<String>,
    /// Who started it.
    pub starter: Starter,
}

/// The caller who started a session.
pub enum Starter {
    /// A root, user or role of the account.
    Principal {
        /// Its unique ID.
        id: String,
        /// The ARN of the caller.
        arn: String,
        /// The access key that signed the call.
        access_key_id: String,
    },
    /// A web identity, by the host and path of its provider.
    Provider(String),
    /// A principal of this other account.
    Account(String),
}

/// Finds the sessions of roles in all Regions, and with `has_users` also those of users. It
/// authorizes nothing.
pub async fn starts(call: &Call<'_>, has_users: bool) -> Starts {
    let mut starts = Starts {
        // The log of a standby lacks the calls of the main site.
        is_incomplete: call.core.records.following().is_some(),
        ..Starts::default()
    };
    let of_users = has_users.then_some((OF_USERS.as_slice(), SESSION_MAX));
    let of_roles = (OF_ROLES.as_slice(), ROLE_SESSION_MAX);
    for (operations, reach) in of_users.into_iter().chain([of_roles]) {
        let result = starts.collect(call, operations, reach).await;
        starts.is_incomplete |= !result.unwrap_or_else(|failure| {
            log_failure(&failure, call.request_id, call.op.name);
            false
        });
    }
    // The log returns the newest first, and a chain can begin within one millisecond.
    starts.sessions.reverse();
    starts.sessions.sort_by_key(|start| start.time);
    starts
}

impl Starts {
    /// Adds the calls of `operations` within `reach`, and returns whether those are all.
    async fn collect(
        &mut self,
        call: &Call<'_>,
        operations: &[&str],
        reach: Duration,
    ) -> Result<bool, Failure> {
        let filter = Filter {
            outcome: Some(OutcomeFilter::Success),
            operations: operations.iter().map(|&name| name.to_owned()).collect(),
            session_query: Some(SessionQuery::Starts),
            ..Filter::default()
        };
        let mut search = Search {
            call,
            asked: Vec::new(),
            filter: filter.clone(),
            gaps: BTreeSet::new(),
            hsm_gaps: BTreeSet::new(),
            pruned_before: None,
            uses: Uses::default(),
        };
        let now = call.core.env.clock.now();
        let start = UnixMillis(now.0.saturating_sub(UnixMillis(0).plus(reach).0));
        let mut position = None::<String>;
        for _ in 0..RESOLVING_PAGES_MAX {
            let query = Query {
                start,
                ..search.whole_history(filter.clone())
            };
            let (found, next) = search
                .read(query, position.as_deref(), RESOLVING_PAGE_SIZE)
                .await?;
            for event in &found {
                self.is_incomplete |= self.add(event).is_none();
            }
            position = next;
            if position.is_none() {
                let lost_before = search.pruned_before.max(lost_in_restores(call.core));
                return Ok(search.gaps.is_empty() && lost_before <= Some(start));
            }
        }
        Ok(false)
    }

    /// Returns `None` if the event lacks a member.
    fn add(&mut self, found: &Found) -> Option<()> {
        let event: Value = serde_json::from_str(&found.json).ok()?;
        let text = |pointer: &str| event.pointer(pointer).and_then(Value::as_str);
        if found.name == TRUST_CHANGE {
            let role = text("/requestParameters/roleName")?.to_ascii_lowercase();
            let last = self.trust_changes.entry(role).or_insert(found.time);
            *last = found.time.max(*last);
            return Some(());
        }
        // The ID of a session is that of its role, a colon and its name.
        let unique_id = |pointer: &str| Some(text(pointer)?.split(':').next()?.to_owned());
        let starter = match text("/userIdentity/type")? {
            "WebIdentityUser" => {
                let issuer = text("/responseElements/provider")?;
                Starter::Provider(host_of(issuer).to_owned())
            }
            "AWSAccount" => Starter::Account(text("/userIdentity/accountId")?.to_owned()),
            _ => Starter::Principal {
                id: unique_id("/userIdentity/principalId")?,
                arn: text("/userIdentity/arn")?.to_owned(),
                access_key_id: text("/userIdentity/accessKeyId")?.to_owned(),
            },
        };
        let role = unique_id("/responseElements/assumedRoleUser/assumedRoleId");
        let seconds = event.pointer("/requestParameters/durationSeconds");
        let duration = match (seconds.and_then(Value::as_u64), &role) {
            (Some(seconds), _) => Duration::from_secs(seconds),
            (None, Some(_)) => ROLE_SESSION_DEFAULT,
            (None, None) => USER_SESSION_DEFAULT,
        };
        self.sessions.push(Start {
            time: found.time,
            expires: found.time.plus(duration),
            access_key_id: text("/responseElements/credentials/accessKeyId")?.to_owned(),
            role,
            starter,
        });
        Some(())
    }
}
