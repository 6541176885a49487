//! Slots (§5.5). Each configured cluster is a slot, and its token is present while an HSM of the
//! cluster is reachable.

pub(crate) mod login_state;

use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};

use cryptoki_sys::{
    CK_FLAGS, CK_MECHANISM_INFO, CK_MECHANISM_TYPE, CK_SLOT_ID, CK_SLOT_INFO, CK_TOKEN_INFO,
    CK_ULONG, CK_UNAVAILABLE_INFORMATION, CK_VERSION, CKF_LOGIN_REQUIRED, CKF_REMOVABLE_DEVICE,
    CKF_RNG, CKF_TOKEN_INITIALIZED, CKF_TOKEN_PRESENT, CKF_USER_PIN_INITIALIZED, CKR_GENERAL_ERROR,
    CKR_MECHANISM_INVALID, CKR_TOKEN_NOT_PRESENT,
};
use strongroom_hsm_api::application::{
    self as api, Command, Greeting, PASSWORD_LENGTH_MAX, PASSWORD_LENGTH_MIN,
    PASSWORD_LENGTH_MIN_IN_DEVELOPMENT, USER_NAME_LENGTH_MAX,
};
use strongroom_hsm_api::mechanism;
use strongroom_hsm_client::{ClientError, Cluster, Hsm};

use self::login_state::{LoginState, pin_flags};
use crate::failure::{Outcome, Rv};
use crate::library::{Library, SESSIONS_MAX, hold};
use crate::object_cache::ObjectCache;
use crate::output::ulong;
use crate::profiles;

const MANUFACTURER: &str = "Strongroom";
const MODEL: &str = "Software HSM";
pub(crate) const VERSION: CK_VERSION = CK_VERSION { major: 0, minor: 1 };

/// The connection to one cluster, with the application's login and cached objects.
pub(crate) struct Slot {
    pub(crate) id: CK_SLOT_ID,
    name: String,
    hsm: Hsm,
    greeting: Mutex<Option<Arc<Greeting>>>,
    pub(crate) login: Mutex<LoginState>,
    logouts: AtomicU64,
    pub(crate) cache: ObjectCache,
}

impl Slot {
    /// Creates the slot for a cluster, without connecting to it.
    ///
    /// # Errors
    /// `CKR_GENERAL_ERROR` if no client can be built from the cluster's configuration.
    pub(crate) fn new(id: CK_SLOT_ID, cluster: &Cluster) -> Outcome<Self> {
        Ok(Self {
            id,
            name: cluster.name.clone(),
            hsm: Hsm::new(cluster).map_err(|_| Rv(CKR_GENERAL_ERROR))?,
            greeting: Mutex::default(),
            login: Mutex::default(),
            logouts: AtomicU64::new(0),
            cache: ObjectCache::default(),
        })
    }

    /// Sends a command to the HSM and waits for the reply.
    ///
    /// # Errors
    /// The HSM's error, or `CKR_DEVICE_ERROR` if it is unreachable.
    pub(crate) fn call<'a, C: Command<'a>>(&self, command: &C) -> Outcome<C::Reply> {
        Ok(self.hsm.call(command)?)
    }

    /// Returns the HSM client, for logging in and out.
    pub(crate) fn hsm(&self) -> &Hsm {
        &self.hsm
    }

    /// Returns the HSM's description of itself, which is cached after the first call.
    ///
    /// # Errors
    /// `CKR_TOKEN_NOT_PRESENT` if the HSM is unreachable.
    pub(crate) fn greeting(&self) -> Outcome<Arc<Greeting>> {
        if let Some(greeting) = &*hold(&self.greeting) {
            return Ok(Arc::clone(greeting));
        }
        let greeting = match self.hsm.greet() {
            Ok(greeting) => Arc::new(greeting),
            Err(ClientError::Refused(refusal)) => return Err(refusal.into()),
            Err(
                ClientError::Unreachable | ClientError::TooFewHsms | ClientError::OutcomeUnknown,
            ) => {
                return Err(Rv(CKR_TOKEN_NOT_PRESENT));
            }
        };
        *hold(&self.greeting) = Some(Arc::clone(&greeting));
        Ok(greeting)
    }

    /// Fetches an object's current attributes.
    ///
    /// # Errors
    /// `CKR_OBJECT_HANDLE_INVALID`.
    pub(crate) fn attributes(&self, object: u64) -> Outcome<Arc<[u8]>> {
        if let Some(attributes) = profiles::attributes(object) {
            return Ok(attributes.into());
        }
        let fetched = self.call(&api::GetObject { object });
        let fetched = fetched.inspect_err(|_| self.cache.remove(object))?;
        self.cache.insert(&fetched);
        Ok(fetched.attributes.into())
    }

    /// Discards the cached description of the HSM.
    pub(crate) fn forget_greeting(&self) {
        *hold(&self.greeting) = None;
    }

    /// Ends the login and closes all connections.
    pub(crate) fn forget(&self) {
        self.end_login(&mut hold(&self.login));
        self.hsm.reset();
    }

    /// Implements C_GetSlotInfo.
    pub(crate) fn info(&self) -> CK_SLOT_INFO {
        // §3.2 allows only a removable slot to be empty. The flag makes applications poll, so it is
        // set only while the token is absent.
        let flags = match self.greeting() {
            Ok(_) => CKF_TOKEN_PRESENT,
            Err(_) => CKF_REMOVABLE_DEVICE,
        };
        CK_SLOT_INFO {
            slotDescription: padded(&format!("Cluster {}", self.name)),
            manufacturerID: padded(MANUFACTURER),
            flags,
            hardwareVersion: VERSION,
            firmwareVersion: VERSION,
        }
    }

