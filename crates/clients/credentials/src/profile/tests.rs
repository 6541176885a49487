use proptest::proptest;

use super::{CONFIG_FILE, parse};

#[test]
fn a_nested_setting_does_not_replace_that_of_the_profile() {
    let text = "[profile  \"a b\"] # note\r\n  Endpoint_URL = http://a/#b\r\n  s3 =\r\n    endpoint_url = c\r\n; note\r\n  region: d\r\n";
    let section = &parse(text, CONFIG_FILE).unwrap()["profile a b"];
    assert_eq!(section["endpoint_url"], "http://a/#b");
    assert_eq!(section["s3.endpoint_url"], "c");
    assert_eq!(section["region"], "d");
}

#[test]
fn an_invalid_line_is_named() {
    for (text, line) in [("a = b", 1), ("[a]\n\nb", 3), ("[a]\n[b", 2)] {
        assert_eq!(parse(text, CONFIG_FILE).err(), Some(line), "{text}");
    }
}

proptest! {
    #[test]
    fn an_error_names_an_existing_line(text in "[\\[\\]a=:#\"é \r\n]{0,40}") {
        assert!(parse(&text, CONFIG_FILE).err().unwrap_or(0) <= text.lines().count());
    }
}
