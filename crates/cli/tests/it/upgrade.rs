//! Data folders that earlier versions wrote open whole, and keep everything; one of a later version is refused and stays
//! as it was found. `tests/data-folders` has the folders, each with what its version answered.

use std::collections::{HashMap, HashSet};
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};
use strongroom_audit::{Begins, Chain, CheckpointKeyId, Verifier};
use strongroom_testkit::{Client, Credentials, Image, Reply, Request, Server, eventually};

use crate::campaign::opened::recorded;
use crate::seal::PASSPHRASE;
use crate::{copy_folder, program, scratch};

const FOLDERS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data-folders");
/// How a production server is configured. Its trail delivers to the folder `trails`.
const CONFIGURATION: &str = r#"
data = "data"
listen = "127.0.0.1:0"
[delivery]
folder = "trails"
interval_seconds = 1
digest_seconds = 86400
"#;
const MIGRATION_BACKUP: &str = "before-migration.backup";
const BACKUP_MAX: Duration = Duration::from_secs(120);
const DELIVERED_MAX: Duration = Duration::from_secs(20);

const SCHEMA_VERSION_OFFSET: usize = 60;
const SEAL_FORMAT_OFFSET: usize = 6;
const NEWER: u8 = 99;
/// Files that every start writes, and that say nothing.
const UNTOLD: &[&str] = &["lock", "store.db-shm"];

/// What is known of a folder.
#[derive(Deserialize)]
struct Known {
    kind: Kind,
    /// Access key ids and secrets, by names that questions use.
    credentials: HashMap<String, (String, String)>,
    /// The ids of all requests that were answered: the audit log has a record of each.
    requests: Vec<String>,
    questions: Vec<Question>,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    Dev,
    Server,
}

/// A call, and how it must be answered.
#[derive(Debug, Deserialize)]
struct Question {
    by: String,
    region: String,
    service: String,
    operation: String,
    input: serde_json::Map<String, Value>,
    status: u16,
    reply: Value,
}

impl Question {
    fn ask(&self, client: &mut Client, server: &Server, known: &Known) -> Reply {
        let input = Value::from(self.input.clone()).to_string();
        let mut request = match self.service.as_str() {
            "iam" | "sts" => Request::form(server.address(), self.form().as_bytes()),
            _ => Request::json(server.address(), &self.operation, input.as_bytes()),
        };
        if self.service == "cloudtrail" {
            let target = format!(
                "{}.{}",
                strongroom_aws::cloudtrail::TARGET_PREFIX,
                self.operation
            );
            request.set("x-amz-target", &target);
        }
        let (access_key_id, secret_access_key) = known.credentials[&self.by].clone();
        request.credentials = Credentials {
            access_key_id,
            secret_access_key,
        };
        request.scope = (self.region.clone(), self.service.clone());
        client.send(&request.bytes()).unwrap()
    }

    fn form(&self) -> String {
        let version = if self.service == "iam" {
            "2010-05-08"
        } else {
            "2011-06-15"
        };
        let head = format!("Action={}&Version={version}", self.operation);
        let pairs = self.input.iter();
        let pairs = pairs.map(|(name, value)| format!("&{name}={}", value.as_str().unwrap()));
        std::iter::once(head).chain(pairs).collect()
    }

    fn check(&self, found: &Reply) {
        let holds = match &self.reply {
            Value::Array(texts) => {
                let texts = texts.iter().map(|text| text.as_str().unwrap());
                holds_in_order(&found.text(), texts)
            }
            reply => holds(&found.json(), reply),
        };
        assert!(
            found.status == self.status && holds,
            "{self:?}: {} {}",
            found.status,
            found.text()
        );
    }
}

/// Whether `found` has all `texts`, in this order.
fn holds_in_order<'t>(found: &str, mut texts: impl Iterator<Item = &'t str>) -> bool {
    texts
        .try_fold(found, |rest, text| Some(rest.split_once(text)?.1))
        .is_some()
}

/// Whether everything in `right` is in `found`.
fn holds(found: &Value, right: &Value) -> bool {
    match (found, right) {
        (Value::Object(found), Value::Object(right)) => right
            .iter()
            .all(|(name, right)| found.get(name).is_some_and(|found| holds(found, right))),
        (Value::Array(found), Value::Array(right)) => right
            .iter()
            .all(|right| found.iter().any(|found| holds(found, right))),
        _ => found == right,
    }
}

impl Known {
    fn read(name: &str) -> Self {
        let text = fs::read(format!("{FOLDERS}/{name}.json")).unwrap();
        serde_json::from_slice(&text).unwrap()
    }

