//! Reads a KV mount of OpenBao or Vault. Strongroom numbers versions in the order of their creation,
//! so every number up to the current one gets a version, even if its value is gone.

use serde_json::Value;

use super::batch::{Batch, CURRENT, Item, PREVIOUS, VERSIONS_MAX, Version};
use crate::json::{items, member, text};
use crate::secrets::{Content, fields};
use crate::table::printable;
use crate::vault::Client;
use crate::{Failed, output};

const DELETED: &str = "its current version is deleted; to import it, undelete it or roll it back";
const VERSION_1: &str = "strongroom: warning: this mount is KV version 1, but the Vault port serves \
    only version 2\n  change each client to read MOUNT/data/PATH; in a template of `bao agent`, \
    .Data.FIELD must become .Data.data.FIELD, or it renders <no value>";

struct Mount {
    client: Client,
    /// Ends with a slash.
    path: String,
    /// Whether it is KV version 2.
    has_versions: bool,
}

pub(super) fn read(batch: &mut Batch<'_>, path: &str) -> Result<(), Failed> {
    let root = format!("{}/", path.trim_matches('/'));
    let mut mount = Mount::open(&root)?;
    let base = root
        .strip_prefix(&mount.path)
        .ok_or("start --from-vault with the mount, and set any namespace in BAO_NAMESPACE")?;
    if !mount.has_versions {
        output::note(VERSION_1);
    }
    let keeps_versions = batch.keeps_versions() && mount.has_versions;
    let mut folders = vec![String::new()];
    while let Some(folder) = folders.pop() {
        for key in mount.list(&format!("{base}{folder}"))? {
            let name = format!("{folder}{key}");
            if key.ends_with('/') {
                folders.push(name);
                continue;
            }
            let path = format!("{base}{name}");
            batch.add(&root, &name, |item| {
                match keeps_versions {
                    true => mount.read_history(&path, item)?,
                    false => {
                        item.versions = mount
                            .value(&path, "")?
                            .map(Version::only)
                            .unwrap_or_default()
                    }
                }
                if item.versions.is_empty() {
                    item.note = Some(DELETED.to_owned());
                }
                Ok(())
            })?;
        }
    }
    Ok(())
}

impl Mount {
    fn open(path: &str) -> Result<Self, Failed> {
        let mut client = Client::from_environment()?;
        let mount = client.get_json(&format!("sys/internal/ui/mounts/{path}"), "")?;
        if !["kv", "generic"].contains(&text(&mount, "type")) {
            return Err(format!("{path} is not in a KV mount; see `bao secrets list`").into());
        }
        Ok(Self {
            client,
            path: text(&mount, "path").to_owned(),
            has_versions: text(member(&mount, "options"), "version") == "2",
        })
    }

    fn list(&mut self, folder: &str) -> Result<Vec<String>, Failed> {
        let route = self.route("metadata", folder);
        let listed = self.client.get_json(&route, "?list=true")?;
        Ok(items(&listed, "keys")
            .iter()
            .filter_map(Value::as_str)
            .map(str::to_owned)
            .collect())
    }

    fn value(&mut self, path: &str, query: &str) -> Result<Option<Content>, Failed> {
        match self.client.get(&self.route("data", path), query)? {
            Some(data) if self.has_versions => {
                let object =
                    fields::find(data.expose(), "data").filter(|json| json.starts_with('{'));
                Ok(Some(Content::of_text(
                    object.ok_or("the source returned a version without data")?,
                )))
            }
            data => Ok(data.map(Content::Text)),
        }
    }

    fn read_history(&mut self, path: &str, item: &mut Item) -> Result<(), Failed> {
        let route = self.route("metadata", path);
        let metadata = self.client.get_json(&route, "")?;
        let current = member(&metadata, "current_version").as_u64().unwrap_or(0);
        if current > VERSIONS_MAX as u64 {
            return Err(printable(&format!(
                "{} is at version {current}, but a secret has at most {VERSIONS_MAX}; \
                 pass --exclude or --current-only",
                item.origin
            ))
            .into());
        }
        for number in 1..=current {
            let content = match member(&metadata, "versions").get(number.to_string()) {
                Some(_) => self.value(path, &format!("?version={number}"))?,
                None => None,
            };
            // A VersionId has at least 32 characters.
            let id = Some(format!("vault-version-{number:018}"));
            item.versions.push(Version {
                id,
                content,
                labels: Vec::new(),
            });
        }
        if item
            .versions
            .last()
            .is_some_and(|version| version.content.is_none())
        {
            item.versions.clear();
        }
        let readable = item
            .versions
            .iter_mut()
            .rev()
            .filter(|version| version.content.is_some());
        for (version, label) in readable.zip([CURRENT, PREVIOUS]) {
            version.labels.push(label.to_owned());
        }
        let gone = item
            .versions
            .iter()
            .filter(|version| version.content.is_none())
            .count();
        item.note =
            (gone > 0).then(|| format!("the source has deleted {gone} of {current} versions"));
        item.is_numbered = true;
        Ok(())
    }

    fn route(&self, kind: &str, path: &str) -> String {
        match self.has_versions {
            true => format!("{}{kind}/{path}", self.path),
            false => format!("{}{path}", self.path),
        }
    }
}
