//! The stored form of objects.

use minicbor::{Decode, Encode};
use strongroom_aws::kmip::{Scalar, Value};
use strongroom_base::UnixMillis;
use strongroom_base::id::{AccountId, Region};
use strongroom_core::storage::records::{Millis, records, text};

use crate::standard::{
    ALGORITHM_AES, TYPE_PRIVATE_KEY, TYPE_PUBLIC_KEY, TYPE_SECRET_DATA, TYPE_SYMMETRIC_KEY, name,
    tag,
};

/// Holds the place of a deleted instance of the attribute that is its value, because the later ones
/// keep their indexes (KMIP 1.4 §2.1.1). Clients cannot set names that begin with `y-`.
pub(crate) const VACANCY: &str = "y-Deleted";

/// The objects that a client can see.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Encode, Decode)]
pub(crate) struct Space {
    #[cbor(n(0), with = "text")]
    pub account: AccountId,
    #[cbor(n(1), with = "text")]
    pub region: Region,
    #[n(2)]
    pub name: String,
}

impl Space {
    /// Returns the ARN of the object `id`.
    pub(crate) fn arn(&self, id: &str) -> String {
        let Self {
            account,
            region,
            name,
        } = self;
        let partition = region.partition();
        format!("arn:{partition}:kmip:{region}:{account}:object/{name}/{id}")
    }
}

/// The states of KMIP 1.4 §3.22 that clients can see, in the order in which they follow each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(index_only)]
pub(crate) enum State {
    #[n(1)]
    PreActive = 1,
    #[n(2)]
    Active = 2,
    #[n(3)]
    Deactivated = 3,
    #[n(4)]
    Compromised = 4,
}

impl State {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::PreActive => "Pre-Active",
            Self::Active => "Active",
            Self::Deactivated => "Deactivated",
            Self::Compromised => "Compromised",
        }
    }

    /// Applies the dates that have passed at `now`. `date` looks one up by its attribute's name.
    pub(crate) fn at(self, now: UnixMillis, date: impl Fn(&str) -> Option<i64>) -> Self {
        let has_passed = |name| date(name).is_some_and(|date| date <= now.seconds());
        if has_passed(name::DEACTIVATION_DATE) {
            self.max(Self::Deactivated)
        } else if has_passed(name::ACTIVATION_DATE) {
            self.max(Self::Active)
        } else {
            self
        }
    }
}

/// A key, a certificate, secret data or an opaque object.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ObjectRecord {
    #[n(0)]
    pub space: Space,
    #[n(1)]
    pub id: String,
    #[n(2)]
    pub created: Millis,
    #[n(3)]
    pub key_arn: String,
    /// The material, encrypted under the KMS key, in the form of `parts.rs`.
    #[cbor(n(4), with = "minicbor::bytes")]
    pub ciphertext: Vec<u8>,
    /// The Key Format Type of a Get that asks for none.
    #[n(5)]
    pub format: u32,
    /// The Secret Data Type, Opaque Data Type or Certificate Type. Absent for a key.
    #[n(6)]
    pub secret_data_type: Option<u32>,
    /// The state at the last change, so that a clock that is behind cannot undo a revocation.
    #[n(7)]
    pub state: State,
    /// An attribute's index is its position among those of the same name, and their vacancies.
    #[n(8)]
    pub attributes: Vec<(String, Value)>,
    /// When a destroyed object is deleted, in domain time.
    #[n(9)]
    pub deletion: Option<Millis>,
}

impl ObjectRecord {
    pub(crate) fn arn(&self) -> String {
        self.space.arn(&self.id)
    }

    pub(crate) fn state_at(&self, now: UnixMillis) -> State {
        self.state.at(now, |name| self.number(name))
    }

    pub(crate) fn object_type(&self) -> i64 {
        match (self.number(name::OBJECT_TYPE), self.secret_data_type) {
            (Some(object_type), _) => object_type,
            (None, None) => TYPE_SYMMETRIC_KEY,
            (None, Some(_)) => TYPE_SECRET_DATA,
        }
    }

