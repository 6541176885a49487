//! Files that change, break and are replaced one after the other.

use std::sync::Mutex;

use super::*;

/// Two files that must have the same content, and the content that each successful reload read.
struct Pair {
    folder: tempfile::TempDir,
    renewal: Renewal,
    in_force: Arc<Mutex<Vec<String>>>,
}

impl Pair {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let files = ["one", "other"].map(|name| folder.path().join(name));
        let in_force = Arc::new(Mutex::new(Vec::new()));
        let (read, taken) = (files.clone(), Arc::clone(&in_force));
        let read = move || {
            let [one, other] = read.each_ref().map(fs::read_to_string);
            match (one, other) {
                (Ok(one), Ok(other)) if one == other => taken.lock().unwrap().push(one),
                (Ok(_), Ok(_)) => return Err("they differ".to_owned()),
                _ => return Err("one is missing".to_owned()),
            }
            Ok(())
        };
        let pair = Self {
            renewal: Renewal::new(files.to_vec(), Box::new(read)),
            folder,
            in_force,
        };
        pair.write("one", "a");
        pair.write("other", "a");
        pair
    }

    fn write(&self, name: &str, text: &str) {
        // Replace the file by a rename, as tools that renew certificates do.
        let path = self.folder.path().join(name);
        fs::write(path.with_extension("new"), text).unwrap();
        fs::rename(path.with_extension("new"), path).unwrap();
    }

    /// Runs one check, and asserts all contents read since the start and the reported failure.
    fn check(&mut self, look: CheckReason, read: &[&str], told: Option<&str>) {
        self.renewal.look(look);
        assert_eq!(*self.in_force.lock().unwrap(), read);
        assert_eq!(self.renewal.told(), told);
    }
}

#[test]
fn files_are_read_when_they_change_and_when_somebody_asks() {
    let mut pair = Pair::new();
    pair.check(CheckReason::Due, &["a"], None);
    pair.check(CheckReason::Due, &["a"], None);
    pair.check(CheckReason::AskedFor, &["a", "a"], None);
    pair.write("one", "b");
    pair.write("other", "b");
    pair.check(CheckReason::Due, &["a", "a", "b"], None);
    pair.check(CheckReason::Due, &["a", "a", "b"], None);
}

#[test]
fn what_does_not_fit_yet_is_tried_again_and_told_when_it_lasts() {
    let mut pair = Pair::new();
    pair.check(CheckReason::Due, &["a"], None);
    pair.write("one", "b");
    pair.check(CheckReason::Due, &["a"], None);
    pair.write("other", "b");
    pair.check(CheckReason::Due, &["a", "b"], None);
    pair.write("one", "c");
    pair.check(CheckReason::Due, &["a", "b"], None);
    pair.check(CheckReason::Due, &["a", "b"], Some("they differ"));
    pair.check(CheckReason::Due, &["a", "b"], Some("they differ"));
    fs::remove_file(pair.folder.path().join("other")).unwrap();
    pair.check(CheckReason::Due, &["a", "b"], None);
    pair.check(CheckReason::Due, &["a", "b"], Some("one is missing"));
    pair.write("other", "c");
    pair.check(CheckReason::Due, &["a", "b", "c"], None);
}

/// Kubernetes updates a secret by swapping the link to the folder of its files.
#[test]
fn files_behind_a_link_that_is_exchanged_are_read() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    for version in ["v1", "v2"] {
        fs::create_dir(path(version)).unwrap();
        fs::write(path(version).join("file"), "x").unwrap();
    }
    std::os::unix::fs::symlink("v1", path("data")).unwrap();
    let reads = Arc::new(Mutex::new(0));
    let counted = Arc::clone(&reads);
    let read = Box::new(move || {
        *counted.lock().unwrap() += 1;
        Ok(())
    });
    let mut renewal = Renewal::new(vec![path("data/file")], read);
    renewal.look(CheckReason::Due);
    renewal.look(CheckReason::Due);
    assert_eq!(*reads.lock().unwrap(), 1);
    std::os::unix::fs::symlink("v2", path("next")).unwrap();
    fs::rename(path("next"), path("data")).unwrap();
    renewal.look(CheckReason::Due);
    assert_eq!(*reads.lock().unwrap(), 2);
}
