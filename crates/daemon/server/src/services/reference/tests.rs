use std::fs;
use std::path::Path;

use super::pages;
use crate::services::{find, services};

#[test]
fn the_page_is_what_the_table_says() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/reference");
    for page in pages() {
        assert!(
            fs::read_to_string(folder.join(&page.path)).is_ok_and(|written| written == page.text),
            "{}: run: cargo run -p strongroom-server --example api_reference docs/reference",
            page.path
        );
    }
}

#[test]
fn differences_are_of_operations_that_there_are() {
    for service in services() {
        assert!(service.differences.is_sorted_by_key(|(name, _)| name));
        for (name, _) in service.differences {
            assert!(find(service, name).is_some(), "{name}");
        }
    }
}
