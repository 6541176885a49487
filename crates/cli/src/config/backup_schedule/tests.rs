use super::*;

const S3: &str = "[s3]\nendpoint = 'http://127.0.0.1:1'\nregion = 'r'\n\
                  access_key_id_file = 'id'\nsecret_access_key_file = 'secret'";

fn open(table: &str) -> Result<Schedule, BoxError> {
    let mut configured: Configured = toml::from_str(table).unwrap();
    configured.place(Path::new("/etc"))?;
    configured.open(Path::new("/etc/data"), &Env::system())
}

#[test]
fn a_folder_alone_means_seven_daily_backups() {
    let usual = open("folder = 'b'").unwrap();
    assert_eq!((usual.interval.as_secs(), usual.keep), (86_400, 7));
    assert_eq!(usual.target.to_string(), "/etc/b");
    let other = open("folder = 'b'\ninterval = '2 weeks'\nkeep = 1");
    let other = other.unwrap();
    assert_eq!((other.interval.as_secs(), other.keep), (14 * 86_400, 1));
}

#[test]
fn a_target_has_a_journal_unless_it_is_turned_off() {
    for (setting, has_journal) in [
        ("", true),
        ("journal = 'required'", true),
        ("journal = 'preferred'", true),
        ("journal = 'off'", false),
    ] {
        let table: Configured = toml::from_str(&format!("bucket = 'b'\n{setting}")).unwrap();
        assert_eq!(table.journal().unwrap().is_some(), has_journal, "{setting}");
    }
}

#[test]
fn a_folder_beside_the_data_folder_is_accepted() {
    for folder in ["data-backups", "data/../b", "/etc"] {
        assert!(open(&format!("folder = '{folder}'")).is_ok(), "{folder}");
    }
}

#[test]
fn invalid_settings_are_refused_by_name() {
    for (table, more, expected) in [
        ("folder = 'b'\nkeep = 0", "", "[backup] keep"),
        ("folder = 'b'\nkeep = -1", "", "[backup] keep"),
        ("folder = 'b'\nkeep = 10001", "", "[backup] keep"),
        ("folder = 'b'\nkeep = '7d'", "", "[backup] keep"),
        ("folder = 'b'\ninterval = '0s'", "", "[backup] interval"),
        ("folder = 'b'\ninterval = '999ms'", "", "[backup] interval"),
        ("folder = 'b'\ninterval = '-1d'", "", "[backup] interval"),
        ("folder = 'b'\ninterval = '367d'", "", "[backup] interval"),
        (
            "folder = 'b'\ninterval = '1 month'",
            "",
            "[backup] interval",
        ),
        ("folder = 'b'\ninterval = 3600", "", "with its unit"),
        ("folder = ''", "", "[backup] folder is empty"),
        ("folder = 's3://abc'", "", "set [backup] bucket"),
        ("folder = 'data'", "", "inside the data folder"),
        ("folder = './data/b/'", "", "inside the data folder"),
        ("folder = 'b/../data/b'", "", "inside the data folder"),
        ("", "", "set either"),
        ("", S3, "set either"),
        ("bucket = 'abc'", "", "set either"),
        ("folder = 'b'\nprefix = 'p'", "", "set either"),
        ("folder = 'b'\nbucket = 'abc'", S3, "set either"),
        ("bucket = 's3://abc'", S3, "[backup] bucket"),
        ("bucket = 'abc'\nprefix = 'a/../b'", S3, "[backup] prefix"),
        ("bucket = 'abc'\nprefix = 'a//b'", S3, "[backup] prefix"),
    ] {
        let error = open(&format!("{table}\n{more}")).err().unwrap().to_string();
        assert!(error.contains(expected), "{table}: {error}");
    }
}
