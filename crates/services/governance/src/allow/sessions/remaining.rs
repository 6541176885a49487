//! The sessions that have outlasted their source or right, as they do after the calls of IAM.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::identity::Role;
use strongroom_core::identity::accounts::LONG_TERM_PREFIX;
use strongroom_core::identity::ended_sessions::{
    OWN_SESSION, ROLE_SESSION_MAX, Source, earlier, was_ended,
};
use strongroom_core::threads::aside::aside;
use strongroom_service_cloudtrail::search::{Start, Starter, Starts, starts};

use crate::access::directory::can_assume;
use crate::allow::probe::Actor;

/// The sessions that a question is about.
#[derive(Clone, Copy)]
pub(in crate::allow) enum About<'a> {
    /// Those of the roles with these unique IDs.
    Roles(&'a BTreeSet<String>),
    /// Those that the user or role with this unique ID has, or has started.
    Principal(&'a str),
}

/// Why a session could not be started again.
#[derive(Clone)]
struct Lapse {
    /// The unique ID of the principal that started its chain, if the account has that.
    origin: Option<String>,
    /// The reason, as a clause of a note.
    cause: String,
}

struct Review<'r> {
    call: &'r Call<'r>,
    starts: &'r Starts,
    /// The sessions that have ended, by their access key IDs.
    ended: BTreeSet<&'r str>,
    /// Likewise those that remain without their source or right.
    lapsed: HashMap<&'r str, Lapse>,
    /// Whether a principal can assume a role, by their unique IDs.
    rights: HashMap<(&'r str, String), bool>,
}

/// Returns notes that say which of these sessions may remain, and until when.
pub(in crate::allow) async fn notes(
    call: &Call<'_>,
    about: About<'_>,
) -> Result<Vec<String>, Failure> {
    let (records, now) = (&call.core.records, call.core.env.clock.now());
    let starts = starts(call, matches!(about, About::Principal(_))).await;
    let mut review = Review {
        call,
        starts: &starts,
        ended: BTreeSet::new(),
        lapsed: HashMap::new(),
        rights: HashMap::new(),
    };
    let mut latest = BTreeMap::<_, UnixMillis>::new();
    for start in &starts.sessions {
        aside().await;
        let role = match &start.role {
            Some(id) => match records.role_with_id(id)? {
                Some(role) if role.record.entity.account == call.caller.account => Some(role),
                _ => continue,
            },
            None => None,
        };
        let Some(lapse) = review.examine(start, role.as_deref())? else {
            continue;
        };
        let is_meant = match about {
            About::Roles(ids) => start.role.as_ref().is_some_and(|id| ids.contains(id)),
            About::Principal(id) => [&start.role, &lapse.origin]
                .iter()
                .any(|own| own.as_deref() == Some(id)),
        };
        if is_meant && start.expires > now {
            let role = role.map(|role| role.record.entity.name.clone());
            let time = latest.entry((role, lapse.cause)).or_insert(start.expires);
            *time = start.expires.max(*time);
        }
    }
    let mut notes = Vec::from_iter(latest.into_iter().map(|((role, cause), time)| {
        let (whose, command) = match role {
            Some(name) => (
                format!(" of role/{name}"),
                format!("role end-sessions {name}"),
            ),
            None => (String::new(), "user end-sessions NAME".to_owned()),
        };
        format!(
            "Sessions{whose} may remain until {}: {cause}. `strongroom {command}` ends them.",
            iso8601(time)
        )
    }));
    if starts.is_incomplete {
        notes.push(format!(
            "The audit log does not show all sessions. Some whose right was removed through IAM may \
             remain until {}.",
            iso8601(now.plus(ROLE_SESSION_MAX))
        ));
    }
    Ok(notes)
}

impl<'r> Review<'r> {
    /// Returns why `start` could not be repeated, unless its session has ended.
    fn examine(&mut self, start: &'r Start, role: Option<&Role>) -> Result<Option<Lapse>, Failure> {
        if self.has_ended(start)? {
            self.ended.insert(&start.access_key_id);
            return Ok(None);
        }
        let is_trust_changed = role.is_some_and(|role| {
            let name = role.record.entity.name.to_ascii_lowercase();
            self.starts.trust_changes.get(&name) >= Some(&start.time)
        });
        let foreign = |cause: String| Lapse {
            origin: None,
            cause,
        };
        let lapse = match &start.starter {
            Starter::Provider(host) if !self.trusts(host)? => Some(foreign(format!(
                "their provider {host} is no longer trusted"
            ))),
            Starter::Provider(name) | Starter::Account(name) => is_trust_changed
                .then(|| foreign(format!("{name} started them under an earlier trust policy"))),
            Starter::Principal {
                id,
                arn,
                access_key_id,
            } => match self.lapsed.get(access_key_id.as_str()).cloned() {
                Some(inherited) => Some(inherited),
                None => self.loss(id, access_key_id, role)?.map(|loss| Lapse {
                    origin: Some(id.clone()),
                    cause: format!("{} started them, {loss}", label(arn)),
                }),
            },
        };
        if let Some(lapse) = &lapse {
            self.lapsed.insert(&start.access_key_id, lapse.clone());
        }
        Ok(lapse)
    }

    fn has_ended(&self, start: &Start) -> Result<bool, Failure> {
        let (records, account) = (&self.call.core.records, self.call.caller.account);
        let right = start.role.as_deref().unwrap_or(OWN_SESSION);
        let role = start.role.as_deref();
        let mut sources = Vec::from_iter(role.map(|id| (Source::Role(account, id), OWN_SESSION)));
        match &start.starter {
            Starter::Principal {
                id, access_key_id, ..
            } => {
                if self.ended.contains(access_key_id.as_str())
                    || earlier::has_origin_ended(records, id)?
                {
                    return Ok(true);
                }
                sources.extend([
                    (Source::AccessKey(access_key_id), right),
                    (Source::User(id), right),
                    (Source::Role(account, id), right),
                ]);
                sources.extend((id == account.as_str()).then_some((Source::Root(account), right)));
            }
            Starter::Provider(host) => sources.push((Source::Provider(host), right)),
            Starter::Account(_) => {}
        }
        for (source, right) in sources {
            if was_ended(records, source, right, start.time)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Says what the principal `id` has lost since it signed with `key` to start a session.
    fn loss(
        &mut self,
        id: &'r str,
        key: &str,
        role: Option<&Role>,
    ) -> Result<Option<&'static str>, Failure> {
        let Some(actor) = Actor::with_id(self.call, id)? else {
            return Ok(Some("and was deleted"));
        };
        if let Some(role) = role {
            let pair = (id, role.record.entity.id.clone());
            let is_allowed = match self.rights.get(&pair) {
                Some(is_allowed) => *is_allowed,
                None => can_assume(self.call, &actor.subject, role)?,
            };
            self.rights.insert(pair, is_allowed);
            if !is_allowed {
                return Ok(Some("and can no longer assume the role"));
            }
        }
        if !key.starts_with(LONG_TERM_PREFIX) {
            return Ok(None);
        }
        let stored = self.call.core.records.access_key(key)?;
        let is_lost = stored.is_none_or(|stored| stored.record.inactive);
        Ok(is_lost.then_some("with an access key that is now deleted or inactive"))
    }

    fn trusts(&self, host: &str) -> Result<bool, Failure> {
        let (core, account) = (self.call.core, &self.call.caller.account);
        let registered = core.records.oidc_provider(account, host)?;
        Ok(core.provider_hosts()?.iter().any(|known| known == host)
            && registered.is_none_or(|registered| !registered.record.is_deleted))
    }
}

/// Returns `user/dave` or `role/reader` for the ARN of a caller.
fn label(arn: &str) -> String {
    let resource = arn.rsplit(':').next().unwrap_or_default();
    let mut parts = resource.split('/');
    match parts.next() {
        Some("assumed-role") => format!("role/{}", parts.next().unwrap_or_default()),
        Some("user") => format!("user/{}", parts.next_back().unwrap_or_default()),
        _ => resource.to_owned(),
    }
}
