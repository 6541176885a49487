//! Named keys on top of the HSM's objects, whose labels need not be unique.

use std::collections::BTreeSet;
use std::sync::Arc;

use strongroom_base::Random as _;
use strongroom_base::env::SystemRandom;
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class};
use strongroom_key_protocol::mechanism::{self as ckm, Parameter};
use windows_sys::Win32::Foundation::{
    NTE_BAD_KEYSET, NTE_EXISTS, NTE_KEYSET_ENTRY_BAD, NTE_NO_MORE_ITEMS,
};
use windows_sys::Win32::Security::Cryptography::{
    NCRYPT_ALLOW_DECRYPT_FLAG, NCRYPT_ALLOW_KEY_AGREEMENT_FLAG, NCRYPT_ALLOW_SIGNING_FLAG,
};

use crate::algorithm::{Algorithm, Scheme};
use crate::error::{Error, Result};
use crate::public_key::PublicKey;
use crate::reservation::Reservation;
use crate::session::Session;
use crate::text::is_key_name;
use crate::trace;

const USAGES: [(u32, u32); 3] = [
    (cka::SIGN, NCRYPT_ALLOW_SIGNING_FLAG),
    (cka::DECRYPT, NCRYPT_ALLOW_DECRYPT_FLAG),
    (cka::DERIVE, NCRYPT_ALLOW_KEY_AGREEMENT_FLAG),
];

/// The properties that an application chooses for a new key.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Settings {
    pub(crate) algorithm: &'static Algorithm,
    pub(crate) bits: u32,
    /// `NCRYPT_ALLOW_…` flags.
    pub(crate) usage: u32,
    pub(crate) is_extractable: bool,
}

/// A private key in the HSM, with its attributes at the time when it was opened.
pub(crate) struct StoredKey {
    object: api::Object,
    pub(crate) public: PublicKey,
}

impl StoredKey {
    pub(crate) fn open(session: &Session, name: &str) -> Result<Self> {
        let mut keys = resolve(session, name)?;
        let missing = Error::new(
            NTE_BAD_KEYSET,
            "the user has no private key with this label",
        );
        let key = keys.pop().ok_or(missing)?;
        if !keys.is_empty() {
            let cause = "several private keys have this label; rename all but one";
            return Err(Error::new(NTE_KEYSET_ENTRY_BAD, cause));
        }
        Self::new(key)
    }

    pub(crate) fn create(session: &Session, name: &str, settings: Settings) -> Result<Self> {
        let _reservation = Reservation::acquire(session, name, || require_free(session, name))?;
        Self::new(generate(session, name, settings)?.private)
    }

    fn new(object: api::Object) -> Result<Self> {
        let public = PublicKey::of(attributes(&object)).ok_or(Error::unsupported(
            "the key is not RSA, P-256, P-384 or P-521",
        ))?;
        Ok(Self { object, public })
    }

    pub(crate) fn settings(&self) -> Settings {
        let has = |flag| attributes(&self.object).flag(flag) == Some(true);
        let usage: u32 = USAGES
            .iter()
            .filter_map(|&(attribute, flag)| has(attribute).then_some(flag))
            .sum();
        Settings {
            algorithm: self.public.algorithm,
            bits: self.public.bits,
            usage: usage & self.public.algorithm.usages,
            is_extractable: has(cka::EXTRACTABLE),
        }
    }

    pub(crate) fn sign(
        &self,
        session: &Session,
        scheme: Scheme,
        digest: &[u8],
    ) -> Result<api::Data> {
        scheme.check_digest(digest)?;
        let (mechanism, parameter) = scheme.mechanism()?;
        session.call(&api::Sign {
            mechanism,
            parameter,
            key: self.object.handle,
            data: digest,
        })
    }

    /// Destroys the private key, and then the public key object with the same label and ID.
    pub(crate) fn delete(&self, session: &Session) -> Result<()> {
        session.call(&api::DestroyObject {
            object: self.object.handle,
        })?;
        // The key is gone, so the call has succeeded even if its public half remains.
        if let failure @ Err(_) = self.delete_public(session) {
            trace::record("deleting the public key object", &failure);
        }
        Ok(())
    }

    fn delete_public(&self, session: &Session) -> Result<()> {
        let mut template = token_objects(class::PUBLIC_KEY);
        for number in [cka::LABEL, cka::ID, cka::PUBLIC_KEY_INFO] {
            template.set(
                number,
                attributes(&self.object).get(number).unwrap_or_default(),
            );
        }
        for public in find_usable(session, &template)? {
            session.call(&api::DestroyObject {
                object: public.handle,
            })?;
        }
        Ok(())
    }
}

