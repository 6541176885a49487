//! Adds keys to the store of a stopped development server, and prints the IDs of all.
//!
//! Each is a copy of the key `alias/tenant-0` with its own number and its own key material. The
//! API would spend most of its time on authorization and audit records, which this omits.
#![allow(clippy::print_stdout, reason = "a developers' tool")]

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Parser;
use strongroom_base::id::uuid;
use strongroom_base::{Env, Secret};
use strongroom_bench::{Outcome, fault};
use strongroom_core::domain;
use strongroom_core::key_process::anchor::{ANCHOR_FILE, StoreAnchor};
use strongroom_core::key_process::{Client, KeyProcess, Program};
use strongroom_core::keys::material::attributes;
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::{
    AliasRecord, KeyRecord, MaterialOwnerRecord, MaterialRecord, PolicyRecord,
};
use strongroom_core::storage::repository::{AliasName, Changes, Repository};
use strongroom_key_protocol::command::{GenerateKey, GetStoreKeys};
use strongroom_key_protocol::key::Origin;
use strongroom_store::replica::transfer;
use strongroom_store::{Expect, Folder, Kind, Sqlite, SqliteOptions};
use strongroom_store_etcd::{Etcd, Location, Options};
use tokio::task::JoinSet;

/// The text in the first key's description, tags and policy that differs in each copy.
const FIRST: &str = "tenant-0";
/// The timeouts for etcd grow with it.
const ETCD_LEASE: Duration = Duration::from_secs(30);
const KEYS_PER_COMMIT: usize = 16;
const COMMITS_IN_FLIGHT: usize = 512;

/// Prepare stores for measurement
#[derive(Parser)]
enum Command {
    /// Fill a data folder whose only key has the alias `tenant-0` and its own policy
    Fill {
        data: PathBuf,
        /// The `strongroom` program
        program: PathBuf,
        /// The number of keys afterwards
        keys: usize,
    },
    /// Write the rows of a data folder to etcd://HOST:PORT/PREFIX, which no node can then use
    Upload { data: PathBuf, location: String },
}

struct Seeder {
    env: Env,
    client: Client,
    records: Repository,
    key: KeyRecord,
    policy: String,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Outcome<()> {
    match Command::parse() {
        Command::Fill {
            data,
            program,
            keys,
        } => fill(&data, program, keys).await,
        Command::Upload { data, location } => upload(&data, &location).await,
    }
}

async fn upload(data: &Path, location: &str) -> Outcome<()> {
    let folder = Folder::open(data, Kind::Dev).map_err(fault("the data folder"))?;
    let store = Sqlite::open(&folder, SqliteOptions::default()).map_err(fault("the store"))?;
    let location: Location = location.parse().map_err(fault(location))?;
    let options = Options {
        lease: ETCD_LEASE,
        ..Options::default()
    };
    let etcd = Etcd::new(&location, &options).map_err(fault("etcd"))?;
    transfer::upload(&store, &etcd, &[0; 16])
        .await
        .map(drop)
        .map_err(fault("etcd"))
}

async fn fill(data: &Path, program: PathBuf, keys: usize) -> Outcome<()> {
    let folder = Folder::open(data, Kind::Dev).map_err(fault("the data folder"))?;
    let process = Program::at(program)
        .start(1)
        .map_err(fault("the key process"))?;
    let (client, replies) = Client::connect_without_timeout(process.socket, Arc::default())
        .map_err(fault("the key process"))?;
    tokio::spawn(replies);
    let seeder = Arc::new(Seeder::open(&folder, client).await?);
    println!("{}", seeder.key.id);
    let mut commits = JoinSet::new();
    let mut starts = (1..keys).step_by(KEYS_PER_COMMIT);
    loop {
        for start in starts.by_ref().take(COMMITS_IN_FLIGHT - commits.len()) {
            commits.spawn(Arc::clone(&seeder).add(start..keys.min(start + KEYS_PER_COMMIT)));
        }
        let Some(ids) = commits.join_next().await else {
            return Ok(());
        };
        println!("{}", ids.map_err(fault("a commit"))??.join("\n"));
    }
}

impl Seeder {
    async fn open(folder: &Folder, client: Client) -> Outcome<Self> {
        let (env, file) = (Env::system(), folder.path().join(ANCHOR_FILE));
        let secret = std::fs::read(folder.path().join("dev.key")).map_err(fault("dev.key"))?;
        let secret = Secret::from_slice(&secret).ok_or("dev.key is damaged")?;
        domain::open_or_make(&client, folder, &secret, &file)
            .await
            .map_err(fault("unsealing"))?;
        let engine = Sqlite::open(folder, SqliteOptions::default()).map_err(fault("the store"))?;
        let anchor = StoreAnchor {
            engine: Arc::new(engine),
            file,
            key_process: KeyProcess::default(),
            clock: Arc::clone(&env.clock),
        };
        anchor.key_process.connect(client.clone());
        anchor.attach(&client).await.map_err(fault("the anchor"))?;
        let keys = client
            .call(&GetStoreKeys {})
            .await
            .map_err(fault("the store's keys"))?;
        let records = Repository::new(
            domain::sealed_store(keys, anchor.engine, &env),
            &Arc::default(),
        );
        let mut page = records
            .list_all_keys(None, 1)
            .map_err(fault("the first key"))?;
        let key = page.records.pop().ok_or("the store has no key")?.record;
        let policy = records
            .policy(&KeyName::of(&key))
            .map_err(fault("its policy"))?;
        let policy = policy
            .ok_or("the key has the default policy")?
            .record
            .document;
        Ok(Self {
            env,
            client,
            records,
            key,
            policy,
        })
    }

    /// Commits the keys with these numbers, and returns their IDs.
    async fn add(self: Arc<Self>, numbers: std::ops::Range<usize>) -> Outcome<Vec<String>> {
        let (mut changes, mut ids) = (Changes::default(), Vec::new());
        for number in numbers {
            let id = uuid(&*self.env.random);
            changes = self
                .copy_key(changes, &id, &format!("tenant-{number}"))
                .await?;
            ids.push(id);
        }
        self.records
            .commit(changes)
            .await
            .map_err(fault("a commit"))?;
        Ok(ids)
    }

    async fn copy_key(&self, changes: Changes, id: &str, tenant: &str) -> Outcome<Changes> {
        let mut key = self.key.clone();
        key.id = id.parse().map_err(|_| format!("{id} is no key ID"))?;
        key.description = key.description.replace(FIRST, tenant);
        for tag in &mut key.tags {
            tag.value = tag.value.replace(FIRST, tenant);
        }
        let name = KeyName::of(&key);
        let identity = name.identity();
        let attributes = attributes(&key, &identity, Origin::Generated);
        let made = self
            .client
            .call(&GenerateKey { attributes })
            .await
            .map_err(fault("key material"))?;
        key.materials = vec![MaterialRecord::new(made.material_id, made.token)];
        let owner = MaterialOwnerRecord {
            account: key.account,
            key: key.id.clone(),
        };
        let document = self.policy.replace(FIRST, tenant);
        let alias = AliasName {
            account: key.account,
            region: key.region.clone(),
            name: format!("alias/{tenant}"),
        };
        let target = AliasRecord {
            name: alias.name.clone(),
            target: key.id.clone(),
            created: key.created,
            updated: key.created,
        };
        Ok(changes
            .create_key(&key)
            .put_material_owner(&key.region, &made.material_id, &owner)
            .put_policy(&name, Expect::Absent, &PolicyRecord { document })
            .put_alias(&alias, Expect::Absent, &target)
            .put_key_alias(&name, &alias.name))
    }
}
