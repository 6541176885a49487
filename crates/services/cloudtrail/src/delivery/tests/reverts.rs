//! A single server whose store is ahead of its audit log. The bucket refuses to overwrite a file.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use strongroom_base::UnixMillis;
use strongroom_core::audit::log::segments;
use strongroom_core::storage::records::Millis;

use super::{Bucket, HOUR, bench, call, delivery_to, drain, put, trail};
use crate::copies::files::Extent;
use crate::copies::registry::Log;
use crate::copies::{accept_gaps, sources};
use crate::delivery::progress::{self, DeliveryContext, Next};
use crate::delivery::rounds::{Delivered, deliver};
use crate::delivery::sink::Sink;
use crate::delivery::takeover;
use crate::name::TrailName;
use crate::records::TrailRecord;
use crate::workbench::Bench;

const REGION: &str = "us-east-1";
const BEFORE: &str = "GenerateRandom";
const LOST: &str = "ListAliases";
const AFTER: &str = "ListKeys";
const REPLACED: &str = "ReplaceAuditLog";

/// A server with a trail, and a snapshot of its log that has one undelivered call.
struct Server {
    bench: Bench,
    bucket: Arc<Bucket>,
    trail: TrailRecord,
    snapshot: (PathBuf, Vec<u8>),
}

impl Server {
    async fn new() -> Self {
        let (bench, bucket) = (bench().await, Arc::<Bucket>::default());
        let trail = TrailRecord {
            validates_logs: false,
            // Files have the times of the system clock.
            started: Some(Millis(0)),
            ..trail(&bench)
        };
        put(&bench, &trail).await;
        drain(&bench, &bucket, &trail).await;
        call(&bench, REGION, BEFORE).await;
        let (_, path) = segments(&bench.log()).unwrap().remove(0);
        let snapshot = (path.clone(), fs::read(path).unwrap());
        Self {
            bench,
            bucket,
            trail,
            snapshot,
        }
    }

    async fn revert(&mut self) {
        let (path, bytes) = &self.snapshot;
        self.bench
            .restart_with_log(|log| {
                fs::remove_dir_all(log).unwrap();
                fs::create_dir(log).unwrap();
                fs::write(path, bytes).unwrap();
            })
            .await;
    }

    /// Delivers all logs, and requires these events in the trail and this number of gaps.
    async fn check(&self, events: &[&str], gaps: usize) {
        drain(&self.bench, &self.bucket, &self.trail).await;
        let core = Arc::downgrade(&self.bench.core);
        let delivery = delivery_to(Arc::clone(&self.bucket) as _);
        for source in takeover::undelivered(&core).await {
            takeover::deliver(&core, &delivery, &*self.bucket, &source)
                .await
                .unwrap();
        }
        assert_eq!(self.bucket.events(REGION), events);
        let found = sources::gaps(&self.bench.core, UnixMillis(0))
            .await
            .unwrap();
        assert_eq!(found.len(), gaps);
    }
}

#[tokio::test]
async fn a_position_beyond_the_log_begins_a_new_log_and_reports_the_gap() {
    for restarts in 0..4 {
        let mut server = Server::new().await;
        let old = server.bench.core.audit.id();
        for _ in 0..restarts {
            server.bench.restart_with_log(|_| {}).await;
        }
        for _ in 0..2 {
            call(&server.bench, REGION, LOST).await;
        }
        server.check(&[BEFORE, LOST, LOST], 0).await;
        assert_eq!(server.bench.core.audit.id(), old);
        server.revert().await;
        server.check(&[BEFORE, LOST, LOST, REPLACED], 1).await;
        assert_ne!(server.bench.core.audit.id(), old);
        call(&server.bench, REGION, AFTER).await;
        server.bench.restart_with_log(|_| {}).await;
        server
            .check(&[BEFORE, LOST, LOST, AFTER, REPLACED], 1)
            .await;
    }
}

#[tokio::test]
async fn a_file_that_was_planned_before_the_revert_is_not_overwritten() {
    let mut server = Server::new().await;
    server.check(&[BEFORE], 0).await;
    call(&server.bench, REGION, LOST).await;
    server.bench.core.audit.begin_segment();
    server.bench.core.audit.begin_segment();
    let context = DeliveryContext {
        log: &server.bench.log(),
        copy: None,
        sink_access_key: None,
        digest_interval: HOUR,
    };
    let name = TrailName::of(&server.trail);
    let next = progress::next(&server.bench.core, &context, &name, &name.home);
    let Next::Put(put) = next.await.unwrap() else {
        panic!("no file was planned");
    };
    server.bucket.put(&put.object).await.unwrap();
    server.revert().await;
    call(&server.bench, REGION, AFTER).await;
    server.check(&[BEFORE, LOST, AFTER, REPLACED], 1).await;
}

#[tokio::test]
async fn a_catch_up_reports_each_gap_that_no_position_reveals() {
    let mut server = Server::new().await;
    call(&server.bench, REGION, LOST).await;
    let mut expected = vec![BEFORE];
    for round in 0..2 {
        server.revert().await;
        let core = &server.bench.core;
        core.audit
            .replace_reverted(&core.env, 1 + 9 * round)
            .unwrap();
        server.bench.restart_with_log(|_| {}).await;
        call(&server.bench, REGION, AFTER).await;
        expected.extend([AFTER, REPLACED]);
        expected.sort_unstable();
        server.check(&expected, 1).await;
    }
    // The second revert also lost the log that the first one began.
    assert_eq!(accept_gaps(&server.bench.core).await.unwrap().len(), 2);
}

#[tokio::test]
async fn a_copy_that_bypasses_the_position_waits_for_its_node() {
    let Server {
        bench,
        bucket,
        trail,
        snapshot: (path, bytes),
    } = Server::new().await;
    let deliver_as_copy = async || {
        let source = sources::Source {
            log: Log::default(),
            extent: Some(Extent {
                end: bench.core.audit.durable_end(),
                ..Extent::default()
            }),
            holder: None,
            local: None,
        };
        let context = DeliveryContext {
            log: &bench.log(),
            copy: Some(&source),
            sink_access_key: None,
            digest_interval: HOUR,
        };
        let (core, name) = (Arc::downgrade(&bench.core), TrailName::of(&trail));
        deliver(&core, &context, &*bucket, &name).await.unwrap()
    };
    call(&bench, REGION, LOST).await;
    assert_eq!(deliver_as_copy().await, Delivered::All);
    bench.core.audit.begin_segment();
    fs::write(path, bytes).unwrap();
    call(&bench, REGION, AFTER).await;
    assert_eq!(deliver_as_copy().await, Delivered::NotYet);
    assert_eq!(bucket.events(REGION), [BEFORE, LOST]);
}
