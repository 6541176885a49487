//! Encodes the metric families of `/metrics` as OpenMetrics text. Labels come only from the catalog
//! of operations and from enums, so no client input can create a label.

use std::fmt;
use std::sync::Arc;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::text::encode;
use prometheus_client::encoding::{
    DescriptorEncoder, EncodeGaugeValue, EncodeLabelSet, MetricEncoder, NoLabelSet,
};
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::{Registry, Unit};
use strongroom_backup::contents::Restorable;
use strongroom_backup::journal::JournalStatus;
use strongroom_core::metrics::{
    CacheName, CallResult, CommitResult, Histogram, Metrics, Rejection,
};
use strongroom_core::operation::Op;
use strongroom_core::restriction::{Activity, Restriction};
use strongroom_health::Finding;

use crate::server::Server;
use crate::services::operations;

use processes::Processes;
use standing::Standing;

mod cluster;
mod health;
mod processes;
mod queues;
mod standing;

/// The Content-Type of the text from [`openmetrics`] (OpenMetrics 1.0, "Content Type").
pub(crate) const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

const PREFIX: &str = "strongroom";

/// Returns the counters and gauges of `server` as OpenMetrics text.
///
/// # Errors
/// Never fails in practice, because the text is written to memory.
pub(crate) fn openmetrics(server: &Server) -> Result<String, fmt::Error> {
    let page = Page {
        last_backup: server
            .backups
            .last_backup_time()
            .map(|time| time.seconds() as f64),
        restorable: server.backups.restorable(),
        journal: server.backups.journal_status(),
        counted: server.metrics(),
        standing: Standing::of(server),
        processes: Processes::of(server),
        findings: server.health(),
        restrictions: Activity::ALL
            .map(|activity| (activity, server.restriction(activity)))
            .into(),
    };
    let mut registry = Registry::with_prefix(PREFIX);
    registry.register_collector(Box::new(page));
    let mut text = String::new();
    encode(&mut text, &registry)?;
    Ok(text)
}

/// The data of one scrape.
struct Page {
    /// In seconds since the epoch.
    last_backup: Option<f64>,
    restorable: Option<Restorable>,
    journal: Option<JournalStatus>,
    counted: Arc<Metrics>,
    standing: Standing,
    processes: Processes,
    findings: Vec<Finding>,
    restrictions: Vec<(Activity, Option<Restriction>)>,
}

impl fmt::Debug for Page {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("Page")
    }
}

impl Collector for Page {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut families = Families(encoder);
        encode_requests(&self.counted, &mut families)?;
        encode_key_process(&self.counted, &mut families)?;
        queues::encode(&mut families)?;
        encode_caches(&self.counted, &mut families)?;
        families.seconds(
            "backup_last_success_timestamp",
            "When the last verified scheduled backup was made; 0 before the first.",
            self.last_backup,
        )?;
        families.seconds(
            "backup_restorable_timestamp",
            "The latest time that the backup target could restore at its last check; 0 if none.",
            self.restorable
                .map(|found| found.until.map_or(0.0, |time| time.seconds() as f64)),
        )?;
        families.seconds(
            "backup_checked_timestamp",
            "When the backup target was last read back.",
            self.restorable.map(|found| found.checked.seconds() as f64),
        )?;
        let journal = self.journal.as_ref();
        families.seconds("journal_lag", "How long changes have waited for the backup journal; on a standby, the age of its last file.", journal.and_then(|it| it.lag_seconds))?;
        families.gauge(
            "journal_uncopied_keys",
            "Keys, rotations and secret values that the backup journal lacks.",
            journal
                .and_then(|it| it.uncopied_keys)
                .map(u64::cast_signed),
        )?;
        encode_store(&self.counted, &mut families)?;
        self.processes.encode(&mut families)?;
        health::encode(&self.findings, &mut families)?;
        health::encode_restrictions(&self.restrictions, &mut families)?;
        self.standing.tell(&mut families)
    }
}

/// An encoder of consecutive metric families.
pub(super) struct Families<'e>(DescriptorEncoder<'e>);

