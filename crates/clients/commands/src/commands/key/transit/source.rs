//! Reads and exports the keys of a transit mount.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use strongroom_aws::transit::{
    KEY_TYPES, KeyType, MATERIAL_DESCRIPTION, SYMMETRIC, VERSIONS_MAX, alias, split_version,
};
use strongroom_base::Secret;

use crate::BoxError;
use crate::json::{member, text};
use crate::table::printable;
use crate::vault::Client;

/// What the source encrypts or signs to prove a key.
pub(super) const PROBE: &[u8] = b"strongroom key import-transit";

/// A transit mount of the source.
pub(crate) struct Mount {
    client: Client,
    path: String,
}

/// A key as the source describes it.
pub(crate) struct SourceKey {
    pub name: String,
    pub alias: String,
    /// The Description of its KMS keys, by which a repeated import knows them.
    pub description: String,
    pub kind: &'static KeyType,
    pub is_derived: bool,
    pub is_exportable: bool,
    pub is_deletion_allowed: bool,
    /// Its min_decryption_version. The source exports no older version.
    pub oldest: u32,
    /// The oldest version that the source has not trimmed.
    pub oldest_kept: u32,
    /// The oldest version with which the source still encrypts or signs.
    pub oldest_provable: u32,
    pub latest: u32,
    rotates: bool,
}

/// The exported versions of a key.
pub(super) struct Exported(Value);

impl Mount {
    pub(crate) fn open(path: &str) -> Result<Self, BoxError> {
        let mut client = Client::from_environment()?;
        let mount = client.get_json(&format!("sys/internal/ui/mounts/{path}"), "")?;
        if text(&mount, "type") != "transit" || text(&mount, "path") != format!("{path}/") {
            return Err(format!("{path} is not a transit mount; see `bao secrets list`").into());
        }
        Ok(Self {
            client,
            path: path.to_owned(),
        })
    }

    pub(crate) fn list(&mut self) -> Result<Vec<String>, BoxError> {
        self.client.list(&format!("{}/keys", self.path))
    }

    /// Fails for a key that its first import would refuse without further options.
    pub(crate) fn survey(&mut self, name: &str) -> Result<SourceKey, BoxError> {
        let key = self.describe(name)?;
        key.check_losses(false, false)?;
        Ok(key)
    }

    /// Fails for a key that cannot move.
    pub(super) fn describe(&mut self, name: &str) -> Result<SourceKey, BoxError> {
        let alias = alias(&self.path, name).ok_or("no alias can have this name")?;
        let key = self
            .client
            .get_json(&format!("{}/keys/{name}", self.path), "")?;
        let flag = |name| member(&key, name).as_bool() == Some(true);
        let number = |name| {
            let number = member(&key, name).as_u64().unwrap_or(0);
            u32::try_from(number).unwrap_or(u32::MAX)
        };
        let type_name = text(&key, "type");
        let kind = KEY_TYPES.iter().find(|kind| kind.name == type_name);
        let kind = kind.ok_or_else(|| format!("KMS lacks the type {}", printable(type_name)))?;
        let (oldest, latest) = (
            number("min_decryption_version").max(1),
            number("latest_version"),
        );
        if flag("soft_deleted") {
            return Err("it is deleted; to import it, restore it in the source".into());
        }
        if flag("convergent_encryption") {
            return Err("convergent keys are not supported".into());
        }
        if flag("derived") && kind.spec != SYMMETRIC {
            return Err("derived signing keys are not supported".into());
        }
        if kind.name == "hmac" && !(32..=64).contains(&number("key_size")) {
            return Err("an HMAC key must have 32 to 64 bytes".into());
        }
        if !(oldest..=VERSIONS_MAX).contains(&latest) {
            return Err(
                format!("it is at version {latest}, but the most is {VERSIONS_MAX}").into(),
            );
        }
        let described = SourceKey {
            name: name.to_owned(),
            alias,
            // By this start, a server that cannot take the material yet refuses CreateKey.
            description: format!("{MATERIAL_DESCRIPTION}s from {}/{name}", self.path),
            kind,
            is_derived: flag("derived"),
            is_exportable: flag("exportable"),
            is_deletion_allowed: flag("deletion_allowed"),
            oldest,
            oldest_kept: number("min_available_version").max(1),
            oldest_provable: number("min_encryption_version").max(oldest),
            latest,
            rotates: number("auto_rotate_period") > 0,
        };
        if flag("imported_key") && kind.usage == "SIGN_VERIFY" {
            self.require_private_keys(&described)?;
        }
        Ok(described)
    }

    /// The source imports public keys too, and describes them exactly as it does key pairs.
    fn require_private_keys(&mut self, key: &SourceKey) -> Result<(), BoxError> {
        for version in key.oldest_provable..=key.latest {
            let body = json!({ "input": STANDARD.encode(PROBE) });
            if let Err(error) = self.probe(key, version, ("sign", "signature"), body) {
                let cause = error.to_string();
                let cause = cause.lines().next().unwrap_or_default();
                return Err(format!(
                    "version {version} may be only a public key, because it does not sign: {cause}"
                )
                .into());
            }
        }
        Ok(())
    }

