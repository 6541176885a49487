//! Objects: keys, certificates and data, with their attributes. Objects hold key material only in
//! sealed form.

pub(crate) mod attributes;
pub(crate) mod index;
mod lineage;
pub(crate) mod locks;
pub(crate) mod template;

use std::num::NonZeroU64;

use strongroom_crypto::der;
use strongroom_crypto::hash::Hash;
use strongroom_key_protocol::application::{self, Service};
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, Attributes, class};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::{Field, Malformed, Reader};

use attributes::is_secret;
use lineage::Lineage;

/// The maximum size of an object's attributes: a certificate of 32 KiB, plus names.
pub(crate) const ATTRIBUTES_LENGTH_MAX: usize = 34 << 10;
/// The bit that is set in the handles of session objects only.
const SESSION_BIT: u64 = 1 << 47;
const FORMAT: u8 = 1;

/// An immutable object. A modification replaces it with a new one.
#[derive(Clone)]
pub(crate) struct Object {
    pub(crate) handle: u64,
    /// The id of the owner, or 0 for a session object that was created without a login.
    pub(crate) owner: u32,
    attributes: Box<[u8]>,
    /// The sealed key material, or empty if the object has none.
    pub(crate) sealed_key: Box<[u8]>,
    /// For a session object, the token key that it is a copy of, directly or through other copies.
    pub(crate) original: Option<NonZeroU64>,
    lineage: Lineage,
}

impl Object {
    /// Creates an object.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if the attributes are too large.
    pub(crate) fn new(
        handle: u64,
        owner: u32,
        attributes: &AttributeSet,
        sealed_key: Vec<u8>,
    ) -> Result<Self, ErrorCode> {
        let attributes = attributes.encode();
        if attributes.len() > ATTRIBUTES_LENGTH_MAX {
            return Err(ErrorCode::DeviceMemory);
        }
        Ok(Self {
            handle,
            owner,
            attributes: attributes.into(),
            sealed_key: sealed_key.into(),
            original: None,
            lineage: Lineage::default(),
        })
    }

    /// Creates a private data object without an owner, which no caller can see.
    pub(crate) fn hidden(handle: u64, value: Vec<u8>) -> Self {
        let mut attributes = AttributeSet::default();
        attributes.set_number(cka::CLASS, class::DATA);
        attributes.set_flag(cka::PRIVATE, true);
        attributes.set(cka::VALUE, value);
        Self {
            handle,
            owner: 0,
            attributes: attributes.encode().into(),
            sealed_key: Box::default(),
            original: None,
            lineage: Lineage::default(),
        }
    }

    /// Returns a copy with other attributes.
    ///
    /// # Errors
    /// The same as [`Object::new`].
    pub(crate) fn with(&self, attributes: &AttributeSet) -> Result<Self, ErrorCode> {
        let sealed_key = self.sealed_key.to_vec();
        Ok(Self {
            original: self.original,
            lineage: self.lineage.clone(),
            ..Self::new(self.handle, self.owner, attributes, sealed_key)?
        })
    }

    /// Returns the handle of the token key for which a use of this key counts, if there is one.
    pub(crate) fn token_key(&self) -> Option<NonZeroU64> {
        match self.is_session_object() {
            true => self.original,
            false => NonZeroU64::new(self.handle),
        }
    }

    /// Returns the size of the attributes and the sealed key material.
    pub(crate) fn size(&self) -> usize {
        self.attributes.len() + self.sealed_key.len()
    }