impl Families<'_> {
    /// Begins a counter family. Its name gets the suffix `_total`.
    fn counters(
        &mut self,
        name: &'static str,
        help: &str,
    ) -> Result<MetricEncoder<'_>, fmt::Error> {
        self.0
            .encode_descriptor(name, help, None, MetricType::Counter)
    }

    fn durations(
        &mut self,
        name: &'static str,
        help: &str,
    ) -> Result<MetricEncoder<'_>, fmt::Error> {
        let unit = Some(&Unit::Seconds);
        self.0
            .encode_descriptor(name, help, unit, MetricType::Histogram)
    }

    /// Encodes a counter without labels.
    pub(super) fn counter(&mut self, name: &'static str, help: &str, value: u64) -> fmt::Result {
        count(self.counters(name, help)?, value)
    }

    /// Encodes a gauge. If `value` is `None`, the family has no sample.
    pub(super) fn gauge(
        &mut self,
        name: &'static str,
        help: &str,
        value: Option<impl EncodeGaugeValue>,
    ) -> fmt::Result {
        self.measure(name, help, None, value)
    }

    /// Encodes a gauge in seconds. Its name gets the suffix `_seconds`.
    pub(super) fn seconds(
        &mut self,
        name: &'static str,
        help: &str,
        value: Option<f64>,
    ) -> fmt::Result {
        self.measure(name, help, Some(&Unit::Seconds), value)
    }

    /// Encodes a gauge with one sample for each value of `label`.
    fn gauges(
        &mut self,
        name: &'static str,
        help: &str,
        label: &str,
        samples: &[(&str, usize)],
    ) -> fmt::Result {
        let mut gauge = self
            .0
            .encode_descriptor(name, help, None, MetricType::Gauge)?;
        for (value, sample) in samples {
            gauge
                .encode_family(&[(label, *value)])?
                .encode_gauge(sample)?;
        }
        Ok(())
    }

    /// Encodes an info metric with `labels`. Its name gets the suffix `_info`.
    pub(super) fn info(
        &mut self,
        name: &'static str,
        help: &str,
        labels: &impl EncodeLabelSet,
    ) -> fmt::Result {
        let mut info = self
            .0
            .encode_descriptor(name, help, None, MetricType::Info)?;
        info.encode_info(labels)
    }

    fn measure(
        &mut self,
        name: &'static str,
        help: &str,
        unit: Option<&Unit>,
        value: Option<impl EncodeGaugeValue>,
    ) -> fmt::Result {
        let mut gauge = self
            .0
            .encode_descriptor(name, help, unit, MetricType::Gauge)?;
        match value {
            Some(value) => gauge.encode_gauge(&value),
            None => Ok(()),
        }
    }
}

fn count(mut counter: MetricEncoder<'_>, value: u64) -> fmt::Result {
    counter.encode_counter::<NoLabelSet, u64, u64>(&value, None)
}

fn encode_spread(mut histogram: MetricEncoder<'_>, spread: &Histogram) -> fmt::Result {
    let buckets = spread.buckets();
    histogram.encode_histogram::<NoLabelSet>(spread.seconds(), spread.count(), &buckets, None)
}

fn labels(op: &Op) -> [(&'static str, &'static str); 2] {
    [("service", op.service.name), ("operation", op.name)]
}

fn encode_requests(metrics: &Metrics, families: &mut Families<'_>) -> fmt::Result {
    encode_results(metrics, families)?;
    encode_request_durations(metrics, families)?;
    encode_rejections(metrics, families)?;
    encode_xks_requests(metrics, families)?;
    families.gauge(
        "connections",
        "Open connections of clients and services.",
        Some(metrics.connections()),
    )?;
    families.counter(
        "refused_connections",
        "Connections closed because the connection limit was reached.",
        metrics.refused_connections(),
    )
}

