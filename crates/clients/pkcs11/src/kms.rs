//! The token of the KMS slot: the caller's asymmetric KMS keys as read-only objects.
//!
//! INVARIANT: it holds only public data and decides no access. Each signature or decryption is one
//! call of the KMS API with the caller's credentials, which the server authorizes and audits.

mod algorithms;
mod api;
mod certificates;
mod key;
mod listing;

use std::collections::{BTreeSet, HashMap};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cryptoki_sys::{
    CKR_DEVICE_ERROR, CKR_DEVICE_MEMORY, CKR_ENCRYPTED_DATA_LEN_RANGE, CKR_KEY_HANDLE_INVALID,
    CKR_OBJECT_HANDLE_INVALID,
};
use strongroom_aws::kms::{CiphertextType, DecryptRequest, DecryptResponse, PlaintextType};
use strongroom_aws::transit::versions::{SignRequest, SignResponse, VERSION_IGNORED};
use strongroom_base::env::SystemClock;
use strongroom_base::id::KeyId;
use strongroom_base::{Clock as _, Instant, Secret};
use strongroom_credentials::variables::variable;
use strongroom_crypto::ec;
use strongroom_http_client::Service;
use strongroom_key_protocol::attribute::{self as cka, Attributes, class};

pub(crate) use self::algorithms::{check_parameter, uses};
use self::api::Api;
use self::certificates::Certificates;
use self::key::{Key, Kind, Object};
use crate::error::{Result, Rv};
use crate::mechanism::Mechanism;
use crate::sync::lock;
use crate::{host, log};

/// The keys to show, separated by commas, or [`ALL_KEYS`]. It also adds the slot to those of a file.
const KEYS_VARIABLE: &str = "STRONGROOM_KMS_KEYS";
const ALL_KEYS: &str = "*";
/// A PEM file with the certificates of the keys and of their issuers.
const CERTIFICATES_VARIABLE: &str = "STRONGROOM_KMS_CERTIFICATES";
/// The most objects that a process can find, because each handle stays valid.
const OBJECTS_MAX: usize = 65_536;
/// Programs list the keys several times when they start, once for each class of object.
const LISTING_AGE_MAX: Duration = Duration::from_secs(5);

/// The KMS keys of one server and Region.
pub(crate) struct Token {
    api: Api,
    /// The only keys to show, if any are named.
    names: Option<Vec<String>>,
    certificates: Option<PathBuf>,
    listing: Mutex<Option<(Instant, Vec<Arc<Key>>)>>,
    found: Mutex<Found>,
}

/// The results of earlier searches.
#[derive(Clone, Default)]
struct Found {
    objects: HashMap<u64, Object>,
    /// By `CKA_ID`.
    keys: HashMap<Vec<u8>, Arc<Key>>,
}

impl Token {
    /// Returns whether the environment asks for this slot, even beside those of HSMs.
    pub(crate) fn is_requested() -> bool {
        variable(KEYS_VARIABLE).is_some() && !host::is_privileged()
    }

    /// Reads the environment, without connecting.
    ///
    /// # Errors
    /// If no server is selected.
    pub(crate) fn new() -> Result<Self, api::Unselected> {
        let names = variable(KEYS_VARIABLE).filter(|names| names != ALL_KEYS);
        Ok(Self {
            api: Api::new()?,
            names: names.map(|names| {
                let names = names.split(',').map(str::trim);
                let names = names.filter(|name| !name.is_empty());
                names.map(str::to_owned).collect()
            }),
            certificates: variable(CERTIFICATES_VARIABLE).map(PathBuf::from),
            listing: Mutex::default(),
            found: Mutex::default(),
        })
    }

    /// Takes over the objects that the parent process had found, so that a worker keeps the key of
    /// its master even if the alias has moved since.
    pub(crate) fn inherit(&self, parent: &Self) {
        // A thread that does not exist here may hold the lock.
        if let Ok(found) = parent.found.try_lock() {
            lock(&self.found).clone_from(&found);
        }
    }

    /// Closes the idle connections.
    pub(crate) fn disconnect(&self) {
        self.api.disconnect();
    }