    fn check(&self, server: &Server) {
        let mut client = server.client();
        for question in &self.questions {
            question.check(&question.ask(&mut client, server, self));
        }
    }
}

impl Kind {
    fn start(self, folder: &Path) -> Server {
        match self {
            Self::Dev => Server::dev(&program(), &folder.join("data")),
            Self::Server => {
                let (server, mut unseal) = serve(folder);
                let unsealed = unseal.output().unwrap();
                assert!(unsealed.status.success(), "{unsealed:?}");
                server
            }
        }
    }
}

/// Starts a production server in `folder`, and returns it with the command that unseals it.
fn serve(folder: &Path) -> (Server, Command) {
    let (config, secret) = (folder.join("c.toml"), folder.join("passphrase"));
    fs::write(&config, CONFIGURATION).unwrap();
    fs::write(&secret, PASSPHRASE).unwrap();
    fs::create_dir_all(folder.join("trails/audit")).unwrap();
    let server = Server::serve(&program(), &config);
    let mut unseal = program().command();
    unseal.args(["unseal", "--config"]).arg(config);
    unseal.arg("--secret-file").arg(secret);
    (server, unseal)
}

/// Whether the trail goes on.
fn is_delivered(folder: &Path) -> Option<()> {
    let delivered = folder.join("trails/audit/AWSLogs/111122223333/CloudTrail");
    delivered.exists().then_some(())
}

fn unpack(name: &str, into: &Path) {
    let packed = format!("{FOLDERS}/{name}.tar.gz");
    let unpacked = Command::new("tar")
        .args(["-xzf", &packed, "-C"])
        .arg(into)
        .status();
    assert!(unpacked.unwrap().success());
}

fn check_folder(name: &str) {
    let (folder, data) = scratch();
    unpack(name, folder.path());
    let known = Known::read(name);
    // The second start finds what the first one left.
    for _ in 0..2 {
        let mut server = known.kind.start(folder.path());
        known.check(&server);
        if let Kind::Server = known.kind {
            eventually("a delivered file", DELIVERED_MAX, || {
                is_delivered(folder.path())
            });
        }
        assert!(server.terminate().success(), "{name}: {}", server.stderr());
    }
    let records: HashSet<_> = recorded(&data).unwrap().into_iter().collect();
    for request in &known.requests {
        assert!(records.contains(request), "{name}: {request}");
    }
}

#[test]
fn folders_of_earlier_versions_open_whole() {
    let files = fs::read_dir(FOLDERS).unwrap();
    let files = files.map(|file| file.unwrap().file_name().into_string().unwrap());
    let names: Vec<_> = files
        .filter_map(|file| Some(file.strip_suffix(".tar.gz")?.to_owned()))
        .collect();
    assert!(!names.is_empty());
    names.iter().for_each(|name| check_folder(name));
}

/// Unseals the server in `folder`, and kills it `delay` after it has backed up the store.
fn kill_during_migration(folder: &Path, delay: Duration) {
    let backup = folder.join("data").join(MIGRATION_BACKUP);
    let written = || backup.metadata().and_then(|file| file.modified()).ok();
    let before = written();
    let (mut server, mut unseal) = serve(folder);
    let mut unsealing = unseal.stderr(Stdio::null()).spawn().unwrap();
    eventually("the backup", BACKUP_MAX, || {
        (written() != before || unsealing.try_wait().unwrap().is_some()).then_some(())
    });
    std::thread::park_timeout(delay);
    server.kill();
    unsealing.wait().unwrap();
}

#[test]
fn a_migration_survives_kills_and_its_backup_restores() {
    for name in ["80dc7dd-server", "4bfd892c-server"] {
        let (folder, data) = scratch();
        unpack(name, folder.path());
        let known = Known::read(name);
        for millis in [0, 4, 16] {
            kill_during_migration(folder.path(), Duration::from_millis(millis));
        }
        let mut server = known.kind.start(folder.path());
        known.check(&server);
        assert!(server.terminate().success(), "{name}: {}", server.stderr());

        let former = folder.path().join("former");
        fs::rename(data, &former).unwrap();
        let [config, backup] = [folder.path().join("c.toml"), former.join(MIGRATION_BACKUP)]
            .map(|path| path.display().to_string());
        let restored = program().run(["restore", &backup, "--config", &config]);
        let printed = restored.succeeded();
        let (_, rest) = printed.rsplit_once("--backup ").unwrap();
        let made = rest.split_whitespace().next().unwrap();
        let (server, mut unseal) = serve(folder.path());
        assert!(!unseal.output().unwrap().status.success());
        let accept = ["anchor", "accept", "--backup", made, "--config", &config];
        program().run(accept).succeeded();
        known.check(&server);
    }
}

