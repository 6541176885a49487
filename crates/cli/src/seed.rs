//! `strongroom dev --seed FILE`: reads what there shall be from the start, in the TOML of docs/reference/seeds.md or as a
//! seed.yaml of local-kms. What is wrong is told with its line.

mod local_kms;
mod tables;

use std::collections::HashSet;
use std::ops::Range;
use std::path::{Path, PathBuf};

use strongroom_base::id::{AccountId, Region};
use strongroom_base::{FileFault, Secret, input, pem};
use strongroom_core::keys::chosen::Material;
use strongroom_server::development::seeds::{KeyName, Seed};

use crate::BoxError;
use crate::config::documents;
use crate::config::documents::Lines;

const SEED_BYTES_MAX: u64 = 4 * 1024 * 1024;
const DEFAULT_ACCOUNT: &str = "000000000000";
const DEFAULT_REGION: &str = "us-east-1";
/// How a seed of local-kms can begin. None of these can begin a TOML file.
const YAML_STARTS: [&str; 5] = ["---", "{", "Version:", "Keys:", "Aliases:"];

#[derive(clap::Args)]
pub(crate) struct SeedArguments {
    /// Create the accounts, users, keys, aliases, grants, secrets and parameters in this TOML file or
    /// local-kms seed.yaml
    #[arg(long, value_name = "FILE")]
    seed: Option<PathBuf>,
    /// The account of the keys in a seed.yaml
    #[arg(long, value_name = "ID", default_value = DEFAULT_ACCOUNT, value_parser = input::account_id)]
    seed_account: AccountId,
    /// The Region of the keys in a seed.yaml
    #[arg(long, value_name = "REGION", default_value = DEFAULT_REGION, value_parser = input::region)]
    seed_region: Region,
}

/// Reads the seed that the arguments name, if they name one.
pub(crate) fn read(arguments: &SeedArguments) -> Result<Option<Seed>, BoxError> {
    let Some(path) = &arguments.seed else {
        warn_of_unused_options(arguments);
        return Ok(None);
    };
    let text = documents::read_text(path, SEED_BYTES_MAX).map_err(|fault| told(&fault))?;
    let source = Source {
        path,
        text: &text,
        lines: Lines::of(&text),
    };
    let seed = if is_yaml(path, &text) {
        let home = (arguments.seed_account, &arguments.seed_region);
        local_kms::read(&source, home)?
    } else {
        warn_of_unused_options(arguments);
        tables::read(&source)?
    };
    refuse_doubles(&seed)?;
    Ok(Some(seed))
}

fn warn_of_unused_options(arguments: &SeedArguments) {
    if arguments.seed_account.as_str() != DEFAULT_ACCOUNT
        || arguments.seed_region.as_str() != DEFAULT_REGION
    {
        tracing::warn!(
            "--seed-account and --seed-region apply only to a YAML seed; in TOML, set the \
             account's id and each key's region"
        );
    }
}

fn told(fault: &FileFault) -> String {
    format!("the seed {fault}")
}

fn refuse_doubles(seed: &Seed) -> Result<(), BoxError> {
    let mut secrets = HashSet::new();
    for secret in &seed.secrets {
        if !secrets.insert((secret.account, &secret.region, &secret.name)) {
            return Err(format!("{}: the secret is defined twice", secret.place).into());
        }
    }
    let mut names = HashSet::new();
    if let Some(twice) = seed.parameters.iter().find(|it| !names.insert(&it.name)) {
        return Err(format!("{}: the parameter is defined twice", twice.place).into());
    }
    let mut known: HashSet<&KeyName> = HashSet::new();
    match seed.keys.iter().find(|key| !known.insert(&key.name)) {
        Some(double) => Err(format!("{}: the key is defined twice", double.place).into()),
        None => Ok(()),
    }
}

/// A file that is read.
struct Source<'s> {
    path: &'s Path,
    text: &'s str,
    lines: Lines,
}

impl Source<'_> {
    /// Where the bytes of `span` stand.
    fn place(&self, span: Range<usize>) -> String {
        self.line(self.lines.at(span.start))
    }

    fn line(&self, line: impl std::fmt::Display) -> String {
        format!("the seed {}, line {line}", self.path.display())
    }
}

/// Recognizes YAML by its extension or, in a pipe or a file such as seed.yaml.txt, by its first key.
fn is_yaml(path: &Path, text: &str) -> bool {
    let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
    let mut lines = text.lines().map(str::trim);
    let first = lines
        .find(|line| !line.is_empty() && !line.starts_with('#'))
        .unwrap_or_default();
    extension == "yaml"
        || extension == "yml"
        || YAML_STARTS.iter().any(|start| first.starts_with(start))
}

/// Returns the name of an alias with its `alias/` prefix.
fn alias_name(text: &str) -> String {
    let name = input::trim(text);
    format!("alias/{}", name.strip_prefix("alias/").unwrap_or(name))
}

/// Material in hexadecimal.
fn of_hex(text: &str) -> Option<Material> {
    let bytes = input::hex(text);
    bytes.map(|bytes| Material::Given(Secret::from(bytes)))
}

/// Material in PEM.
fn of_pem(text: &str) -> Result<Material, pem::Error> {
    let key = pem::private_keys(text)?.into_iter().next();
    key.map(|key| Material::Given(key.der))
        .ok_or(pem::Error::NoPrivateKey)
}
