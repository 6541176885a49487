//! Objects: keys, certificates and data, with their attributes. Key material is in them only as a sealed token.

pub(crate) mod attributes;
pub(crate) mod index;
pub(crate) mod locks;
pub(crate) mod template;

use strongroom_hsm_api::application::{self, Service};
use strongroom_hsm_api::attribute::{self as cka, AttributeSet, Attributes, class};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_api::wire::{Field, Malformed, Reader};

use attributes::is_secret;

/// The most bytes of all attributes of an object: a certificate of 32 KiB, and names.
const ATTRIBUTES_LENGTH_MAX: usize = 34 << 10;
/// Handles of session objects have this bit, and those of token objects have not.
const OF_SESSION: u64 = 1 << 47;
const FORMAT: u8 = 1;

/// An object, which never changes: another one takes its place.
#[derive(Clone)]
pub(crate) struct Object {
    pub(crate) handle: u64,
    /// The user who made it; 0 of a session object that nobody made who was logged in.
    pub(crate) owner: u32,
    attributes: Box<[u8]>,
    /// The sealed key material; empty without any.
    pub(crate) token: Box<[u8]>,
}

impl Object {
    /// An object with these attributes.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] when they are too long.
    pub(crate) fn new(
        handle: u64,
        owner: u32,
        attributes: &AttributeSet,
        token: Vec<u8>,
    ) -> Result<Self, ErrorCode> {
        let attributes = attributes.encode();
        if attributes.len() > ATTRIBUTES_LENGTH_MAX {
            return Err(ErrorCode::DeviceMemory);
        }
        Ok(Self {
            handle,
            owner,
            attributes: attributes.into(),
            token: token.into(),
        })
    }

    /// The same object with other attributes.
    ///
    /// # Errors
    /// As of [`Object::new`].
    pub(crate) fn with(&self, attributes: &AttributeSet) -> Result<Self, ErrorCode> {
        Self::new(self.handle, self.owner, attributes, self.token.to_vec())
    }

    /// Its attributes but key material.
    pub(crate) fn attributes(&self) -> Attributes<'_> {
        // We encoded them, or read them when they were loaded.
        Attributes::from_encoded(&self.attributes)
    }

    pub(crate) fn flag(&self, number: u32) -> bool {
        self.attributes().flag(number) == Some(true)
    }

    pub(crate) fn number(&self, number: u32) -> u64 {
        self.attributes().number(number).unwrap_or(cka::UNAVAILABLE)
    }

    pub(crate) fn class(&self) -> u64 {
        self.number(cka::CLASS)
    }

    pub(crate) fn key_type(&self) -> u64 {
        self.number(cka::KEY_TYPE)
    }

    /// Whether the template in attribute `number` is set and not empty.
    pub(crate) fn has_template(&self, number: u32) -> bool {
        self.attributes().template(number) != Attributes::empty()
    }

    /// Whether other keys may have been wrapped under this one.
    pub(crate) fn is_wrapping_key(&self) -> bool {
        let signs = [
            cka::WRAP,
            cka::UNWRAP,
            cka::TRUSTED,
            cka::FORMER_WRAPPING_KEY,
        ];
        signs.into_iter().any(|number| self.flag(number))
    }

    /// Whether the owner is barred from enabling or setting an attribute.
    pub(crate) fn is_locked(&self, number: u32) -> bool {
        self.attributes()
            .list_contains(cka::LOCKED_ATTRIBUTES, number)
            == Some(true)
            || self.flag(cka::TRUSTED) && locks::LOCKED_BY_TRUST.contains(&number)
    }

    /// The numbers of those who may use it besides its owner.
    pub(crate) fn sharers(&self) -> impl Iterator<Item = u32> {
        let numbers = self.attributes().get(cka::SHARED_WITH).unwrap_or_default();
        let (numbers, _) = numbers.as_chunks::<8>();
        let numbers = numbers.iter().map(|number| u64::from_be_bytes(*number));
        numbers.filter_map(|number| u32::try_from(number).ok())
    }

    pub(crate) fn is_shared_with(&self, user: u32) -> bool {
        self.sharers().any(|sharer| sharer == user)
    }

    /// Whether it is this user's, or shared with it.
    pub(crate) fn is_used_by(&self, user: u32) -> bool {
        self.owner == user || self.is_shared_with(user)
    }

    /// How many of its users must approve something of this service; 0 if nobody need.
    pub(crate) fn quorum(&self, service: Service) -> u8 {
        let attribute = match service {
            Service::KeyUsage => cka::USE_QUORUM,
            Service::KeyManagement => cka::MANAGE_QUORUM,
            Service::Registration | Service::Cluster | Service::User | Service::Quorum => return 0,
        };
        let needed = self.attributes().number(attribute).unwrap_or(0);
        u8::try_from(needed).unwrap_or(u8::MAX)
    }

    /// Whether its attributes show what only its owner may see: the value of a private object that is no key.
    pub(crate) fn has_open_secret(&self) -> bool {
        self.flag(cka::PRIVATE) && !is_key(self.class())
    }

    pub(crate) fn is_of_session(&self) -> bool {
        self.handle & OF_SESSION != 0
    }

    /// Whether it has every attribute of `template`. Key material is never compared: that would be a way to guess it.
    pub(crate) fn matches(&self, template: Attributes<'_>) -> bool {
        let (own, class) = (self.attributes(), self.class());
        template
            .iter()
            .all(|(number, value)| match own.get(number) {
                _ if is_secret(number, class) => false,
                Some(stored) => stored == value,
                None => own.default_of(self.handle, number).as_deref() == Some(value),
            })
    }

    /// What an application is shown of it.
    pub(crate) fn snapshot(&self) -> application::Object {
        application::Object {
            handle: self.handle,
            attributes: self.attributes.to_vec(),
        }
    }

    /// What a record holds of it.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.attributes.len() + self.token.len() + 16);
        out.push(FORMAT);
        self.owner.write(&mut out);
        (&*self.attributes).write(&mut out);
        (&*self.token).write(&mut out);
        out
    }

    /// Reads what [`Object::encode`] wrote.
    ///
    /// # Errors
    /// [`Malformed`] when this version did not.
    pub(crate) fn decode(handle: u64, bytes: &[u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        if reader.field::<u8>()? != FORMAT {
            return Err(Malformed);
        }
        let owner = reader.field()?;
        let attributes: Attributes<'_> = reader.field()?;
        let token: &[u8] = reader.field()?;
        reader.end()?;
        Ok(Self {
            handle,
            owner,
            attributes: attributes.bytes().into(),
            token: token.into(),
        })
    }
}

/// A handle for a new object, made of random bytes: HSMs of a cluster give handles without asking each other.
pub(crate) fn handle(drawn: [u8; 8], is_token: bool) -> u64 {
    // Zero is the handle of nothing.
    let number = (u64::from_be_bytes(drawn) & (OF_SESSION - 1)).max(1);
    if is_token {
        number
    } else {
        number | OF_SESSION
    }
}

/// Whether objects of this class are keys.
pub(crate) fn is_key(class: u64) -> bool {
    matches!(
        class,
        class::PUBLIC_KEY | class::PRIVATE_KEY | class::SECRET_KEY
    )
}