    pub(crate) fn is_asymmetric_key(&self) -> bool {
        matches!(self.object_type(), TYPE_PUBLIC_KEY | TYPE_PRIVATE_KEY)
    }

    /// Returns the stated length in bytes, if this is an AES key with a length that AES has.
    pub(crate) fn aes_length(&self) -> Option<u8> {
        match (
            self.object_type(),
            self.number(name::ALGORITHM)?,
            self.number(name::LENGTH)?,
        ) {
            (TYPE_SYMMETRIC_KEY, ALGORITHM_AES, bits @ (128 | 192 | 256)) => {
                u8::try_from(bits / 8).ok()
            }
            _ => None,
        }
    }

    /// Returns the instances of an attribute with their indexes.
    pub(crate) fn instances(&self, name: &str) -> impl Iterator<Item = (usize, &Value)> {
        self.attributes
            .iter()
            .filter(move |entry| is_place_of(entry, name))
            .enumerate()
            .filter_map(|(index, (own, value))| (own != VACANCY).then_some((index, value)))
    }

    /// Returns the instance or the vacancy at an index of an attribute.
    pub(crate) fn place_mut(&mut self, name: &str, index: usize) -> Option<&mut (String, Value)> {
        self.attributes
            .iter_mut()
            .filter(|entry| is_place_of(entry, name))
            .nth(index)
    }

    /// Returns the instances of an attribute.
    pub(crate) fn values(&self, name: &str) -> impl Iterator<Item = &Value> {
        let instances = self.attributes.iter().filter(move |(own, _)| own == name);
        instances.map(|(_, value)| value)
    }

    /// Returns the value of an attribute that is an integer, an enumeration or a date.
    pub(crate) fn number(&self, name: &str) -> Option<i64> {
        match self.values(name).next()? {
            Value::Scalar(Scalar::Integer(number)) => Some(i64::from(*number)),
            Value::Scalar(Scalar::Enumeration(number)) => Some(i64::from(*number)),
            Value::Scalar(Scalar::DateTime(seconds)) => Some(*seconds),
            _ => None,
        }
    }

    pub(crate) fn has_flag(&self, name: &str, flag: bool) -> bool {
        self.values(name).next() == Some(&Value::Scalar(Scalar::Boolean(flag)))
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.values(name::NAME).filter_map(name_value)
    }

    /// Replaces all instances of an attribute.
    pub(crate) fn set(&mut self, name: &str, value: impl Into<Value>) {
        self.remove(name);
        self.attributes.push((name.to_owned(), value.into()));
    }

    pub(crate) fn remove(&mut self, name: &str) {
        self.attributes.retain(|entry| !is_place_of(entry, name));
    }
}

fn is_place_of((own, value): &(String, Value), name: &str) -> bool {
    match value {
        Value::Scalar(Scalar::Text(deleted)) if own == VACANCY => deleted == name,
        _ => own == name,
    }
}

/// Returns a field of a structure.
pub(crate) fn field(value: &Value, tag: u32) -> Option<&Scalar> {
    let Value::Structure(fields) = value else {
        return None;
    };
    fields
        .iter()
        .find_map(|(own, field)| (*own == tag).then_some(field))
}

/// Returns the text of a Name attribute.
pub(crate) fn name_value(value: &Value) -> Option<&str> {
    match field(value, tag::NAME_VALUE)? {
        Scalar::Text(text) => Some(text),
        _ => None,
    }
}

/// The object that has a name.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ObjectNameRecord {
    #[n(0)]
    pub id: String,
}

/// When to look at a destroyed object. The object's own record decides whether it is deleted.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct ObjectDeletionRecord {
    #[n(0)]
    pub space: Space,
    #[n(1)]
    pub id: String,
    #[n(2)]
    pub due: Millis,
}

/// The KMS key of a space.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct SpaceRecord {
    #[n(0)]
    pub key_arn: String,
}

records!(
    ObjectRecord,
    ObjectNameRecord,
    ObjectDeletionRecord,
    SpaceRecord
);
