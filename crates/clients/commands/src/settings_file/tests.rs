use std::path::Path;

use super::reading::parse;
use super::{CA_START, Ca, SettingsFile};

fn script(ca: Ca<'_>) -> String {
    let settings = SettingsFile {
        endpoint: "https://[::1]:4599",
        region: "us-east-1",
        ca,
        access_key_id: "id",
        secret_access_key: "it's $x; `y`",
    };
    settings.script().expose().clone()
}

#[test]
fn written_settings_are_read_back() {
    let read = parse(&script(Ca::File(Path::new("/a b/ca.pem")))).unwrap();
    for (name, value) in [
        ("AWS_PROFILE", None),
        ("AWS_ENDPOINT_URL_STS", Some("https://[::1]:4599")),
        ("NODE_EXTRA_CA_CERTS", Some("/a b/ca.pem")),
        ("AWS_SECRET_ACCESS_KEY", Some("it's $x; `y`")),
    ] {
        assert!(
            read.variables
                .contains(&(name.to_owned(), value.map(str::to_owned))),
            "{name}"
        );
    }
    let embedded = script(Ca::Embedded(&[b"der".to_vec()])).replace('\n', "\r\n");
    let pem = strongroom_aws::pem::encode("CERTIFICATE", b"der");
    assert_eq!(parse(&embedded).unwrap().embedded_ca, Some(pem));
}

#[cfg(unix)]
#[test]
fn indented_settings_leave_no_key_in_the_file_of_the_ca() {
    let home = tempfile::tempdir().unwrap();
    let indented = script(Ca::Embedded(&[b"der".to_vec()])).replace('\n', "\n  ");
    let mut shell = std::process::Command::new("/bin/sh");
    shell.args(["-c", &indented]).env("HOME", home.path());
    shell.output().unwrap();
    let file = home.path().read_dir().unwrap().next().unwrap().unwrap();
    let written = std::fs::read_to_string(file.path()).unwrap();
    assert!(written.contains("BEGIN CERTIFICATE") && !written.contains("ACCESS_KEY"));
}

#[test]
fn a_line_that_is_not_a_literal_setting_is_refused() {
    for line in [
        "export PATH=/tmp",
        "export AWS_REGION=$REGION",
        "export AWS_REGION=a;id",
        "export 'AWS_X;id=a'",
        "export AWS_REGION='a",
        "export AWS_REGION",
        "AWS_REGION=a",
        CA_START,
    ] {
        assert_eq!(
            parse(&format!("# comment\n{line}\n")).err(),
            Some(2),
            "{line}"
        );
    }
}

#[test]
fn no_setting_is_taken_for_part_of_a_certificate() {
    let text = format!("{CA_START}\nexport AWS_SECRET_ACCESS_KEY=key\nEND\n");
    assert_eq!(parse(&text).err(), Some(2));
}

proptest::proptest! {
    #[test]
    fn no_text_causes_a_panic(text in "(export |unset |AWS_|[=>'`#\r\n ]|END|.){0,40}") {
        if let Ok(script) = parse(&text) {
            assert!(script.variables.iter().all(|(name, _)| name.starts_with("AWS_")));
        }
    }
}