    /// Returns all attributes except key material.
    pub(crate) fn attributes(&self) -> Attributes<'_> {
        // The bytes were encoded by `new` or validated by `decode`.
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
        let flags = [
            cka::WRAP,
            cka::UNWRAP,
            cka::TRUSTED,
            cka::FORMER_WRAPPING_KEY,
        ];
        flags.into_iter().any(|number| self.flag(number))
    }

    /// Whether the owner is barred from enabling or setting an attribute.
    pub(crate) fn is_locked(&self, number: u32) -> bool {
        self.attributes()
            .list_contains(cka::LOCKED_ATTRIBUTES, number)
            == Some(true)
            || self.flag(cka::TRUSTED) && locks::LOCKED_BY_TRUST.contains(&number)
    }

    /// Returns the ids of the users that the key is shared with.
    pub(crate) fn sharers(&self) -> impl Iterator<Item = u32> {
        decode_sharers(self.attributes().get(cka::SHARED_WITH).unwrap_or_default())
    }

    pub(crate) fn is_shared_with(&self, user: u32) -> bool {
        self.sharers().any(|sharer| sharer == user)
    }

    /// Whether `user` owns the object or shares it.
    pub(crate) fn is_used_by(&self, user: u32) -> bool {
        self.owner == user || self.is_shared_with(user)
    }

    /// Returns the number of approvals that `service` needs for this key, or 0 if it needs none.
    pub(crate) fn quorum(&self, service: Service) -> u8 {
        let attribute = match service {
            Service::KeyUsage => cka::USE_QUORUM,
            Service::KeyManagement => cka::MANAGE_QUORUM,
            Service::Registration | Service::Cluster | Service::User | Service::Quorum => return 0,
        };
        let needed = self.attributes().number(attribute).unwrap_or(0);
        u8::try_from(needed).unwrap_or(u8::MAX)
    }

    /// Whether this is a token key that no single user may manage.
    pub(crate) fn is_quorum_key(&self) -> bool {
        !self.is_session_object() && self.quorum(Service::KeyManagement) > 0
    }

    /// Whether managing this key needs approval, and using it does not.
    pub(crate) fn has_management_quorum_only(&self) -> bool {
        self.quorum(Service::KeyManagement) > 0 && self.quorum(Service::KeyUsage) == 0
    }

    /// Whether the attributes themselves are confidential, as for a private object that is not a
    /// key.
    pub(crate) fn has_confidential_attributes(&self) -> bool {
        self.flag(cka::PRIVATE) && !is_key(self.class())
    }

    pub(crate) fn is_session_object(&self) -> bool {
        self.handle & SESSION_BIT != 0
    }

    /// Whether the object has every attribute of `template`. Key material never matches, because a
    /// search could otherwise confirm guesses.
    pub(crate) fn matches(&self, template: Attributes<'_>) -> bool {
        let (own, class) = (self.attributes(), self.class());
        template
            .iter()
            .all(|(number, value)| match own.get(number) {
                _ if is_secret(number, class) => false,
                // A search by point alone must keep finding only the public key.
                _ if number == cka::EC_POINT
                    && template.number(cka::CLASS) == Some(class::PRIVATE_KEY)
                    && self.has_point(value) =>
                {
                    true
                }
                Some(stored) => stored == value,
                None if (number, class) == (cka::CHECK_VALUE, class::CERTIFICATE) => {
                    certificate_check_value(own.get(cka::VALUE).unwrap_or_default()) == value
                }
                None => own.default_of(self.handle, number).as_deref() == Some(value),
            })
    }

    /// Whether `encoded` is the `CKA_EC_POINT` that the library derives for a private key.
    fn has_point(&self, encoded: &[u8]) -> bool {
        let spki = self
            .attributes()
            .get(cka::PUBLIC_KEY_INFO)
            .unwrap_or_default();
        der::subject_public_key(spki)
            .is_ok_and(|point| der::element(der::OCTET_STRING, &[point]) == encoded)
    }

    /// Converts to the form that clients receive.
    pub(crate) fn snapshot(&self) -> application::Object {
        application::Object {
            handle: self.handle,
            attributes: self.attributes.to_vec(),
        }
    }

    /// Encodes the content of the stored record.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.size() + 16);
        out.push(FORMAT);
        self.owner.write(&mut out);
        (&*self.attributes).write(&mut out);
        (&*self.sealed_key).write(&mut out);
        out
    }

    /// Decodes the output of [`Self::encode`].
    ///
    /// # Errors
    /// [`Malformed`] if the bytes are invalid or in an unknown format.
    pub(crate) fn decode(handle: u64, bytes: &[u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        if reader.field::<u8>()? != FORMAT {
            return Err(Malformed);
        }
        let owner = reader.field()?;
        let attributes: Attributes<'_> = reader.field()?;
        let sealed_key: &[u8] = reader.field()?;
        reader.end()?;
        Ok(Self {
            handle,
            owner,
            attributes: attributes.bytes().into(),
            sealed_key: sealed_key.into(),
            original: None,
            lineage: Lineage::default(),
        })
    }
}

/// Builds a handle from random bytes, so that the HSMs of a cluster need no coordination.
pub(crate) fn handle(random_bytes: [u8; 8], is_token: bool) -> u64 {
    // Zero is `CK_INVALID_HANDLE`.
    let number = (u64::from_be_bytes(random_bytes) & (SESSION_BIT - 1)).max(1);
    if is_token {
        number
    } else {
        number | SESSION_BIT
    }
}

/// Returns the user ids in a value of `SHARED_WITH`.
pub(crate) fn decode_sharers(value: &[u8]) -> impl Iterator<Item = u32> {
    let (numbers, _) = value.as_chunks::<8>();
    let numbers = numbers.iter().map(|number| u64::from_be_bytes(*number));
    numbers.filter_map(|number| u32::try_from(number).ok())
}

/// Whether objects of this class are keys.
pub(crate) fn is_key(class: u64) -> bool {
    matches!(
        class,
        class::PUBLIC_KEY | class::PRIVATE_KEY | class::SECRET_KEY
    )
}

/// Computes `CKA_CHECK_VALUE` of a certificate: the first three bytes of the SHA-1 of its value.
pub(crate) fn certificate_check_value(value: &[u8]) -> Vec<u8> {
    Hash::Sha1.digest(value).into_iter().take(3).collect()
}
