//! Reads CloudWatch series from all nodes, and merges them.

use std::collections::BTreeMap;
use std::sync::Arc;

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};
use strongroom_aws::error::QueryException;
use strongroom_base::id::{AccountId, Region};
use strongroom_store::Cursor;

use crate::failure::Failure;
use crate::nodes::{Message, Nodes};
use crate::storage::records::{Sample, SeriesRecord, text};
use crate::storage::repository::{Repository, Series};
use crate::storage::scan::{self, Listed};
use crate::unsealed::Core;
use crate::usage::series::{self, Minute, Minutes, Place};

/// Asks for the samples of one series.
#[derive(Encode, Decode)]
struct Samples(#[n(0)] SeriesRecord, #[n(1)] Minutes);

impl Message for Samples {
    const KIND: &'static str = "samples";
    type Reply = Option<BTreeMap<Minute, Sample>>;
}

/// Asks for the first `limit` series of an account in a Region that follow the cursor `after`.
#[derive(Encode, Decode)]
struct List {
    #[cbor(n(0), with = "text")]
    account: AccountId,
    #[cbor(n(1), with = "text")]
    region: Region,
    #[n(2)]
    after: Option<ByteVec>,
    #[n(3)]
    limit: usize,
}

impl Message for List {
    const KIND: &'static str = "series";
    type Reply = Option<Part>;
}

/// A page of series, keyed by their positions in the store.
#[derive(Default, Encode, Decode)]
struct Part {
    #[n(0)]
    series: BTreeMap<ByteVec, SeriesRecord>,
    /// Whether more series follow. If so, `series` has as many entries as the limit allows.
    #[n(1)]
    has_more: bool,
}

impl Part {
    /// Merges `other` into this page, and keeps only the first `limit` series.
    fn merge(&mut self, other: Self, limit: usize) {
        for (place, record) in other.series {
            let last = record.last;
            let known = self.series.entry(place).or_insert(record);
            known.last = known.last.max(last);
        }
        self.has_more |= other.has_more || self.series.len() > limit;
        while self.series.len() > limit {
            self.series.pop_last();
        }
    }
}

impl List {
    /// Returns the requested page of the series that this node has measured.
    async fn own(&self, core: &Core) -> Result<Part, Failure> {
        let _reading = core.measurements.reading(&self.account).await;
        let mut all = self.stored(core.local_records()).await?;
        let last = core.env.clock.now().into();
        let start = Place::default();
        let (noted, _) =
            (core.measurements).noted_in(&self.account, &self.region, &start, usize::MAX);
        for chunk in noted.chunks(scan::RECORDS_AT_ONCE) {
            let records = chunk.iter().map(|it| SeriesRecord {
                last,
                ..it.unmeasured()
            });
            all.merge(self.part(&core.records, records)?, self.limit);
            tokio::task::yield_now().await;
        }
        Ok(all)
    }

    async fn stored(&self, records: &Repository) -> Result<Part, Failure> {
        let after = self.after.as_ref().map(|after| Cursor::from_bytes(after));
        let read = |after: Option<&Cursor>, limit| {
            records.list_series(&self.account, &self.region, after, limit)
        };
        let page = scan::page(after, self.limit, read).await?;
        Ok(Part {
            has_more: page.next.is_some(),
            ..self.part(records, page.records)?
        })
    }

    fn part(
        &self,
        records: &Repository,
        series: impl IntoIterator<Item = SeriesRecord>,
    ) -> Result<Part, Failure> {
        let mut part = Part::default();
        for record in series {
            let place = ByteVec::from(records.place_of_series(&Series::of(&record))?);
            if self.after.as_ref().is_none_or(|after| place > *after) {
                part.series.insert(place, record);
            }
        }
        Ok(part)
    }
}

pub(super) fn register(core: &Arc<Core>) {
    core.handle(|core, Samples(record, minutes)| async move {
        let measured = own_samples(&core, &Series::of(&record), &minutes).await;
        Some(measured.ok()?.0)
    });
    core.handle(|core, list: List| async move { list.own(&core).await.ok() });
}

/// Returns the samples of `series` in `minutes`, and the number of records that this node read. A
/// minute can appear once for each node.
pub async fn samples(
    core: &Core,
    series: &Series,
    minutes: &Minutes,
) -> Result<(Vec<(Minute, Sample)>, usize), Failure> {
    let others = match core.nodes() {
        Some(nodes) => gather(nodes, &Samples(series.unmeasured(), *minutes)).await?,
        None => Vec::new(),
    };
    let (own, read) = own_samples(core, series, minutes).await?;
    let _reading = core.measurements.reading(&series.account).await;
    let (earlier, read_earlier) = series::measured_earlier(core, series, minutes)?;
    let all = others.into_iter().chain([own, earlier]).flatten();
    Ok((all.collect(), read + read_earlier))
}

/// Returns at most `limit` series of an account in a Region that follow `after`, each once.
pub async fn series(
    core: &Core,
    (account, region): (AccountId, &Region),
    after: Option<Cursor>,
    limit: usize,
) -> Result<Listed<SeriesRecord>, Failure> {
    let list = List {
        account,
        region: region.clone(),
        after: after.map(|after| after.as_bytes().to_vec().into()),
        limit,
    };
    let mut all = list.own(core).await?;
    if let Some(records) = core.earlier_records() {
        all.merge(list.stored(records).await?, limit);
    }
    if let Some(nodes) = core.nodes() {
        for part in gather(nodes, &list).await? {
            all.merge(part, limit);
        }
    }
    let last = all.series.last_key_value().filter(|_| all.has_more);
    Ok(Listed {
        next: last.map(|(place, _)| Cursor::from_bytes(place)),
        records: all.series.into_values().collect(),
    })
}

async fn gather<M: Message<Reply = Option<R>>, R>(
    nodes: &Arc<Nodes>,
    message: &M,
) -> Result<Vec<R>, Failure> {
    let replies = nodes.gather(message).await;
    replies.map_err(|_| super::silent_node(QueryException::InternalServiceError))
}

async fn own_samples(
    core: &Core,
    series: &Series,
    minutes: &Minutes,
) -> Result<(BTreeMap<Minute, Sample>, usize), Failure> {
    let _reading = core.measurements.reading(&series.account).await;
    series::measured(core, &core.measurements, series, minutes)
}
