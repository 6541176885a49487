//! Initializes the module, finds the token and logs in. Only this file submits a PIN.

use cryptoki::context::{CInitializeArgs, CInitializeFlags, Pkcs11};
use cryptoki::error::{Error, RvError};
use cryptoki::mechanism::{MechanismInfo, MechanismType};
use cryptoki::session::{Session, SessionState, UserType};
use cryptoki::slot::{Slot, TokenInfo};
use cryptoki::types::RawAuthPin;
use strongroom_token_api::refusal::Code;
use strongroom_token_api::uri::{Attribute, Uri};

use crate::fault::Result;
use crate::pin_file::Candidate;
use crate::return_codes::Class;

/// The loaded module, and the token to use in it.
pub(crate) struct Module {
    library: Pkcs11,
    selector: Uri,
    sessions_max: usize,
}

/// The source of a PIN.
pub(crate) enum Pin<'p> {
    File(Candidate<'p>),
    Person(&'p [u8]),
}

/// The token, from a login until the module is finalized.
pub(crate) struct Login {
    library: Pkcs11,
    slot: Slot,
    /// All library, slot and token attributes.
    pub description: Uri,
}

impl Module {
    pub(crate) fn new(library: Pkcs11, selector: Uri, sessions_max: usize) -> Self {
        Self {
            library,
            selector,
            sessions_max,
        }
    }

    /// Returns the login and at least one session. Whatever the outcome, call [`Self::finalize`]
    /// before the next attempt: many modules look for tokens only while they initialize.
    pub(crate) fn log_in(&self, pin: &Pin<'_>) -> Result<(Login, Vec<Session>)> {
        let sessions_max = self.initialize()?;
        let (login, info) = self.find_token()?;
        if let Pin::Person(_) = pin
            && !info.login_required()
        {
            return Err(Code::KeyUnsuitable.because("the token needs no PIN").into());
        }
        if info.user_pin_locked() {
            return Err(Code::PinLocked.into());
        }
        if info.user_pin_final_try() {
            return Err(Code::PinFinalTry.into());
        }
        let open = || match info.write_protected() {
            true => self.library.open_ro_session(login.slot),
            false => self.library.open_rw_session(login.slot),
        };
        let first = open()?;
        authenticate(&first, pin, &info)?;
        // The token may allow fewer sessions.
        let others = (1..sessions_max).map_while(|_| open().ok());
        let sessions = [first].into_iter().chain(others).collect();
        Ok((login, sessions))
    }

    /// Logs out and finalizes the module. Errors are expected if the token is gone.
    pub(crate) fn finalize(&self, sessions: Vec<Session>) {
        let _logged_out = sessions.first().map(Session::logout);
        drop(sessions);
        let _finalized = self.library.clone().finalize();
    }

    /// Returns the number of sessions that may be used at once.
    fn initialize(&self) -> Result<usize> {
        let initialize = |flags| self.library.initialize(CInitializeArgs::new(flags));
        match initialize(CInitializeFlags::OS_LOCKING_OK) {
            Ok(()) | Err(Error::Pkcs11(RvError::CryptokiAlreadyInitialized, _)) => {
                Ok(self.sessions_max)
            }
            // §5.4.1: without flags, the application promises to make one call at a time.
            Err(Error::Pkcs11(RvError::CantLock, _)) => {
                initialize(CInitializeFlags::empty())?;
                Ok(1)
            }
            Err(error) => Err(error.into()),
        }
    }

    fn find_token(&self) -> Result<(Login, TokenInfo)> {
        let (mut found, mut others, mut unreadable) = (Vec::new(), Vec::new(), None);
        for slot in self.library.get_slots_with_token()? {
            match self.describe(slot) {
                Ok((_, info)) if !info.token_initialized() => {}
                Ok((login, info)) if self.selector.selects(&login.description) => {
                    found.push((login, info));
                }
                Ok((login, _)) => others.push(login.name()),
                // Another reader's card must not hide this token.
                Err(fault) => unreadable = Some(fault),
            }
        }
        if found.len() > 1 {
            let names = found.iter().map(|(login, _)| login.name());
            let names = names.collect::<Vec<_>>().join(", ");
            return Err(Code::TokenAmbiguous.because(names).into());
        }
        found.pop().ok_or_else(|| {
            let present = match (others.is_empty(), unreadable) {
                (_, Some(fault)) => return fault.with_code(Code::TokenAbsent).into(),
                (true, None) => "none".to_owned(),
                (false, None) => others.join(", "),
            };
            let detail = format!("looked for {}, found {present}", self.selector);
            Code::TokenAbsent.because(detail).into()
        })
    }

    fn describe(&self, slot: Slot) -> Result<(Login, TokenInfo)> {
        let library = self.library.get_library_info()?;
        let reader = self.library.get_slot_info(slot)?;
        let token = self.library.get_token_info(slot)?;
        let version = library.library_version();
        let version = format!("{}.{}", version.major(), version.minor());
        let attributes = [
            (Attribute::LibraryManufacturer, library.manufacturer_id()),
            (Attribute::LibraryDescription, library.library_description()),
            (Attribute::LibraryVersion, &version),
            (Attribute::SlotManufacturer, reader.manufacturer_id()),
            (Attribute::SlotDescription, reader.slot_description()),
            (Attribute::Manufacturer, token.manufacturer_id()),
            (Attribute::Model, token.model()),
            (Attribute::Serial, token.serial_number()),
            (Attribute::Token, token.label()),
        ];
        // Some modules pad with zeros instead of spaces.
        let attributes = attributes.map(|(name, text)| (name, text.trim_end_matches([' ', '\0'])));
        let login = Login {
            library: self.library.clone(),
            slot,
            description: attributes.into_iter().collect(),
        };
        Ok((login, token))
    }
}

impl Login {
    /// Returns a short URI of the token.
    pub(crate) fn name(&self) -> String {
        let text = |name| Some((name, str::from_utf8(self.description.get(name)?).ok()?));
        let attributes = [Attribute::Serial, Attribute::Token].into_iter();
        attributes.filter_map(text).collect::<Uri>().to_string()
    }

    /// Refuses a URI that names another token.
    pub(crate) fn require_match(&self, uri: &Uri) -> Result<()> {
        match uri.selects(&self.description) {
            true => Ok(()),
            false => Err(Code::OtherToken.because(self.name()).into()),
        }
    }

    /// Checks that the token is still present, and `session` still logged in.
    pub(crate) fn check(&self, session: &Session) -> Result<()> {
        use cryptoki::context::Function::GetSessionInfo;
        self.library.get_token_info(self.slot)?;
        match session.get_session_info()?.session_state() {
            SessionState::RoUser | SessionState::RwUser => Ok(()),
            _ => Err(Error::Pkcs11(RvError::UserNotLoggedIn, GetSessionInfo).into()),
        }
    }

    /// Returns `None` if the token lacks the mechanism.
    pub(crate) fn mechanism(&self, mechanism: MechanismType) -> Result<Option<MechanismInfo>> {
        match self.library.get_mechanism_info(self.slot, mechanism) {
            Err(Error::Pkcs11(RvError::MechanismInvalid, _)) => Ok(None),
            info => Ok(Some(info?)),
        }
    }
}

fn authenticate(session: &Session, pin: &Pin<'_>, info: &TokenInfo) -> Result<()> {
    let candidate = match pin {
        Pin::File(candidate) => candidate,
        Pin::Person(pin) => {
            return submit(session, pin).map_err(|fault| match fault.class() {
                Some(Class::InvalidPin) => fault.with_code(Code::PinIncorrect).into(),
                _ => fault,
            });
        }
    };
    candidate.begin(info.user_pin_count_low())?;
    let Err(fault) = submit(session, candidate.pin()) else {
        candidate.accept();
        return Ok(());
    };
    Err(match (fault.class(), fault.rv()) {
        (Some(Class::InvalidPin), _) => {
            candidate.reject();
            fault.with_code(Code::PinFileRejected).into()
        }
        (Some(Class::Busy), _)
        | (_, Some(RvError::DeviceMemory | RvError::PinLocked | RvError::UserPinNotInitialized)) => {
            candidate.cancel();
            fault
        }
        // The attempt stays unanswered, and the token's flags decide before the next one.
        (Some(Class::Interrupted), Some(rv)) if rv != RvError::UserNotLoggedIn => fault,
        // Some modules report a wrong PIN in other ways than the standard's.
        _ => candidate.postpone(&fault.into_refusal().detail).into(),
    })
}

fn submit(session: &Session, pin: &[u8]) -> Result<()> {
    let pin = RawAuthPin::new(Box::new(pin.to_vec()));
    match session.login_with_raw(UserType::User, &pin) {
        // The token has not looked at the PIN.
        Err(Error::Pkcs11(RvError::UserAlreadyLoggedIn, _)) => {
            session.logout()?;
            Ok(session.login_with_raw(UserType::User, &pin)?)
        }
        outcome => Ok(outcome?),
    }
}