    /// Returns the handles of the objects that match `template`.
    ///
    /// # Errors
    /// `CKR_DEVICE_ERROR` if the server or the certificates are unavailable, or
    /// `CKR_DEVICE_MEMORY`.
    pub(crate) fn find(&self, template: Attributes<'_>) -> Result<Vec<u64>> {
        if template.get(cka::UNIQUE_ID).is_some() {
            let found = lock(&self.found);
            let objects = found.objects.values();
            let objects = objects.filter(|object| object.matches(template));
            return Ok(objects.map(|object| object.handle).collect());
        }
        let certificates = match (template.number(cka::CLASS), &self.certificates) {
            (None | Some(class::CERTIFICATE), Some(path)) => Some(Certificates::read(path)?),
            (None | Some(class::PUBLIC_KEY | class::PRIVATE_KEY), _) => None,
            (Some(_), _) => return Ok(Vec::new()),
        };
        let keys = match self.select(template)? {
            Some(keys) => keys,
            None if certificates.is_some() => self.list()?,
            None => Vec::new(),
        };
        let (mut handles, mut seen) = (Vec::new(), BTreeSet::new());
        let mut found = lock(&self.found);
        for key in keys {
            let chain = certificates.iter().flat_map(|all| all.chain_of(&key));
            for object in key.objects().into_iter().chain(chain) {
                if !object.matches(template) || !seen.insert(object.handle) {
                    continue;
                }
                if found.objects.len() >= OBJECTS_MAX && !found.objects.contains_key(&object.handle)
                {
                    log::write(format_args!("cannot keep more than {OBJECTS_MAX} objects"));
                    return Err(Rv(CKR_DEVICE_MEMORY));
                }
                handles.push(object.handle);
                found.objects.insert(object.handle, object);
                found
                    .keys
                    .insert(key.id.as_bytes().to_vec(), Arc::clone(&key));
            }
        }
        Ok(handles)
    }

    /// Returns the encoded attributes of an object that a search has found.
    ///
    /// # Errors
    /// `CKR_OBJECT_HANDLE_INVALID`.
    pub(crate) fn attributes(&self, handle: u64) -> Result<Arc<[u8]>> {
        let found = lock(&self.found);
        let object = found.objects.get(&handle);
        let object = object.ok_or(Rv(CKR_OBJECT_HANDLE_INVALID))?;
        Ok(Arc::clone(&object.attributes))
    }

    /// Signs `input`, which is a digest if the mechanism names a hash.
    ///
    /// # Errors
    /// Those of [`algorithms::signing`], `CKR_FUNCTION_REJECTED` if the server refuses, or
    /// `CKR_DEVICE_ERROR`.
    pub(crate) fn sign(
        &self,
        mechanism: &Mechanism,
        handle: u64,
        input: &[u8],
    ) -> Result<Secret<Vec<u8>>> {
        let key = self.private_key(handle)?;
        let signing = algorithms::signing(mechanism, key.kind, input)?;
        let request = SignRequest {
            // The alias or the current version may by now be another key than the program has seen.
            key_id: key.arn.as_str().into(),
            key_version: key.version,
            message: PlaintextType(signing.message.into()),
            message_type: signing.message_type,
            signing_algorithm: signing.algorithm,
        };
        let response: SignResponse = self
            .api
            .call(Service::KMS, "Sign", Some(key.arn.as_str()), &request)
            .map_err(|failure| failure.report(format_args!("cannot sign with {}", key.label)))?;
        if response.key_version != key.version {
            log::write(format_args!(
                "cannot sign with {}: {VERSION_IGNORED}",
                key.label
            ));
            return Err(Rv(CKR_DEVICE_ERROR));
        }
        let signature = response.signature.and_then(|signature| match key.kind {
            Kind::Ec(curve) => ec::fixed_of_der(curve, &signature.0).ok(),
            Kind::Rsa { .. } | Kind::Ed25519 => Some(signature.0),
        });
        Ok(signature.ok_or_else(|| missing("signature"))?.into())
    }

