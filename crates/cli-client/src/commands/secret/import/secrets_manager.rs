//! Reads another Secrets Manager. Versions keep their IDs and staging labels.

use serde_json::Value;

use super::batch::{Batch, Version};
use crate::Failed;
use crate::customer::{Api, SECRETS_MANAGER};
use crate::json::{items, member, text};
use crate::secrets::Secrets;

pub(super) fn read(batch: &mut Batch<'_>, profile: &str, prefix: &str) -> Result<(), Failed> {
    read_all(batch, profile, prefix).map_err(|error| format!("--from-profile: {error}").into())
}

fn read_all(batch: &mut Batch<'_>, profile: &str, prefix: &str) -> Result<(), Failed> {
    let mut source = Secrets(Api::open_other(profile, SECRETS_MANAGER)?);
    let keeps_versions = batch.keeps_versions();
    for secret in source.list(prefix)? {
        let name = text(&secret, "Name");
        batch.add(prefix, name.strip_prefix(prefix).unwrap_or(name), |item| {
            item.versions = match keeps_versions {
                true => history(&mut source, name)?,
                false => source
                    .find_version(name, None)?
                    .map(Version::only)
                    .unwrap_or_default(),
            };
            item.location = Some((source.0.url()?, text(&secret, "ARN").to_owned()));
            item.description = member(&secret, "Description").as_str().map(str::to_owned);
            // Only AWS can set tags with its prefix.
            item.tags = items(&secret, "Tags")
                .iter()
                .filter(|tag| !text(tag, "Key").starts_with("aws:"))
                .cloned()
                .collect();
            if !item.versions.iter().any(Version::is_current) {
                item.versions.clear();
                item.note = Some("it has no current value".to_owned());
            } else if member(&secret, "RotationEnabled") == true {
                item.note = Some("the source rotates it, but the copy has no rotation".to_owned());
            }
            Ok(())
        })?;
    }
    Ok(())
}

fn history(source: &mut Secrets, name: &str) -> Result<Vec<Version>, Failed> {
    let mut versions = Vec::new();
    for version in source.versions(name)? {
        let id = text(&version, "VersionId");
        // A rotation creates its version before the value.
        if let Some(content) = source.find_version(name, Some(id))? {
            let labels = items(&version, "VersionStages")
                .iter()
                .filter_map(Value::as_str);
            versions.push(Version {
                id: Some(id.to_owned()),
                content: Some(content),
                labels: labels.map(str::to_owned).collect(),
            });
        }
    }
    Ok(versions)
}