    /// Implements C_GetTokenInfo.
    ///
    /// # Errors
    /// `CKR_TOKEN_NOT_PRESENT` if the HSM is unreachable.
    pub(crate) fn token_info(&self, library: &Library) -> Outcome<CK_TOKEN_INFO> {
        let greeting = self.greeting()?;
        let state = self.token_state().map_err(|_| {
            self.forget_greeting();
            Rv(CKR_TOKEN_NOT_PRESENT)
        })?;
        let (label, is_activated, pins) = match &state {
            Some(state) => (&state.label, state.is_activated, pin_flags(state)),
            None => (&greeting.label, greeting.is_activated, 0),
        };
        let initialized: CK_FLAGS = match is_activated {
            true => CKF_TOKEN_INITIALIZED | CKF_USER_PIN_INITIALIZED,
            false => 0,
        };
        let shortest = match greeting.is_for_development {
            true => PASSWORD_LENGTH_MIN_IN_DEVELOPMENT,
            false => PASSWORD_LENGTH_MIN,
        };
        let (sessions, writing) = library.count(self);
        let unknown = CK_UNAVAILABLE_INFORMATION;
        Ok(CK_TOKEN_INFO {
            label: padded(label),
            manufacturerID: padded(MANUFACTURER),
            model: padded(MODEL),
            serialNumber: padded(&greeting.serial),
            flags: CKF_RNG | CKF_LOGIN_REQUIRED | initialized | pins,
            ulMaxSessionCount: ulong(SESSIONS_MAX),
            ulSessionCount: ulong(sessions),
            ulMaxRwSessionCount: ulong(SESSIONS_MAX),
            ulRwSessionCount: ulong(writing),
            // A PIN may have the form `name:password`.
            ulMaxPinLen: ulong(USER_NAME_LENGTH_MAX + 1 + PASSWORD_LENGTH_MAX),
            ulMinPinLen: ulong(shortest),
            ulTotalPublicMemory: unknown,
            ulFreePublicMemory: unknown,
            ulTotalPrivateMemory: unknown,
            ulFreePrivateMemory: unknown,
            hardwareVersion: VERSION,
            firmwareVersion: VERSION,
            utcTime: padded(""),
        })
    }
}

/// Converts `text` to a blank-padded PKCS#11 string field, truncating it if necessary.
pub(crate) fn padded<const N: usize>(text: &str) -> [u8; N] {
    let mut out = [b' '; N];
    // Truncate at a character boundary.
    let fitting = text.char_indices().map(|(at, one)| at + one.len_utf8());
    let length = fitting.take_while(|end| *end <= N).last().unwrap_or(0);
    for (place, byte) in out.iter_mut().zip(text.bytes().take(length)) {
        *place = byte;
    }
    out
}

/// Implements C_GetSlotList.
///
/// # Errors
/// `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn list(library: &Library, only_present: bool, out: &mut Numbers<'_>) -> Outcome<()> {
    let slots = library.slots().iter();
    let slots = slots.filter(|slot| !only_present || slot.greeting().is_ok());
    let ids: Vec<CK_ULONG> = slots.map(|slot| slot.id).collect();
    out.put(&ids)
}

/// Implements C_GetMechanismList.
///
/// # Errors
/// `CKR_BUFFER_TOO_SMALL`.
pub(crate) fn mechanisms(out: &mut Numbers<'_>) -> Outcome<()> {
    let all = mechanism::TABLE.iter();
    let all: Vec<CK_ULONG> = all.map(|mechanism| mechanism.number.into()).collect();
    out.put(&all)
}

/// Implements C_GetMechanismInfo.
///
/// # Errors
/// `CKR_MECHANISM_INVALID` if the mechanism is not supported.
pub(crate) fn mechanism_info(number: CK_MECHANISM_TYPE) -> Outcome<CK_MECHANISM_INFO> {
    let found = u32::try_from(number).ok().and_then(mechanism::find);
    let found = found.ok_or(Rv(CKR_MECHANISM_INVALID))?;
    let (least, most) = found.sizes;
    Ok(CK_MECHANISM_INFO {
        ulMinKeySize: least.into(),
        ulMaxKeySize: most.into(),
        flags: found.uses.into(),
    })
}

/// A caller's output buffer for a list of `CK_ULONG` values.
pub(crate) struct Numbers<'o> {
    pub(crate) room: Option<&'o mut [CK_ULONG]>,
    pub(crate) count: &'o mut CK_ULONG,
}

impl Numbers<'_> {
    /// Copies `values` to the buffer, or answers a length query.
    ///
    /// # Errors
    /// `CKR_BUFFER_TOO_SMALL` if they do not fit.
    pub(crate) fn put(&mut self, numbers: &[CK_ULONG]) -> Outcome<()> {
        *self.count = ulong(numbers.len());
        let Some(room) = &mut self.room else {
            return Ok(());
        };
        let place = room.get_mut(..numbers.len());
        let place = place.ok_or(Rv(cryptoki_sys::CKR_BUFFER_TOO_SMALL))?;
        place.copy_from_slice(numbers);
        Ok(())
    }
}
