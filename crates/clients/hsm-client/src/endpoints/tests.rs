use std::fs::File;
use std::sync::Arc;

use super::in_order;
use crate::Endpoint;

#[test]
fn the_current_hsm_comes_first_and_none_repeats() {
    let endpoints = ["a:1", "b:1", "c:1"].map(|address| Endpoint::Address {
        address: address.to_owned(),
        cluster: None,
    });
    for current in &endpoints {
        let order = in_order(&endpoints, Some(Arc::new(current.clone())));
        assert_eq!(*order[0], *current);
        let mut all: Vec<_> = order
            .iter()
            .map(|endpoint| format!("{endpoint:?}"))
            .collect();
        all.sort();
        all.dedup();
        assert_eq!(all.len(), endpoints.len());
    }
}

#[test]
fn a_folder_expands_to_its_current_sockets() {
    let folder = tempfile::tempdir().unwrap();
    let endpoints = [Endpoint::Socket(folder.path().to_owned())];
    assert!(in_order(&endpoints, None).is_empty());
    for name in ["hsm-b.sock", "hsm-a.sock", "note.txt"] {
        File::create(folder.path().join(name)).unwrap();
    }
    let found = in_order(&endpoints, None);
    let mut found: Vec<_> = found.iter().map(|endpoint| (**endpoint).clone()).collect();
    found.sort_by_key(|endpoint| format!("{endpoint:?}"));
    let socket = |name| Endpoint::Socket(folder.path().join(name));
    assert_eq!(found, [socket("hsm-a.sock"), socket("hsm-b.sock")]);
}
