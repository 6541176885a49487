use std::fs;

use strongroom_audit::Chain;
use strongroom_audit::cloudtrail::Filter;
use strongroom_base::{Env, UnixMillis};
use strongroom_commands::commands::audit::source::Coverage;
use strongroom_core::audit::log::segments::segment_path;
use strongroom_core::audit::log::{AuditLog, AuditOptions};
use strongroom_core::audit::server_events::of_server;
use strongroom_core::storage::records::{Millis, Record as _};
use tempfile::TempDir;

use super::*;
use crate::commands::audit::{copies, local_search};

const FORMER: LogId = [7; 16];

/// Returns a data folder whose own log and one copy each have the segments 1 to 3, with one record
/// in each. A segment's number is also the time in its header.
fn data_folder() -> (TempDir, PathBuf) {
    let data = tempfile::tempdir().unwrap();
    let own = audit_folder(data.path());
    let copy = copy_folder(&own, &FORMER);
    fs::create_dir_all(&copy).unwrap();
    for (folder, id) in [(&own, [8; 16]), (&copy, FORMER)] {
        let mut chain = Chain::new(id);
        for number in 1..=3_u8 {
            let record = of_server(&Env::system(), "Test").unwrap();
            let mut bytes = chain.header(number.into(), number.into());
            bytes.extend(chain.append(&record.encode().unwrap()).unwrap());
            fs::write(segment_path(folder, number.into()), bytes).unwrap();
        }
    }
    list_copy(data.path(), 1);
    (data, copy)
}

/// Lists the copy as that of a former node, from the segment `first` on.
fn list_copy(data: &Path, first: u64) {
    let log = Log {
        id: FORMER,
        first,
        ended: Some(Millis(10)),
        ..Log::default()
    };
    let registry = Registry {
        logs: vec![log],
        ..Registry::default()
    };
    fs::write(audit_folder(data).join("copies/logs"), registry.to_bytes()).unwrap();
}

fn replace_log(data: &Path) {
    let env = Env::system();
    let log = AuditLog::open(&audit_folder(data), &env, AuditOptions::DEVELOPMENT).unwrap();
    log.replace_reverted(&env, 0).unwrap();
}

/// Searches all logs, and runs `change` when the first record is printed.
fn search_during(data: &Path, change: impl FnOnce()) -> Coverage {
    let (mut change, period) = (Some(change), UnixMillis(0)..=UnixMillis(i64::MAX));
    let (others, filter) = (OtherNodes::All, Filter::default());
    let coverage = local_search::search(data, others, filter, None, &period, |_, _| {
        if let Some(change) = change.take() {
            change();
        }
        Ok(())
    });
    assert!(change.is_none());
    coverage.unwrap()
}

#[test]
fn a_read_is_repeated_if_a_segment_of_a_copy_is_set_aside_after_the_listing() {
    let (data, copy) = data_folder();
    let extent = Listing::read(data.path(), OtherNodes::Former, |listing| {
        replacement::move_segments(&copy, &replacement::diverged_folder(&copy), 3_u64..)?;
        copies::extent(&listing.copies[0].1)
    });
    assert_eq!(extent.unwrap().unwrap().end.segment, 2);
}

#[test]
fn a_read_is_repeated_after_a_replacement_even_if_it_has_succeeded() {
    let (data, _) = data_folder();
    let oldest = Listing::read(data.path(), OtherNodes::None, |listing| {
        if !listing.has_unlisted {
            replace_log(data.path());
        }
        Ok(listing.own[0].0)
    });
    assert!(oldest.unwrap() > 3);
}

#[test]
fn a_failure_that_the_server_has_not_caused_is_returned_at_once() {
    let (data, copy) = data_folder();
    std::os::unix::fs::symlink("absent", segment_path(&copy, 4)).unwrap();
    let mut attempts = 0;
    let extent = Listing::read(data.path(), OtherNodes::All, |listing| {
        attempts += 1;
        copies::extent(&listing.copies[0].1)
    });
    assert!(extent.is_err());
    assert_eq!(attempts, 1);
}

#[test]
fn a_search_reports_the_later_start_of_a_copy_that_is_pruned_meanwhile() {
    let (data, copy) = data_folder();
    assert_eq!(search_during(data.path(), || {}).start, None);
    let coverage = search_during(data.path(), || {
        list_copy(data.path(), 3);
        for number in [1, 2] {
            fs::remove_file(segment_path(&copy, number)).unwrap();
        }
    });
    assert_eq!(coverage.start, Some(UnixMillis(3)));
}

#[test]
fn a_search_is_incomplete_if_the_log_is_replaced_meanwhile() {
    let (data, _) = data_folder();
    let coverage = search_during(data.path(), || replace_log(data.path()));
    assert!(coverage.gaps.iter().any(|gap| gap.contains("replaced")));
}
