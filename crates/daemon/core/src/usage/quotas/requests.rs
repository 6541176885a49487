//! Request quotas: the calls per second of one account in one Region (KMS Developer Guide, "Request
//! quotas"). A call counts against the caller's account, regardless of who owns the key. A call
//! that affects another Region also counts there.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};

use strongroom_aws::error::KmsException;
use strongroom_aws::json::Json;
use strongroom_aws::text;
use strongroom_base::id::{AccountId, Region};

use super::Defaults;
use super::counted::Counted;
use crate::failure::{Failure, refuse_with};
use crate::operation::{Input, Op};

/// Cryptographic operations with symmetric and HMAC keys.
const SYMMETRIC: &str = "symmetric";
const RSA: &str = "rsa";
/// Operations with elliptic curve keys, including SM2.
const ECC: &str = "ecc";
const ML_DSA: &str = "ml_dsa";
const ML_KEM: &str = "ml_kem";

/// The quotas that several operations share. The values are those of AWS, or AWS's lowest where
/// they vary by Region. The quota of a single operation is in its `Op::calls_per_second`.
const SHARED: &[(&str, u32)] = &[
    (SYMMETRIC, 10_000),
    (RSA, 1000),
    (ECC, 1000),
    (ML_DSA, 1000),
    // AWS has not published this quota yet.
    (ML_KEM, 1000),
    ("GenerateDataKeyPair_ECC_NIST_P256", 100),
    ("GenerateDataKeyPair_ECC_NIST_P384", 100),
    ("GenerateDataKeyPair_ECC_NIST_P521", 100),
    ("GenerateDataKeyPair_ECC_SECG_P256K1", 100),
    ("GenerateDataKeyPair_ECC_NIST_EDWARDS25519", 100),
    ("GenerateDataKeyPair_RSA_2048", 20),
    ("GenerateDataKeyPair_RSA_3072", 4),
    ("GenerateDataKeyPair_RSA_4096", 1),
    ("GenerateDataKeyPair_SM2", 25),
];

/// The request quotas in force, and their counters.
pub(super) struct Requests {
    quotas: HashMap<&'static str, u32>,
    counted: Counted<(AccountId, Region, &'static str)>,
}

impl Requests {
    /// Builds the quotas from `defaults` and the configured values in `given`. `operations` are the
    /// operations that may have quotas of their own.
    pub(super) fn new(
        defaults: Defaults,
        given: &BTreeMap<String, u32>,
        operations: impl Iterator<Item = &'static Op>,
    ) -> Result<Self, String> {
        let own = operations.filter_map(|op| Some((op.name, op.calls_per_second?)));
        let aws: HashMap<&str, u32> = SHARED.iter().copied().chain(own).collect();
        let mut quotas = match defaults {
            Defaults::None => HashMap::new(),
            Defaults::Aws => aws.clone(),
        };
        for (name, quota) in given {
            let known = aws.get_key_value(name.as_str());
            let (known, _) = known.ok_or_else(|| format!("there is no request quota {name}"))?;
            quotas.insert(*known, *quota);
        }
        Ok(Self {
            quotas,
            counted: Counted::default(),
        })
    }

    /// Counts a call of `op` at `second`. Errors: ThrottlingException.
    pub(super) fn spend(
        &self,
        op: &Op,
        input: &Input<'_>,
        (account, region): (AccountId, &Region),
        second: u64,
    ) -> Result<(), Failure> {
        if op.service.name != "kms" || self.quotas.is_empty() {
            return Ok(());
        }
        self.spend_in((account, region), &name_of(op, input), 1, second)?;
        let (name, calls, region) = match op.name {
            "ReplicateKey" => ("CreateKey", 2, member(input, "ReplicaRegion")),
            own @ "UpdatePrimaryRegion" => (own, 1, member(input, "PrimaryRegion")),
            _ => return Ok(()),
        };
        match region.parse() {
            Ok(region) => self.spend_in((account, &region), name, calls, second),
            // The operation itself rejects an invalid Region.
            Err(_) => Ok(()),
        }
    }

    /// Counts `calls` of an account towards the quota `name` in a Region.
    fn spend_in(
        &self,
        (account, region): (AccountId, &Region),
        name: &str,
        calls: u32,
        second: u64,
    ) -> Result<(), Failure> {
        let Some((name, quota)) = self.quotas.get_key_value(name) else {
            return Ok(());
        };
        let who = (account, region.clone(), *name);
        match self.counted.spend(who, calls, *quota, second) {
            true => Ok(()),
            false => Err(refuse_with(KmsException::Throttling, text::THROTTLED)),
        }
    }
}

/// Returns the string member `name` of the input, or "" if there is none.
fn member<'i>(input: &'i Input<'_>, name: &str) -> &'i str {
    match input {
        Input::Json(input) => match input.get(name) {
            Some(Json::String(text)) => text,
            _ => "",
        },
        Input::Cbor(_) | Input::Form(_) => "",
    }
}

/// Returns the name of the quota that a call counts towards. The algorithm reveals the type of key,
/// because every call with an asymmetric key must name its algorithm.
fn name_of(op: &Op, input: &Input<'_>) -> Cow<'static, str> {
    let member = |name| member(input, name);
    let name = match op.name {
        "Decrypt" | "Encrypt" => of_algorithm(member("EncryptionAlgorithm")),
        "ReEncrypt" => of_algorithm(member("SourceEncryptionAlgorithm")),
        "Sign" | "Verify" => of_algorithm(member("SigningAlgorithm")),
        "GenerateDataKey"
        | "GenerateDataKeyWithoutPlaintext"
        | "GenerateMac"
        | "GenerateRandom"
        | "VerifyMac" => SYMMETRIC,
        "DeriveSharedSecret" => ECC,
        "Encapsulate" | "Decapsulate" => ML_KEM,
        "GenerateDataKeyPair" | "GenerateDataKeyPairWithoutPlaintext" => {
            return format!("GenerateDataKeyPair_{}", member("KeyPairSpec")).into();
        }
        own => own,
    };
    name.into()
}

fn of_algorithm(algorithm: &str) -> &'static str {
    let begins = |beginnings: &[&str]| beginnings.iter().any(|one| algorithm.starts_with(one));
    if begins(&["RSA"]) {
        RSA
    } else if begins(&["ECDSA", "ED25519", "SM2"]) {
        ECC
    } else if begins(&["ML_DSA"]) {
        ML_DSA
    } else {
        SYMMETRIC
    }
}
