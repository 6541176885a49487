//! Collects the sessions in which the principal of a search can have made calls in its period.

use std::collections::BTreeSet;
use std::mem::take;
use std::time::Duration;

use strongroom_audit::cloudtrail::{Filter, SessionQuery};
use strongroom_base::UnixMillis;
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;

use super::gap::SESSION_MAX;
use super::{Gap, RESOLVING_PAGE_SIZE, RESOLVING_PAGES_MAX, Search};
use crate::copies::registry::lost_in_restores;
use crate::history::{Query, Uses};

/// The most sessions of one search, which its markers carry.
const SESSIONS_MAX: usize = 1000;
/// STS API, AssumeRole: the longest session that a role session can start.
const CHAINED_SESSION_MAX: Duration = Duration::from_secs(60 * 60);
/// STS API, GetSessionToken: the longest session of a user.
const USER_SESSION_MAX: Duration = Duration::from_secs(36 * 60 * 60);
/// Covers the differences between the clocks of nodes.
const MARGIN: Duration = Duration::from_secs(5 * 60);

/// The sessions that a user has started, directly or through roles, and that may still be valid.
pub struct Sessions {
    /// Their access key IDs.
    pub access_key_ids: BTreeSet<String>,
    /// Why there may be others.
    pub gaps: BTreeSet<Gap>,
}

/// Finds the sessions of the user with this unique ID, in all Regions. It authorizes nothing.
pub async fn sessions_of(call: &Call<'_>, user_id: &str) -> Result<Sessions, Failure> {
    let mut search = Search {
        call,
        asked: Vec::new(),
        filter: Filter {
            principal: Some(user_id.to_owned()),
            ..Filter::default()
        },
        gaps: BTreeSet::new(),
        hsm_gaps: BTreeSet::new(),
        pruned_before: None,
        uses: Uses::default(),
    };
    let now = call.core.env.clock.now();
    let start = before(search.last_time_without_chains(now).await?, SESSION_MAX);
    if !search.collect(start, UnixMillis(i64::MAX)).await? {
        search.gaps.insert(Gap::TooManySessions);
    }
    if search.filter.synonyms.has_foreign_session {
        search.gaps.insert(Gap::ForeignSession);
    }
    if search.pruned_before.max(lost_in_restores(call.core)) > Some(start) {
        search.gaps.insert(Gap::PrunedSignIn);
    }
    Ok(Sessions {
        access_key_ids: search.filter.synonyms.sessions,
        gaps: search.gaps,
    })
}

impl Search<'_> {
    /// Replaces the filter's sessions by those that matter in the period of `main`.
    pub(super) async fn follow_sessions(&mut self, main: &Query) -> Result<(), Failure> {
        let Some(principal) = &self.filter.principal else {
            return Ok(());
        };
        // A user's own sessions have its name, but another access key.
        let reach = match principal.to_ascii_uppercase().starts_with("AKIA") {
            true => USER_SESSION_MAX + SESSION_MAX,
            false => SESSION_MAX,
        };
        let synonyms = &mut self.filter.synonyms;
        let may_have_sessions =
            !take(&mut synonyms.sessions).is_empty() || !synonyms.principals.is_empty();
        synonyms.has_foreign_session = false;
        let lost_before = self.pruned_before.max(lost_in_restores(self.call.core));
        if !may_have_sessions && lost_before.is_none() {
            return Ok(());
        }
        let unchained = self.last_time_without_chains(main.start).await?;
        if may_have_sessions && !self.collect(before(unchained, reach), main.end).await? {
            self.gaps.insert(Gap::TooManySessions);
        }
        if self.filter.synonyms.has_foreign_session {
            self.gaps.insert(Gap::ForeignSession);
        }
        if let Some(lost) = lost_before {
            let (start, end) = (unchained.max(lost), main.end.min(lost.plus(SESSION_MAX)));
            if start <= end
                && self
                    .may_have(SessionQuery::OlderThan(lost.0), start, end)
                    .await?
            {
                self.gaps.insert(Gap::PrunedSignIn);
            }
        }
        Ok(())
    }

    /// Returns a time up to `time` at which no chained session was valid. Roles can assume each other
    /// for ever, but every chain after that time began at most one session's length before it.
    async fn last_time_without_chains(
        &mut self,
        mut time: UnixMillis,
    ) -> Result<UnixMillis, Failure> {
        for _ in 0..RESOLVING_PAGES_MAX {
            let earlier = before(time, CHAINED_SESSION_MAX);
            if !self.may_have(SessionQuery::Chained, earlier, time).await? {
                return Ok(time);
            }
            time = earlier;
        }
        Ok(UnixMillis(0))
    }

    /// Adds the sessions that began in a period, and returns whether those are all. The newest events
    /// come first, so each link of a chain takes one pass.
    async fn collect(&mut self, start: UnixMillis, end: UnixMillis) -> Result<bool, Failure> {
        let (mut position, mut known) = (None::<String>, 0);
        for _ in 0..RESOLVING_PAGES_MAX {
            let query = self.session_query(SessionQuery::Starts, start, end);
            let (mut found, next) = self
                .read(query, position.as_deref(), RESOLVING_PAGE_SIZE)
                .await?;
            let room = SESSIONS_MAX.saturating_sub(self.filter.synonyms.sessions.len());
            let is_full = found.len() > room;
            found.truncate(room);
            self.learn(&mut found);
            if is_full {
                return Ok(false);
            }
            position = next;
            if position.is_none() {
                let count = self.filter.synonyms.sessions.len();
                if count == known {
                    return Ok(true);
                }
                known = count;
            }
        }
        Ok(false)
    }

    async fn may_have(
        &mut self,
        wanted: SessionQuery,
        start: UnixMillis,
        end: UnixMillis,
    ) -> Result<bool, Failure> {
        let (found, next) = self
            .read(self.session_query(wanted, start, end), None, 1)
            .await?;
        Ok(!found.is_empty() || next.is_some())
    }

    fn session_query(&self, wanted: SessionQuery, start: UnixMillis, end: UnixMillis) -> Query {
        let filter = Filter {
            is_resolving: true,
            session_query: Some(wanted),
            ..self.filter.clone()
        };
        Query {
            start,
            end,
            ..self.whole_history(filter)
        }
    }
}

fn before(time: UnixMillis, length: Duration) -> UnixMillis {
    UnixMillis(time.0.saturating_sub(UnixMillis(0).plus(length + MARGIN).0))
}