/// The state of a key enumeration.
pub(crate) struct Listing {
    session: Arc<Session>,
    remaining: BTreeSet<String>,
}

impl Listing {
    pub(crate) fn start(session: Arc<Session>) -> Result<Self> {
        let remaining = session
            .find(&token_objects(class::PRIVATE_KEY))?
            .iter()
            .filter_map(|key| std::str::from_utf8(attributes(key).get(cka::LABEL)?).ok())
            .filter(|label| is_key_name(label))
            .map(str::to_owned)
            .collect();
        Ok(Self { session, remaining })
    }

    /// Returns the next name and its algorithm. A failed call skips no key.
    pub(crate) fn advance(&mut self) -> Result<(String, &'static Algorithm)> {
        while let Some(name) = self.remaining.first().cloned() {
            let keys = resolve(&self.session, &name)?;
            self.remaining.remove(&name);
            if let Some(public) = keys.iter().map(attributes).find_map(PublicKey::of) {
                return Ok((name, public.algorithm));
            }
        }
        Err(Error::new(NTE_NO_MORE_ITEMS, "there are no more keys"))
    }
}

pub(crate) fn require_free(session: &Session, name: &str) -> Result<()> {
    if resolve(session, name)?.is_empty() {
        return Ok(());
    }
    Err(Error::new(
        NTE_EXISTS,
        "a key has this name, and is never overwritten",
    ))
}

/// Returns the private keys that a name can mean.
fn resolve(session: &Session, name: &str) -> Result<Vec<api::Object>> {
    if !is_key_name(name) {
        return Err(Error::invalid("a name must have 1 to 512 characters"));
    }
    let mut template = token_objects(class::PRIVATE_KEY);
    template.set(cka::LABEL, name);
    find_usable(session, &template)
}

/// Returns the user's own matches, or else those that are shared with it. Sharing needs no consent,
/// so another user could otherwise make any name ambiguous.
fn find_usable(session: &Session, template: &AttributeSet) -> Result<Vec<api::Object>> {
    let (found, user) = (session.find(template)?, session.user()?);
    let is_user = |name: &String| name.eq_ignore_ascii_case(&user);
    let (mut owned, mut shared) = (Vec::new(), Vec::new());
    for object in found {
        match session.call(&api::GetAccess { key: object.handle }) {
            Ok(access) if is_user(&access.owner) => owned.push(object),
            Ok(access) if access.shared_with.0.iter().any(is_user) => shared.push(object),
            Err(error) if error.status != NTE_BAD_KEYSET => return Err(error),
            // It is another user's object without CKA_PRIVATE, or has just been deleted.
            Ok(_) | Err(_) => {}
        }
    }
    Ok(if owned.is_empty() { shared } else { owned })
}

fn generate(session: &Session, name: &str, settings: Settings) -> Result<api::KeyPair> {
    let mut public = token_objects(class::PUBLIC_KEY);
    let mut private = token_objects(class::PRIVATE_KEY);
    // PKCS#11 applications pair keys by their ID.
    let mut id = [0; 20];
    SystemRandom.fill(&mut id);
    for template in [&mut public, &mut private] {
        template.set(cka::LABEL, name);
        template.set(cka::ID, id);
    }
    for (attribute, flag) in USAGES {
        private.set_flag(attribute, settings.usage & flag != 0);
    }
    public.set_flag(cka::ENCRYPT, private.flag(cka::DECRYPT));
    public.set_flag(cka::WRAP, false);
    private.set_flag(cka::PRIVATE, true);
    private.set_flag(cka::SENSITIVE, true);
    private.set_flag(cka::EXTRACTABLE, settings.is_extractable);
    private.set_flag(cka::UNWRAP, false);
    let mechanism = match settings.algorithm.curve {
        None => {
            public.set_number(cka::MODULUS_BITS, settings.bits.into());
            ckm::RSA_PKCS_KEY_PAIR_GEN
        }
        Some(curve) => {
            public.set(cka::EC_PARAMS, curve.parameters());
            ckm::EC_KEY_PAIR_GEN
        }
    };
    session.call(&api::GenerateKeyPair {
        mechanism,
        parameter: Parameter::None,
        public: Attributes::from_encoded(&public.encode()),
        private: Attributes::from_encoded(&private.encode()),
    })
}

fn token_objects(class: u64) -> AttributeSet {
    let mut template = AttributeSet::default();
    template.set_number(cka::CLASS, class);
    template.set_flag(cka::TOKEN, true);
    template
}

fn attributes(object: &api::Object) -> Attributes<'_> {
    Attributes::from_encoded(&object.attributes)
}
