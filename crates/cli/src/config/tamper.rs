//! The table `[tamper]`.

use std::path::{Path, PathBuf};

use serde::Deserialize;
use strongroom_base::Env;
use strongroom_core::domain::SEAL_FILE;
use strongroom_key_process::keys::seal::Seal;
use strongroom_key_protocol::slot::SlotInfo;
use strongroom_server::server::sensor::{Reading, Sensor};
use strongroom_server::server::tamper::{SlotDestruction, TamperOptions};
use strongroom_store::folder_of;

use crate::BoxError;
use crate::config::paths::place_file;
use crate::config::secret_source::hardware::Stored;
use crate::config::secret_source::{Sources, UNSEAL_FILE, kms};

const SENSORS_MAX: usize = 16;
/// The name that the production guide gives the systemd credential.
const CREDENTIAL_FILE: &str = "unseal.credential";

/// The table as written.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Configured {
    /// Files that contain 0, or 1 after an intrusion.
    pub(crate) sensors: Vec<PathBuf>,
    /// Whether an alarm destroys this machine's unattended slots.
    #[serde(default)]
    pub(crate) destroy_slots: bool,
}

impl Configured {
    /// Makes relative paths relative to `folder`.
    pub(crate) fn place(&mut self, folder: &Path) -> Result<(), BoxError> {
        if !(1..=SENSORS_MAX).contains(&self.sensors.len()) {
            return Err(format!("[tamper] sensors must list 1 to {SENSORS_MAX} files").into());
        }
        self.sensors
            .iter_mut()
            .try_for_each(|sensor| place_file(folder, "[tamper] sensors", sensor))
    }

    /// Refuses a source that would outlast the destruction of the slots.
    pub(crate) fn check_sources(&self, sources: &Sources) -> Result<(), BoxError> {
        match &sources.secret {
            Some(source) if self.destroy_slots => Err(format!(
                "[tamper] destroy_slots: [seal] takes a passphrase or shares from {}, which an \
                 alarm never destroys; remove destroy_slots, or use only [seal.tpm] or \
                 [seal.pkcs11] and move that secret off this machine; it may be your only copy",
                source.told()
            )
            .into()),
            _ => Ok(()),
        }
    }

    /// Describes the secrets of an earlier `[seal]` that would outlast the destruction of the slots.
    pub(crate) fn secret_warnings(&self, config: &Path, data: &Path) -> Vec<String> {
        let files = usual_secret_files(config)
            .into_iter()
            .chain([data.join(kms::FILE)]);
        files
            .filter(|file| self.destroy_slots && file.exists())
            .map(|file| {
                format!(
                    "[tamper] destroy_slots: an alarm leaves the unseal secret in {}; move it off \
                     this machine, but keep it: it may be your only copy",
                    file.display()
                )
            })
            .collect()
    }

    pub(crate) fn options(&self, config: &Path) -> TamperOptions {
        let config = config.to_owned();
        TamperOptions {
            sensors: self.sensors.clone(),
            destroy_slots: self.destroy_slots.then(|| SlotDestruction {
                survives: survives_alarm,
                find_survivors: Box::new(move |data, node| survivors(&config, data, node)),
            }),
        }
    }

    /// Reads each sensor, and describes those that are not quiet.
    pub(crate) async fn warnings(&self) -> Result<Vec<String>, BoxError> {
        let (clock, mut warnings) = (Env::system().clock, Vec::new());
        for path in &self.sensors {
            let problem = match Sensor::watch(path, &clock, |_| {})?.read_now().await {
                Reading::Quiet => continue,
                Reading::Alarm => {
                    "reports an intrusion, which seals the server; write 0 to it to reset it"
                        .to_owned()
                }
                Reading::Unreadable(reason) => format!("cannot be read: {reason}"),
            };
            warnings.push(format!("[tamper] sensors: {} {problem}", path.display()));
        }
        Ok(warnings)
    }
}

/// Returns where `setup` and the production guide put an unseal secret, beside the file `config`.
pub(crate) fn usual_secret_files(config: &Path) -> [PathBuf; 2] {
    [UNSEAL_FILE, CREDENTIAL_FILE].map(|name| folder_of(config).join(name))
}

fn survivors(config: &Path, data: &Path, node: Option<&str>) -> Vec<String> {
    let files = usual_secret_files(config)
        .into_iter()
        .chain([data.join(kms::FILE)]);
    let mut found: Vec<_> = files
        .filter(|file| file.exists())
        .map(|file| format!("the unseal secret {} remains", file.display()))
        .collect();
    let seal = std::fs::read(data.join(SEAL_FILE))
        .map_err(|error| error.to_string())
        .and_then(|bytes| Seal::parse(&bytes).map_err(|_| "it is damaged".to_owned()));
    let slots = seal
        .map(|seal| seal.slots(|_| false))
        .unwrap_or_else(|error| {
            found.push(format!("cannot check the slots in {SEAL_FILE}: {error}"));
            Vec::new()
        });
    for slot in slots
        .iter()
        .map(|slot| &slot.info)
        .filter(|slot| survives_alarm(slot))
    {
        if slot.node.is_empty() {
            found.push(format!("slot {} survives", slot.name));
        } else if node.is_none_or(|node| node == slot.node) {
            found.push(format!("slot {} of node {} survives", slot.name, slot.node));
        }
    }
    found
}

fn survives_alarm(slot: &SlotInfo) -> bool {
    Stored::of(slot)
        .is_ok_and(|stored| !stored.needs_pin() && !matches!(stored, Stored::Destroyable(..)))
}