    pub(super) fn make_exportable(&mut self, key: &SourceKey) -> Result<(), BoxError> {
        let path = format!("{}/keys/{}/config", self.path, key.name);
        self.client
            .post(&path, &json!({"exportable": true}))
            .map(drop)
    }

    /// Exports the `encryption-key`, `signing-key` or `hmac-key` of all versions.
    pub(super) fn export(&mut self, key: &SourceKey, part: &str) -> Result<Exported, BoxError> {
        let path = format!("{}/export/{part}/{}", self.path, key.name);
        Ok(Exported(self.client.get_json(&path, "")?))
    }

    /// Calls `operation` with one version, and returns the bytes of the member `result`.
    pub(super) fn probe(
        &mut self,
        key: &SourceKey,
        version: u32,
        (operation, result): (&str, &str),
        mut body: Value,
    ) -> Result<Vec<u8>, BoxError> {
        if let Some(members) = body.as_object_mut() {
            members.insert("key_version".to_owned(), version.into());
        }
        let data = self
            .client
            .post(&format!("{}/{operation}/{}", self.path, key.name), &body)?;
        split_version(text(&data, result))
            .filter(|(used, _)| *used == version)
            .and_then(|(_, encoded)| STANDARD.decode(encoded).ok())
            .ok_or_else(|| format!("the source returned no {result} of version {version}").into())
    }
}

impl SourceKey {
    /// Returns the number of KMS keys that its first import creates.
    pub(crate) fn kms_keys(&self) -> u32 {
        match self.kind.spec == SYMMETRIC {
            true => 1,
            false => self.latest.saturating_sub(self.oldest) + 1,
        }
    }

    /// Fails if its import loses versions or a restriction, unless that is accepted.
    pub(super) fn check_losses(
        &self,
        accepts_gaps: bool,
        drops_restrictions: bool,
    ) -> Result<(), BoxError> {
        if self.kind.spec == SYMMETRIC && self.oldest > self.oldest_kept && !accepts_gaps {
            return Err(format!(
                "the source exports no version below {}, and no later import could add them; lower \
                 its min_decryption_version, or pass --allow-gaps",
                self.oldest
            )
            .into());
        }
        if self.oldest_provable > self.oldest && !drops_restrictions {
            return Err(format!(
                "its min_encryption_version does not move, so the versions below {} could sign or \
                 compute HMACs again; to accept that, pass --drop-restrictions",
                self.oldest_provable
            )
            .into());
        }
        Ok(())
    }

    /// Returns its losses, and how KMS holds it.
    pub(super) fn notes(&self) -> Vec<String> {
        let mut notes = self.losses();
        if self.kind.spec != SYMMETRIC && self.latest > self.oldest {
            let alias = &self.alias;
            notes.push(format!(
                "each version N is the KMS key {alias}/-vN; on the Vault port, {alias} governs them all"
            ));
        }
        notes
    }

    /// Returns what does not move with the key.
    pub(crate) fn losses(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if self.oldest > 1 {
            notes.push(format!(
                "versions below {} do not move; if data needs them, lower min_decryption_version \
                 in the source before the first import",
                self.oldest
            ));
        }
        if self.oldest_provable > self.oldest {
            notes.push(format!(
                "versions below {} are not proven, because of min_encryption_version, which does not \
                 move: they can sign and compute HMACs again",
                self.oldest_provable
            ));
        }
        if self.kind.name.starts_with("rsa-") {
            notes.push("it only signs here; ciphertexts under it do not open".to_owned());
        }
        if self.kind.usage == "SIGN_VERIFY" {
            notes.push("HMACs under it do not move".to_owned());
        }
        if self.rotates {
            notes.push(
                "auto_rotate_period does not move; an imported key rotates only on request"
                    .to_owned(),
            );
        }
        notes
    }
}

impl Exported {
    /// Returns a version as the source wrote it.
    pub(super) fn text(&self, version: u32) -> Result<&str, BoxError> {
        let key = member(member(&self.0, "keys"), &version.to_string()).as_str();
        key.ok_or_else(|| format!("the source did not export version {version}").into())
    }

    /// Returns a version that the source wrote in base64.
    pub(super) fn bytes(&self, version: u32) -> Result<Secret<Vec<u8>>, BoxError> {
        let bytes = STANDARD.decode(self.text(version)?);
        Ok(Secret::new(bytes.map_err(|_| unreadable(version))?))
    }
}

/// Returns the error for an exported version that has an unexpected form.
pub(super) fn unreadable(version: u32) -> BoxError {
    format!("the source exported version {version} in an unknown form").into()
}
