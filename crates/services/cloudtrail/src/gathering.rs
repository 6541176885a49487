//! LookupEvents over the audit logs of all nodes. A page merges the newest events of each log, and
//! its token holds a cursor in each log that has more.

use std::collections::{BTreeMap, VecDeque};
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_audit::cloudtrail::Filter;
use strongroom_aws::cloudtrail::LookupAttributeKey;
use strongroom_base::id::{AccountId, Region};
use strongroom_core::failure::Cause;
use strongroom_core::kms::Kms;
use strongroom_core::nodes::{Message, NodeId, Nodes};
use strongroom_core::storage::records::{Millis, text};

use crate::history::{Cursor, Found, Lookups, NotRead, Page, Query, decode_token, encode_token};
use crate::recent_changes::log_recent_changes;

/// Tells this token from that of a single server.
const FORMAT: u8 = 2;
/// A node may first finish the look-ups that wait before this one.
const READ_TIMEOUT: Duration = Duration::from_secs(20);

/// The most pages that the search for one event reads.
const PAGES_MAX: usize = 64;

/// Where a look-up continues in each log that has more; `None` for its end.
#[derive(Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(transparent)]
pub(crate) struct Cursors(#[n(0)] BTreeMap<NodeId, Option<Cursor>>);

/// A page of the merged logs.
pub(crate) struct Merged {
    /// Newest first.
    pub(crate) found: Vec<Found>,
    pub(crate) next: Cursors,
    /// Whether damage or an absent node may hide events.
    pub(crate) is_incomplete: bool,
}

/// Asks a node for a page of its own log.
#[derive(Clone, Encode, Decode)]
struct Read {
    #[cbor(n(0), with = "text")]
    account: AccountId,
    #[cbor(n(1), with = "text")]
    region: Region,
    #[n(2)]
    attribute: Option<(String, String)>,
    #[n(3)]
    start: Millis,
    #[n(4)]
    end: Millis,
    #[n(5)]
    cursor: Option<Cursor>,
    #[n(6)]
    limit: usize,
}

impl Message for Read {
    const KIND: &'static str = "events";
    type Reply = Option<Page>;
}

/// A [`Read`] with filters. It is a message of its own, because an older node would ignore them.
#[derive(Clone, Encode, Decode)]
struct Search {
    #[n(0)]
    read: Read,
    #[n(1)]
    filter: Filter,
}

impl Message for Search {
    const KIND: &'static str = "search";
    type Reply = Option<Page>;
}

impl Cursors {
    /// Returns the ends of the logs of all present nodes.
    pub(crate) fn start(nodes: &Nodes) -> Self {
        Self(nodes.present().into_iter().map(|id| (id, None)).collect())
    }

    /// Returns the token for the query that `asked` describes, unless every log is exhausted.
    pub(crate) fn token(&self, asked: &[u8]) -> Option<String> {
        encode_token(FORMAT, asked, self).filter(|_| !self.0.is_empty())
    }

    /// Returns the cursors of a token that was given for the query that `asked` describes.
    pub(crate) fn of_token(token: &str, asked: &[u8]) -> Option<Self> {
        decode_token(FORMAT, asked, token)
    }
}

pub(crate) fn register(kms: &Arc<Kms>) {
    kms.handle(|kms, read: Read| async move { read_own_log(&kms, read, None).await });
    kms.handle(|kms, search: Search| async move {
        if search.read.cursor.is_none() {
            log_recent_changes(&kms).await;
        }
        read_own_log(&kms, search.read, Some(search.filter)).await
    });
}

async fn read_own_log(kms: &Kms, read: Read, filter: Option<Filter>) -> Option<Page> {
    let attribute = match read.attribute {
        Some((key, value)) => Some((LookupAttributeKey::named(&key)?, value)),
        None => None,
    };
    let query = Query {
        account: read.account,
        region: read.region,
        attribute,
        filter,
        start: read.start.into(),
        end: read.end.into(),
    };
    let folder = kms.audit.folder().to_owned();
    let page = kms
        .extensions
        .get::<Lookups>()
        .read(folder, query, read.cursor, read.limit)
        .await;
    if let Err(NotRead::Failed(cause)) = &page {
        tracing::error!(%cause, "this node's part of LookupEvents failed");
    }
    page.ok()
}

/// Returns at most `limit` events from `cursors` on, newest first, and where the rest is. Fails if a
/// present node does not answer; the log of an absent one is passed over.
pub(crate) async fn events(
    nodes: &Arc<Nodes>,
    query: Query,
    cursors: Cursors,
    limit: usize,
) -> Result<Merged, NotRead> {
    let read = Read {
        account: query.account,
        region: query.region,
        attribute: (query.attribute).map(|(key, value)| (key.as_str().to_owned(), value)),
        start: query.start.into(),
        end: query.end.into(),
        cursor: None,
        limit,
    };
    let present = nodes.present();
    let (asked, absent): (Vec<_>, _) =
        (cursors.0.into_iter()).partition(|(id, _)| present.contains(id));
    let read_from = |cursor| Read {
        cursor,
        ..read.clone()
    };
    let reads: Vec<_> = asked
        .into_iter()
        .map(|(id, at)| (id, read_from(at)))
        .collect();
    let replies = match query.filter {
        None => {
            let reads = reads.iter().map(|(id, read)| (*id, read)).collect();
            nodes.fan_out::<Read>(reads, READ_TIMEOUT).await
        }
        Some(filter) => {
            let searches: Vec<_> = reads
                .into_iter()
                .map(|(id, read)| {
                    let filter = filter.clone();
                    (id, Search { read, filter })
                })
                .collect();
            let searches = searches.iter().map(|(id, search)| (*id, search)).collect();
            nodes.fan_out::<Search>(searches, READ_TIMEOUT).await
        }
    };
    let mut pages = BTreeMap::new();
    for (id, reply) in replies {
        let page = reply.map_err(|_| NotRead::Failed(Cause::SilentNode))?;
        pages.insert(id, page.ok_or(NotRead::TooMany)?);
    }
    let is_damaged = pages.values().any(|page| page.damaged.is_some());
    let is_incomplete = is_damaged || !absent.is_empty() || !nodes.missing_members().is_empty();
    let (found, mut next) = merge(pages, limit);
    if !next.0.is_empty() {
        // A node that is restarting may be back for a later page.
        next.0.extend(absent);
    }
    Ok(Merged {
        found,
        next,
        is_incomplete,
    })
}

/// Returns the newest event that `query` asks for, on a single server or in a cluster.
pub async fn event(kms: &Kms, query: Query) -> Result<Option<Found>, NotRead> {
    let (mut cursor, mut cursors) = (None, kms.nodes().map(|nodes| Cursors::start(nodes)));
    for _ in 0..PAGES_MAX {
        let (found, has_more) = match kms.nodes().zip(cursors.as_mut()) {
            Some((nodes, cursors)) => {
                let mut page = events(nodes, query.clone(), take(cursors), 1).await?;
                *cursors = page.next;
                (page.found.pop(), !cursors.0.is_empty())
            }
            None => {
                let folder = kms.audit.folder().to_owned();
                let mut page = kms
                    .extensions
                    .get::<Lookups>()
                    .read(folder, query.clone(), cursor, 1)
                    .await?;
                cursor = page.next;
                (page.found.pop().map(|(found, _)| found), cursor.is_some())
            }
        };
        if found.is_some() || !has_more {
            return Ok(found);
        }
    }
    Err(NotRead::TooMany)
}

/// Takes events from the front of each page, for as long as it is known which log has the newest.
fn merge(pages: BTreeMap<NodeId, Page>, limit: usize) -> (Vec<Found>, Cursors) {
    let queue = |(id, page): (NodeId, Page)| (id, VecDeque::from(page.found), page.next);
    let mut logs: Vec<_> = pages.into_iter().map(queue).collect();
    let mut merged = Vec::<Found>::new();
    while merged.len() < limit && !logs.iter().any(|it| it.1.is_empty() && it.2.is_some()) {
        let fronts = logs.iter_mut().map(|(_, found, _)| found);
        let newest = fronts.max_by_key(|found| found.front().map(|(front, _)| front.time));
        let Some((found, _)) = newest.and_then(VecDeque::pop_front) else {
            break;
        };
        // The leader may repeat a record that a removed node had already written.
        if merged.iter().all(|known| known.id != found.id) {
            merged.push(found);
        }
    }
    let cursors = logs.into_iter().filter_map(|(id, found, next)| {
        let at_front = found.front().map(|(_, cursor)| *cursor);
        Some((id, Some(at_front.or(next)?)))
    });
    (merged, Cursors(cursors.collect()))
}

#[cfg(test)]
mod tests {
    use strongroom_base::UnixMillis;

    use super::*;
    use crate::history::Place;

    /// Reads at most `limit` of the events at the times `log`, which is sorted.
    fn read(log: &[i64], cursor: Option<Cursor>, limit: usize) -> Page {
        let event = |time: i64| Found {
            id: time.to_string(),
            name: String::new(),
            source: String::new(),
            time: UnixMillis(time),
            is_read_only: true,
            access_key_id: None,
            username: None,
            resources: Vec::new(),
            json: String::new(),
            decision: None,
        };
        let mut found: Vec<_> = (1..)
            .zip(log)
            .map(|(offset, time)| (event(*time), Cursor::at(Place { segment: 1, offset })))
            .filter(|(_, at)| cursor.is_none_or(|cursor| at.before <= cursor.before))
            .collect();
        found.reverse();
        let next = found.get(limit).map(|(_, cursor)| *cursor);
        found.truncate(limit);
        Page {
            found,
            next,
            damaged: None,
        }
    }

    #[test]
    fn pages_of_any_size_show_each_event_once_and_newest_first() {
        let logs: [&[i64]; 3] = [&[1, 4, 5, 6, 10], &[2, 3, 7, 8, 9, 11], &[]];
        for (limit, read_max) in [(1, 1), (2, 2), (3, 1), (4, 3), (50, 50)] {
            let mut cursors = Cursors((1..=3).map(|id| (id, None)).collect());
            let mut times = Vec::new();
            while let Some(token) = cursors.token(b"query") {
                assert_eq!(Cursors::of_token(&token, b"another"), None);
                assert_eq!(Cursors::of_token(&format!("{token}AAAA"), b"query"), None);
                let open = Cursors::of_token(&token, b"query").unwrap().0.into_iter();
                let pages = open.map(|(id, at)| (id, read(logs[id as usize - 1], at, read_max)));
                let (found, next) = merge(pages.collect(), limit);
                assert!(found.len() <= limit);
                times.extend(found.iter().map(|found| found.time.0));
                cursors = next;
            }
            assert_eq!(times, Vec::from_iter((1..=11).rev()), "limit {limit}");
        }
    }
}
