//! The object behind a key handle. A new key collects settings until FinalizeKey generates it.

use std::sync::{Arc, Mutex, OnceLock};

use windows_sys::Win32::Foundation::NTE_BAD_KEY_STATE;
use windows_sys::Win32::Security::Cryptography::{
    NCRYPT_ALLOW_SIGNING_FLAG, NCRYPT_MACHINE_KEY_FLAG,
};

use crate::algorithm::Algorithm;
use crate::error::{Error, Result};
use crate::session::Session;
use crate::store::{self, Settings, StoredKey};
use crate::sync::lock;

pub(crate) struct Key {
    pub(crate) session: Arc<Session>,
    /// Applications create a key without a name to ask for the supported lengths.
    pub(crate) name: Option<String>,
    /// Only reported back: machine and user keys share their names.
    pub(crate) machine_flag: u32,
    settings: Mutex<Settings>,
    stored: OnceLock<StoredKey>,
}

impl Key {
    pub(crate) fn open(session: Arc<Session>, name: String, flags: u32) -> Result<Self> {
        let stored = StoredKey::open(&session, &name)?;
        Ok(Self {
            session,
            name: Some(name),
            machine_flag: flags & NCRYPT_MACHINE_KEY_FLAG,
            settings: Mutex::new(stored.settings()),
            stored: stored.into(),
        })
    }

    pub(crate) fn begin(
        session: Arc<Session>,
        algorithm: &'static Algorithm,
        name: Option<String>,
        flags: u32,
    ) -> Result<Self> {
        if let Some(name) = &name {
            store::require_free(&session, name)?;
        }
        Ok(Self {
            session,
            name,
            machine_flag: flags & NCRYPT_MACHINE_KEY_FLAG,
            settings: Mutex::new(Settings {
                algorithm,
                bits: algorithm.bits_min,
                usage: NCRYPT_ALLOW_SIGNING_FLAG,
                is_extractable: false,
            }),
            stored: OnceLock::new(),
        })
    }

    pub(crate) fn settings(&self) -> Settings {
        *lock(&self.settings)
    }

    /// Changes the settings. Those of a finalized key can only be repeated.
    pub(crate) fn change(&self, edit: impl FnOnce(Settings) -> Result<Settings>) -> Result<()> {
        let mut settings = lock(&self.settings);
        let changed = edit(*settings)?;
        if changed != *settings {
            self.require_draft()?;
            *settings = changed;
        }
        Ok(())
    }

    fn require_draft(&self) -> Result<()> {
        match self.stored.get() {
            None => Ok(()),
            Some(_) => Err(Error::new(
                NTE_BAD_KEY_STATE,
                "the key is already finalized",
            )),
        }
    }

    pub(crate) fn finalize(&self) -> Result<()> {
        let mut settings = lock(&self.settings);
        self.require_draft()?;
        let name = self
            .name
            .as_ref()
            .ok_or(Error::unsupported("the key needs a name"))?;
        let created = StoredKey::create(&self.session, name, *settings)?;
        *settings = self.stored.get_or_init(|| created).settings();
        Ok(())
    }

    pub(crate) fn stored(&self) -> Result<&StoredKey> {
        self.stored
            .get()
            .ok_or(Error::new(NTE_BAD_KEY_STATE, "the key is not finalized"))
    }

    /// Deletes this handle's own key, and never another that has taken its name.
    pub(crate) fn delete(&self) -> Result<()> {
        let _not_finalizing = lock(&self.settings);
        self.stored
            .get()
            .map_or(Ok(()), |stored| stored.delete(&self.session))
    }
}
