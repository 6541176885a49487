//! LookupEvents over the audit logs of all nodes. A page merges the newest events of each log, and
//! its token holds a cursor in each log that has more. The log of an absent or former node is read
//! from its best copy.

use std::collections::{BTreeMap, VecDeque};
use std::mem::take;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_audit::cloudtrail::Filter;
use strongroom_aws::cloudtrail::LookupAttributeKey;
use strongroom_base::id::{AccountId, Region};
use strongroom_core::audit::copies::copy_folder;
use strongroom_core::failure::Cause;
use strongroom_core::nodes::{Message, NodeId, Nodes};
use strongroom_core::storage::records::{Millis, text};
use strongroom_core::unsealed::Core;

use crate::copies::LogId;
use crate::copies::registry::{Coverage, EXPIRED, Log, Registry};
use crate::copies::sources::{self, Source};
use crate::history::{
    Cursor, Found, Lookups, NotRead, Page, Query, Uses, decode_token, encode_token,
};
use crate::recent_changes::log_recent_changes;

/// Tells this token from that of a single server.
const FORMAT: u8 = 2;
/// A node may first finish the look-ups that wait before this one.
const READ_TIMEOUT: Duration = Duration::from_secs(20);

/// The most pages that the search for one event reads.
const PAGES_MAX: usize = 64;
/// Tells the key of a former node's cursor from the number of a node.
const FORMER: NodeId = 1 << 31;
/// The key of the cursor in a single server's own log.
const SINGLE: NodeId = 0;