/// What of a folder a later version wrote, and what is said of it.
struct Later {
    what: &'static str,
    change: fn(&Path),
    refusal: &'static str,
}

const LATER: &[Later] = &[
    Later {
        what: "layout",
        change: |data| fs::write(data.join("format"), "strongroom-data dev 99 more\n").unwrap(),
        refusal: "this data folder was written by a newer version of Strongroom (format 99",
    },
    Later {
        what: "schema of the store",
        change: |data| set(&data.join("store.db"), SCHEMA_VERSION_OFFSET + 3),
        refusal: "store.db was written by a newer version of Strongroom (schema 99",
    },
    Later {
        what: "seal",
        change: |data| set(&data.join("hsm.seal"), SEAL_FORMAT_OFFSET + 1),
        refusal: "hsm.seal is damaged, or was written by a newer version of Strongroom",
    },
];

fn set(path: &Path, offset: usize) {
    let mut bytes = fs::read(path).unwrap();
    bytes[offset] = NEWER;
    fs::write(path, bytes).unwrap();
}

fn kept(data: &Path) -> Image {
    let mut image = Image::read(data);
    image
        .files
        .retain(|path, _| !UNTOLD.iter().any(|untold| path == Path::new(untold)));
    image
}

fn check_later(origin: &Path, folder: &Path, later: &Later) {
    let data = folder.join("later");
    copy_folder(origin, &data);
    (later.change)(&data);
    let before = kept(&data);
    let Err(ending) = Server::try_dev(&program(), &data) else {
        panic!("{}: not refused", later.what);
    };
    assert!(
        ending.stderr.contains(later.refusal),
        "{}: {}",
        later.what,
        ending.stderr
    );
    let mut after = kept(&data);
    // The audit log is opened before the key process reads the seal: it may have an empty segment more.
    after
        .files
        .retain(|path, _| before.files.contains_key(path) || !path.starts_with("audit"));
    let names = |image: &Image| image.files.keys().cloned().collect::<Vec<_>>();
    assert_eq!(names(&after), names(&before), "{}", later.what);
    assert!(after == before, "{}: the folder was changed", later.what);
    fs::remove_dir_all(data).unwrap();
}

#[test]
fn what_a_later_version_wrote_is_refused_and_left_alone() {
    let (folder, data) = scratch();
    let mut server = Server::dev(&program(), &data);
    server.client().create_key();
    assert!(server.terminate().success());
    for later in LATER {
        check_later(&data, folder.path(), later);
    }
}

/// It is well chained, so the log is intact.
#[test]
fn a_record_of_a_later_version_is_named_as_unreadable() {
    let mut chain = Chain::new([7; 16]);
    let mut segment = chain.header(1, 0);
    segment.extend(chain.append(&[NEWER; 40]).unwrap());
    let no_keys = |_: &CheckpointKeyId| None;
    let mut verifier = Verifier::new(&no_keys, Begins::AtTheStart);
    verifier
        .segment(1, segment.as_slice(), &mut |_| {})
        .unwrap();
    let report = verifier.finish().unwrap();
    assert_eq!((report.records, report.notes.len()), (1, 1), "{report:?}");

    let (folder, data) = scratch();
    fs::create_dir_all(data.join("audit")).unwrap();
    fs::write(data.join("audit/000000000001.log"), &segment).unwrap();
    let path = data.display().to_string();
    let told = program().run(["audit", "list", "--data", &path]).failed();
    assert!(told.contains("000000000001.log: at byte "), "{told}");
    assert_eq!(
        fs::read(data.join("audit/000000000001.log")).unwrap(),
        segment
    );
    drop(folder);
}

#[test]
fn an_answer_that_lacks_something_is_noticed() {
    let found = json!({"a": [{"b": 1, "c": 2}], "d": true});
    for (right, is_held) in [
        (json!({}), true),
        (json!({"d": true}), true),
        (json!({"a": [{"c": 2}]}), true),
        (json!({"a": [{"c": 3}]}), false),
        (json!({"e": true}), false),
        (json!({"d": false}), false),
    ] {
        assert_eq!(holds(&found, &right), is_held, "{right}");
    }
    for (texts, is_held) in [(["<A>1", "<B>2"], true), (["<B>2", "<A>1"], false)] {
        assert_eq!(
            holds_in_order("<A>1</A><B>2</B>", texts.into_iter()),
            is_held
        );
    }
}
