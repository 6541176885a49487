//! The keys that an alias has named, which only the audit log remembers.

use std::collections::BTreeSet;
use std::sync::Arc;

use strongroom_audit::cloudtrail::Filter;
use strongroom_base::UnixMillis;
use strongroom_core::access::needs::key_with_arn;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, log_failure};
use strongroom_core::storage::key::{Key, alias_arn};
use strongroom_core::storage::repository::AliasName;

use super::Search;
use crate::copies::registry::lost_in_restores;
use crate::history::Uses;

/// The keys of its account and Region that an alias has named, and that still exist.
#[derive(Default)]
pub struct FormerKeys {
    /// Those that the log shows.
    pub known: Vec<Arc<Key>>,
    /// Those that it may have named where the log does not reach.
    pub possible: Vec<Arc<Key>>,
    /// Why there may be others.
    pub gap: Option<HistoryGap>,
}

/// What the log lacks of the history of an alias.
#[derive(Clone, Copy)]
pub enum HistoryGap {
    /// Its last move, so that a former key is certainly missing.
    LastMove,
    /// A time in which it may have named another key.
    Earlier,
}

/// Finds the former keys of `alias`, which now names `current`. It authorizes nothing.
///
/// Where the log does not reach, any of the `candidates` may have lost an alias that has moved, and
/// one without aliases may have lost an alias that was created anew.
pub async fn former_keys(
    call: &Call<'_>,
    alias: &AliasName,
    current: &Key,
    candidates: &[&str],
) -> Result<FormerKeys, Failure> {
    let arn = alias_arn(&alias.region, &alias.account, &alias.name);
    // A log that cannot be read only makes the answer less certain.
    let (arns, complete_since) = history(call, &arn).await.unwrap_or_else(|failure| {
        log_failure(&failure, call.request_id, call.op.name);
        (Vec::new(), UnixMillis(i64::MAX))
    });
    let (records, mut found) = (&call.core.records, FormerKeys::default());
    let is_here =
        |key: &Arc<Key>| (key.name.account, &key.name.region) == (alias.account, &alias.region);
    for arn in &arns {
        found
            .known
            .extend(key_with_arn(records, arn)?.filter(is_here));
    }
    let Some(stored) = records
        .alias(alias)?
        .filter(|_| complete_since > UnixMillis(0))
    else {
        return Ok(found);
    };
    let (created, updated) = (
        UnixMillis::from(stored.record.created),
        UnixMillis::from(stored.record.updated),
    );
    let has_moved = created < updated && created < complete_since;
    found.gap = Some(match has_moved && updated < complete_since {
        true => HistoryGap::LastMove,
        false => HistoryGap::Earlier,
    });
    for arn in candidates {
        if let Some(key) = key_with_arn(records, arn)?.filter(is_here)
            && key.record.usage == current.record.usage
            && UnixMillis::from(key.record.created) < complete_since.min(updated)
            && (has_moved
                || records
                    .list_key_aliases(&key.name, None, 1)?
                    .records
                    .is_empty())
        {
            found.possible.push(key);
        }
    }
    Ok(found)
}

/// Returns the ARNs of the keys that the alias `arn` has named, as a search for it would find them,
/// and the time before which some may be missing.
async fn history(call: &Call<'_>, arn: &str) -> Result<(Vec<String>, UnixMillis), Failure> {
    let mut search = Search {
        call,
        asked: arn.as_bytes().to_vec(),
        filter: Filter {
            resource: Some(arn.to_owned()),
            ..Filter::default()
        },
        gaps: BTreeSet::new(),
        hsm_gaps: BTreeSet::new(),
        pruned_before: None,
        uses: Uses::default(),
    };
    search
        .resolve(|_, _| Box::pin(async { Ok(Vec::new()) }))
        .await?;
    let synonyms = search.filter.synonyms;
    let complete_since = match search.gaps.is_empty() && !synonyms.is_truncated {
        true => search
            .pruned_before
            .max(lost_in_restores(call.core))
            .unwrap_or(UnixMillis(0)),
        false => UnixMillis(i64::MAX),
    };
    Ok((synonyms.resources, complete_since))
}