/// Where a look-up continues in each log that has more; `None` for its end.
#[derive(Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(transparent)]
pub(crate) struct Cursors(#[n(0)] BTreeMap<NodeId, Option<Cursor>>);

/// A page of the merged logs.
pub(crate) struct Merged {
    /// Newest first.
    pub(crate) found: Vec<Found>,
    pub(crate) next: Cursors,
    /// Whether damage, a gap or an absent node may hide events.
    pub(crate) is_incomplete: bool,
    /// Whether evicted segments that cannot be fetched may hide events.
    pub(crate) lacks_evicted: bool,
    /// The latest time before which one of the logs was pruned, or has a gap.
    pub(crate) pruned_before: Option<Millis>,
    /// The summary of each log, if the query asks for one.
    pub(crate) uses: Vec<Uses>,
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

/// A [`Read`] with filters.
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

/// Asks a node for a page of its copy of a log.
#[derive(Clone, Encode, Decode)]
struct ReadCopy {
    #[cbor(n(0), with = "minicbor::bytes")]
    log: LogId,
    #[n(1)]
    read: Read,
    #[n(2)]
    filter: Option<Filter>,
}

impl Message for ReadCopy {
    const KIND: &'static str = "audit-read";
    type Reply = Option<Page>;
}

impl ReadCopy {
    async fn run(self, core: &Core) -> Option<Page> {
        let folder = copy_folder(core.audit.folder(), &self.log);
        let page = read_log(core, folder, self.read, self.filter).await?;
        if page.damaged.is_some() {
            sources::note_damage(core, self.log).await;
        }
        Some(page)
    }

    /// Reads from `source`. If that copy is damaged, the next best replaces it.
    async fn run_at_best(self, core: &Core, source: &mut Source) -> Result<Page, NotRead> {
        let mut page = self.clone().run_at(core, source).await?;
        if page.damaged.is_some()
            && let Some(next) = sources::locate(core, vec![source.log.clone()]).await.pop()
        {
            if next.holder != source.holder {
                page = self.run_at(core, &next).await?;
            }
            *source = next;
        }
        if source
            .log
            .accepted
            .is_some_and(|accepted| accepted.is_damaged)
        {
            page.damaged = None;
        }
        Ok(page)
    }

    async fn run_at(self, core: &Core, source: &Source) -> Result<Page, NotRead> {
        let page = match core.nodes().zip(source.holder) {
            Some((nodes, holder)) => nodes.ask(holder, &self, READ_TIMEOUT).await,
            None => Ok(self.run(core).await),
        };
        page.map_err(|_| NotRead::Failed(Cause::SilentNode))?
            .ok_or(NotRead::TooMany)
    }
}

impl Cursors {
    /// Returns the ends of all logs.
    pub(crate) fn start(core: &Core) -> Self {
        let present = core.nodes().map_or(vec![SINGLE], |nodes| nodes.present());
        let registry = Registry::read(core).unwrap_or_default();
        let others = registry.logs.iter().filter(|log| log.id != core.audit.id());
        let keys = others
            .map(|log| cursor_key(core, &registry, log))
            .chain(present);
        Self(keys.map(|key| (key, None)).collect())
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

pub(crate) fn register(core: &Arc<Core>) {
    core.handle(|core, read: Read| async move {
        read_log(&core, core.audit.folder().to_owned(), read, None).await
    });
    core.handle(|core, search: Search| async move {
        if search.read.cursor.is_none() {
            log_recent_changes(&core).await;
        }
        read_log(
            &core,
            core.audit.folder().to_owned(),
            search.read,
            Some(search.filter),
        )
        .await
    });
    core.handle(|core, copy: ReadCopy| async move { copy.run(&core).await });
}

/// Returns whether events are in several logs: on a node, and on a server that was one or has
/// replaced its log.
pub(crate) fn is_needed(core: &Core) -> bool {
    // An expired log still limits the period that is complete.
    let is_other = |log: &Log| log.id != core.audit.id();
    core.nodes().is_some()
        || Registry::read(core).map_or(true, |list| list.logs.iter().any(is_other))
}

/// Returns the key of the cursor in `log`. A node's number stays valid if the node returns or is
/// removed between two pages.
fn cursor_key(core: &Core, registry: &Registry, log: &Log) -> NodeId {
    let is_same_node = |other: &&Log| (other.history, other.node) == (log.history, log.node);
    let is_latest = registry.logs.iter().rfind(is_same_node) == Some(log);
    let node = core.nodes().and_then(|nodes| log.node_in(nodes));
    let [a, b, c, d, ..] = log.id;
    node.filter(|_| is_latest)
        .unwrap_or(FORMER | NodeId::from_be_bytes([a, b, c, d]))
}

async fn read_log(
    core: &Core,
    folder: PathBuf,
    read: Read,
    filter: Option<Filter>,
) -> Option<Page> {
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
    let page = core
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
/// present node does not answer.
pub(crate) async fn events(
    core: &Core,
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
    let read_from = |cursor| Read {
        cursor,
        ..read.clone()
    };
    let present = core.nodes().map_or(vec![SINGLE], |nodes| nodes.present());
    let (asked, mut absent): (BTreeMap<_, _>, _) = cursors
        .0
        .into_iter()
        .partition(|(id, _)| present.contains(id));
    let reads = asked.into_iter().map(|(id, at)| (id, read_from(at)));
    let mut pages = match core.nodes() {
        Some(nodes) => ask_nodes(nodes, reads.collect(), query.filter.clone()).await?,
        None => read_single(core, reads.collect(), query.filter.clone()).await?,
    };

    let registry = Registry::read(core);
    let missing = core
        .nodes()
        .map_or_else(Vec::new, |nodes| nodes.missing_members());
    let mut is_incomplete = registry.is_err() || !missing.is_empty();
    let registry = registry.unwrap_or_default();
    is_incomplete |= core.nodes().is_some()
        && registry
            .logs
            .iter()
            .any(|log| log.coverage == Coverage::Diverged && log.ended.is_none());
    let mut logs = registry.logs.clone();
    logs.retain(|log| {
        let is_asked =
            log.id == core.audit.id() || present.contains(&cursor_key(core, &registry, log));
        !is_asked && log.first != EXPIRED && log.ended.is_none_or(|ended| ended >= read.start)
    });
    let expired = registry.logs.iter().filter(|log| log.first == EXPIRED);
    let mut lost_before = expired.filter_map(|log| log.ended).max();
    for mut source in sources::locate(core, logs).await {
        let key = cursor_key(core, &registry, &source.log);
        if source.extent.is_some()
            && let Some(cursor) = absent.remove(&key)
        {
            let copy = ReadCopy {
                log: source.log.id,
                read: read_from(cursor),
                filter: query.filter.clone(),
            };
            let mut page = copy.run_at_best(core, &mut source).await?;
            // A standby begins with a backup, and lacks none of its own calls.
            page.restored = page.restored.filter(|_| source.log.standby.is_none());
            pages.insert(key, page);
        }
        is_incomplete |= source.log.may_hide_events(source.extent, read.end);
        lost_before = lost_before.max(source.log.lost_before(source.extent));
    }
    is_incomplete |= pages.values().any(|page| page.damaged.is_some());
    absent.retain(|key, cursor| cursor.is_some() || missing.contains(key));
    is_incomplete |= !absent.is_empty();
    let lacks_evicted = pages.values().any(|page| page.lacks_evicted);
    let pruned_before = pages
        .values()
        .filter_map(|page| page.lost_before(&registry))
        .max();
    let pruned_before = pruned_before.max(lost_before);
    let uses = pages
        .values_mut()
        .filter_map(|page| page.uses.take())
        .collect();
    let (found, mut next) = merge(pages, limit);
    if !next.0.is_empty() {
        // A node that is restarting may be back for a later page.
        next.0.extend(absent);
    }
    Ok(Merged {
        uses,
        found,
        next,
        is_incomplete,
        lacks_evicted,
        pruned_before,
    })
}

/// Reads a single server's own log, unless it is exhausted.
async fn read_single(
    core: &Core,
    mut reads: Vec<(NodeId, Read)>,
    filter: Option<Filter>,
) -> Result<BTreeMap<NodeId, Page>, NotRead> {
    let Some((key, read)) = reads.pop() else {
        return Ok(BTreeMap::new());
    };
    if filter.is_some() && read.cursor.is_none() {
        log_recent_changes(core).await;
    }
    let page = read_log(core, core.audit.folder().to_owned(), read, filter).await;
    Ok(BTreeMap::from([(key, page.ok_or(NotRead::TooMany)?)]))
}

/// Has each node read its own log.
async fn ask_nodes(
    nodes: &Arc<Nodes>,
    reads: Vec<(NodeId, Read)>,
    filter: Option<Filter>,
) -> Result<BTreeMap<NodeId, Page>, NotRead> {
    let replies = match filter {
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
    Ok(pages)
}

/// Returns the newest event that `query` asks for, on a single server or in a cluster.
pub async fn event(core: &Core, query: Query) -> Result<Option<Found>, NotRead> {
    let (mut cursor, mut cursors) = (None, is_needed(core).then(|| Cursors::start(core)));
    for _ in 0..PAGES_MAX {
        let (found, has_more) = match cursors.as_mut() {
            Some(cursors) => {
                let mut page = events(core, query.clone(), take(cursors), 1).await?;
                *cursors = page.next;
                (page.found.pop(), !cursors.0.is_empty())
            }
            None => {
                let folder = core.audit.folder().to_owned();
                let mut page = core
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
            synonyms: strongroom_audit::cloudtrail::Synonyms::default(),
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
            ..Page::default()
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
