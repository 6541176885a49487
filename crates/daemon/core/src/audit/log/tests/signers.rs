//! When checkpoints are signed: at once if a caller waits for the sync, and otherwise four times a
//! second. A slow or dead signer delays a caller only briefly.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::{Bench, Durability, Habit, append, record};

#[tokio::test]
async fn everything_is_signed_for_once_it_is_settled() {
    let bench = Bench::new();
    let log = bench.open_signed();
    append(&log, 0..50).await;
    log.settle().await.unwrap();
    let status = log.status();
    assert_eq!((status.sequence, status.records_written), (50, 50));
    assert_eq!((status.queue, status.unsynced), (0, None));
    assert_eq!(status.last_checkpoint.unwrap().sequence, 50);
    drop(log);
    let report = bench.verify().unwrap();
    assert_eq!((report.records, report.unsigned), (50, 0));
}

#[tokio::test]
async fn settling_waits_for_a_signature_that_comes_after_the_sync() {
    let bench = Bench::new();
    bench.signer.be(Habit::Keeps);
    let log = bench.open_signed();
    // This append returns once the sync has given up waiting for the signature.
    log.append(record(0), Durability::Synced).await.unwrap();
    bench.clock.stop();
    let mut settling = std::pin::pin!(log.settle());
    let early = tokio::time::timeout(Duration::from_millis(100), &mut settling);
    assert!(early.await.is_err());
    bench.signer.answer_kept();
    settling.await.unwrap();
    assert_eq!(bench.verify().unwrap().unsigned, 0);
}

#[tokio::test]
async fn who_waits_for_the_disk_has_a_checkpoint_too() {
    let bench = Bench::new();
    bench.clock.stop();
    let log = bench.open_signed();
    for number in 0..5 {
        log.append(record(number), Durability::Synced)
            .await
            .unwrap();
        let report = bench.verify().unwrap();
        assert_eq!(
            (report.records, report.unsigned),
            (u64::from(number) + 1, 0)
        );
    }
}

#[tokio::test]
async fn records_that_nobody_waits_for_share_a_checkpoint_four_times_a_second() {
    let bench = Bench::new();
    let log = bench.open_signed();
    let started = tokio::time::Instant::now();
    for number in 0..30 {
        append(&log, number..number + 1).await;
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    while log
        .status()
        .last_checkpoint
        .is_none_or(|last| last.sequence < 30)
    {
        assert!(started.elapsed() < Duration::from_secs(60), "no checkpoint");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let asked = u128::try_from(bench.signer.asked().len()).unwrap();
    assert!(asked <= 1 + started.elapsed().as_millis() / 250, "{asked}");
}

#[tokio::test]
async fn a_dead_or_declining_signer_holds_nobody_up() {
    for habit in [Habit::Keeps, Habit::Declines] {
        let bench = Bench::new();
        bench.signer.be(habit);
        let log = bench.open_signed();
        for number in 0..20 {
            log.append(record(number), Durability::Synced)
                .await
                .unwrap();
        }
        log.settle().await.unwrap();
        assert_eq!(log.status().last_checkpoint, None);
        assert!(!bench.signer.asked().is_empty());
        drop(log);
        let report = bench.verify().unwrap();
        assert_eq!((report.records, report.unsigned), (20, 20));
    }
}

#[tokio::test]
async fn a_late_answer_counts_for_what_it_covers() {
    let bench = Bench::new();
    bench.signer.be(Habit::Keeps);
    let log = bench.open_signed();
    log.append(record(0), Durability::Synced).await.unwrap();
    bench.clock.stop();
    append(&log, 1..30).await;
    let asked = bench.signer.asked();
    assert_eq!(asked[0].sequence, 1);
    bench.signer.be(Habit::Answers);
    bench.signer.answer_kept();
    log.settle().await.unwrap();
    assert_eq!(log.status().last_checkpoint.unwrap().sequence, 30);
    drop(log);
    let report = bench.verify().unwrap();
    assert_eq!((report.checkpoints, report.unsigned), (2, 0));
}

#[tokio::test]
async fn an_answer_that_another_overtook_is_dropped() {
    let bench = Bench::new();
    bench.signer.be(Habit::Keeps);
    let log = bench.open_signed();
    log.append(record(0), Durability::Synced).await.unwrap();
    let (what, answer) = bench.signer.kept.lock().unwrap().remove(0);
    // Another signer, of the same key, after the domain was sealed and opened again.
    log.clear_signer();
    let second = std::sync::Arc::clone(&bench.signer);
    second.be(Habit::Answers);
    log.append(record(1), Durability::Synced).await.unwrap();
    drop(answer);
    log.set_signer(second);
    log.append(record(2), Durability::Synced).await.unwrap();
    log.settle().await.unwrap();
    assert!(what.sequence < log.status().last_checkpoint.unwrap().sequence);
    drop(log);
    assert_eq!(bench.verify().unwrap().unsigned, 0);
}

#[tokio::test]
async fn what_was_written_while_sealed_is_signed_for_later() {
    let bench = Bench::new();
    let log = bench.open();
    append(&log, 0..10).await;
    log.settle().await.unwrap();
    assert_eq!(bench.verify().unwrap().unsigned, 10);
    log.set_signer(std::sync::Arc::clone(&bench.signer) as _);
    log.settle().await.unwrap();
    assert_eq!(bench.verify().unwrap().unsigned, 0);
}

#[tokio::test]
async fn the_keeper_rests_when_a_resumed_log_cannot_be_signed_yet() {
    let bench = Bench::new();
    append(&bench.open(), 0..10).await;
    let log = bench.open_signed();
    log.settle().await.unwrap();
    let readings = || bench.clock.readings.load(Ordering::Relaxed);
    let before = readings();
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert!(readings() - before < 100);
}