fn encode_results(metrics: &Metrics, families: &mut Families<'_>) -> fmt::Result {
    let mut requests = families.counters("requests", "Authenticated calls by outcome.")?;
    for op in operations() {
        for result in CallResult::ALL {
            let labels = (labels(op), [("result", result.label())]);
            let value = metrics.calls(op.number, result);
            count(requests.encode_family(&labels)?, value)?;
        }
    }
    Ok(())
}

/// Encodes the request durations, but omits the histograms of operations that were never called.
/// About three in four operations are never called, and each histogram would take twenty lines.
fn encode_request_durations(metrics: &Metrics, families: &mut Families<'_>) -> fmt::Result {
    let mut durations = families.durations(
        "request_duration",
        "Time from the authentication of a call to its response.",
    )?;
    for op in operations() {
        let spread = metrics.call_durations(op.number);
        if spread.count() > 0 {
            encode_spread(durations.encode_family(&labels(op))?, &spread)?;
        }
    }
    Ok(())
}

fn encode_rejections(metrics: &Metrics, families: &mut Families<'_>) -> fmt::Result {
    families.counter(
        "unauthenticated_requests",
        "Requests without a valid signature.",
        metrics.rejections(Rejection::Unauthenticated),
    )?;
    let help = "Requests rejected before dispatch, excluding unauthenticated requests.";
    let mut rejected = families.counters("rejected_requests", help)?;
    let others = Rejection::ALL.into_iter();
    for rejection in others.filter(|one| *one != Rejection::Unauthenticated) {
        let labels = [("reason", rejection.label())];
        count(
            rejected.encode_family(&labels)?,
            metrics.rejections(rejection),
        )?;
    }
    Ok(())
}

fn encode_xks_requests(metrics: &Metrics, families: &mut Families<'_>) -> fmt::Result {
    let help = "Authenticated requests to the XKS proxy by outcome.";
    let mut requests = families.counters("xks_proxy_requests", help)?;
    for result in CallResult::ALL {
        let labels = [("result", result.label())];
        let value = metrics.xks_requests(result);
        count(requests.encode_family(&labels)?, value)?;
    }
    Ok(())
}

fn encode_key_process(metrics: &Metrics, families: &mut Families<'_>) -> fmt::Result {
    let durations = families.durations(
        "key_process_duration",
        "Latency of calls to the key process, including queueing.",
    )?;
    let spread = metrics.key_process_durations();
    encode_spread(durations, &spread)?;
    families.counter(
        "key_process_restarts",
        "Restarts of the key process.",
        metrics.key_process_restarts(),
    )
}

fn encode_caches(metrics: &Metrics, families: &mut Families<'_>) -> fmt::Result {
    families.measure(
        "memory_limit",
        "The memory for which the caches are sized.",
        Some(&Unit::Bytes),
        Some(strongroom_base::memory::limit()),
    )?;
    let mut hits = families.counters("cache_hits", "Cache hits.")?;
    for cache in CacheName::ALL {
        let value = metrics.hits(*cache);
        count(hits.encode_family(&[("cache", cache.label())])?, value)?;
    }
    let mut misses = families.counters("cache_misses", "Cache misses.")?;
    for cache in CacheName::ALL {
        let value = metrics.misses(*cache);
        count(misses.encode_family(&[("cache", cache.label())])?, value)?;
    }
    Ok(())
}

fn encode_store(metrics: &Metrics, families: &mut Families<'_>) -> fmt::Result {
    families.counter(
        "store_commits",
        "Durable commits.",
        metrics.commits(CommitResult::Committed),
    )?;
    families.counter(
        "store_conflicts",
        "Commits rejected because they conflicted with another commit.",
        metrics.commits(CommitResult::Conflict),
    )?;
    families.counter(
        "store_commit_failures",
        "Failed commits.",
        metrics.commits(CommitResult::Failed),
    )?;
    families.counter(
        "store_share_refusals",
        "Changes refused because their account had used its share of etcd.",
        metrics.space_refusals(),
    )?;
    let help = "Commit latency.";
    let durations = families.durations("store_commit_duration", help)?;
    encode_spread(durations, &metrics.commit_durations())
}
