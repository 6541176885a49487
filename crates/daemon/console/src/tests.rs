use super::{FILES, content_type, file};

#[test]
fn every_file_is_found_and_has_a_type() {
    assert!(file("/index.html").is_some());
    for (path, content) in FILES {
        assert_eq!(file(path), Some(*content), "{path}");
        assert!(content_type(path).is_some(), "{path}");
    }
    assert_eq!(file("/../Cargo.toml"), None);
}
