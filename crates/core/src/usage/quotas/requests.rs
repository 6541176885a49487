//! Request quotas: calls a second of one account in one Region (KMS Developer Guide, "Request quotas"). The account is the
//! caller's, whosever the key is. What reaches into another Region counts there, too.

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
/// With keys on elliptic curves, SM2 among them.
const ECC: &str = "ecc";
const ML_DSA: &str = "ml_dsa";
const ML_KEM: &str = "ml_kem";

/// The quotas that several operations share, with AWS's numbers; where these depend on the Region, the lowest. Those of one
/// operation stand in its row.
const SHARED: &[(&str, u32)] = &[
    (SYMMETRIC, 10_000),
    (RSA, 1000),
    (ECC, 1000),
    (ML_DSA, 1000),
    // AWS does not tell this one yet.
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

/// The request quotas in force, and what was counted.
pub(super) struct Requests {
    quotas: HashMap<&'static str, u32>,
    counted: Counted<(AccountId, Region, &'static str)>,
}

impl Requests {
    /// `operations` are those that may have quotas of their own.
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
            // The operation refuses it.
            Err(_) => Ok(()),
        }
    }

    /// Counts so many `calls` of an account towards the quota `name` in a Region.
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

/// A member of the input that is a text; "" if it is none.
fn member<'i>(input: &'i Input<'_>, name: &str) -> &'i str {
    match input {
        Input::Json(input) => match input.get(name) {
            Some(Json::String(text)) => text,
            _ => "",
        },
        Input::Cbor(_) | Input::Form(_) => "",
    }
}

/// The quota that a call counts towards. What kind of key it is for is told by the algorithm, which every call of a key that is
/// not symmetric must name.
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