    /// Decrypts with RSAES-OAEP.
    ///
    /// # Errors
    /// `CKR_ENCRYPTED_DATA_LEN_RANGE`, `CKR_ENCRYPTED_DATA_INVALID`, or as [`Self::sign`].
    pub(crate) fn decrypt(
        &self,
        mechanism: &Mechanism,
        handle: u64,
        ciphertext: &[u8],
    ) -> Result<Secret<Vec<u8>>> {
        let key = self.private_key(handle)?;
        if !matches!(key.kind, Kind::Rsa { bytes } if bytes == ciphertext.len()) {
            return Err(Rv(CKR_ENCRYPTED_DATA_LEN_RANGE));
        }
        let request = DecryptRequest {
            key_id: Some(key.arn.as_str().into()),
            ciphertext_blob: Some(CiphertextType(ciphertext.to_vec())),
            encryption_algorithm: Some(algorithms::decryption(mechanism)?),
            encryption_context: None,
            grant_tokens: None,
            recipient: None,
            dry_run: None,
            dry_run_modifiers: None,
        };
        let response: DecryptResponse = self
            .api
            .call(Service::KMS, "Decrypt", Some(key.arn.as_str()), &request)
            .map_err(|failure| failure.report(format_args!("cannot decrypt with {}", key.label)))?;
        Ok(response.plaintext.ok_or_else(|| missing("plaintext"))?.0)
    }

    fn private_key(&self, handle: u64) -> Result<Arc<Key>> {
        let found = lock(&self.found);
        let object = found.objects.get(&handle);
        let key = object.and_then(|object| object.private_key.clone());
        key.ok_or(Rv(CKR_KEY_HANDLE_INVALID))
    }

    /// Returns the keys whose objects can match `template`, or `None` if its label or ID is that of
    /// no key. A label or ID costs a few calls, however many keys there are.
    fn select(&self, template: Attributes<'_>) -> Result<Option<Vec<Arc<Key>>>> {
        let (label, id) = (template.get(cka::LABEL), template.get(cka::ID));
        let is_match = |key: &Arc<Key>| {
            label.is_none_or(|text| text == key.label.as_bytes())
                && id.is_none_or(|text| text == key.id.as_bytes())
        };
        // Programs such as OpenSSH look the private key up by its ID before each signature.
        let known = id.and_then(|id| lock(&self.found).keys.get(id).cloned());
        if let Some(key) = known.filter(is_match) {
            return Ok(Some(vec![key]));
        }
        let named = self.names.as_ref().map(|_| self.list()).transpose()?;
        if let Some(keys) = &named
            && (label.is_none() || keys.iter().any(is_match))
        {
            return Ok(named);
        }
        let id_text = id.and_then(|id| str::from_utf8(id).ok());
        let further = id_text.and_then(|text| Some(text.split_once('/')?.1));
        let key = match (label.or(further.map(str::as_bytes)), id) {
            (None, None) => return self.list().map(Some),
            (Some(label), _) => {
                match str::from_utf8(label).ok().filter(|text| key::is_name(text)) {
                    Some(label) => Key::fetch(&self.api, &key::reference(label), label)?,
                    None => return Ok(None),
                }
            }
            (None, Some(_)) => match id_text.and_then(|id| id.parse().ok()) {
                Some(id) => self.fetch_by_id(&id)?,
                None => return Ok(None),
            },
        };
        // A key that is named also answers to its other names.
        let key = key.filter(|key| {
            let keys = named.as_ref();
            keys.is_none_or(|keys| keys.iter().any(|it| it.arn == key.arn))
        });
        Ok(Some(Vec::from_iter(key.map(|key| match further {
            Some(_) => key.with_further_label(&key.label),
            None => key,
        }))))
    }

    fn fetch_by_id(&self, id: &KeyId) -> Result<Option<Arc<Key>>> {
        let label = listing::label_of(&self.api, id)?;
        Key::fetch(&self.api, id.as_str(), &label)
    }

    fn list(&self) -> Result<Vec<Arc<Key>>> {
        if let Some((time, keys)) = &*lock(&self.listing)
            && SystemClock.monotonic().since(*time) < LISTING_AGE_MAX
        {
            return Ok(keys.clone());
        }
        let keys = match &self.names {
            Some(names) => listing::named(&self.api, names)?,
            None => listing::usable(&self.api)?,
        };
        *lock(&self.listing) = Some((SystemClock.monotonic(), keys.clone()));
        Ok(keys)
    }
}

fn missing(member: &str) -> Rv {
    log::write(format_args!(
        "the response has no valid {member}; check that the endpoint is a Strongroom server"
    ));
    Rv(CKR_DEVICE_ERROR)
}
