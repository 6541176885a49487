//! Times a P-256 signature through the KMS slot of a PKCS#11 module, and the same call by our own
//! client on an open connection. The environment selects the server.
#![allow(
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "a developers' tool that measures time itself"
)]

use std::error::Error;
use std::time::{Duration, Instant};

use cryptoki::context::{CInitializeArgs, CInitializeFlags, Pkcs11};
use cryptoki::mechanism::Mechanism;
use cryptoki::object::{Attribute, ObjectClass};
use serde::Serialize;
use strongroom_aws::kms::{
    CreateKeyResponse, MessageType, PlaintextType, SignRequest, SignResponse, SigningAlgorithmSpec,
};
use strongroom_aws::shape;
use strongroom_base::Env;
use strongroom_credentials::settings::{PROCESS, Settings};
use strongroom_credentials::{Options, endpoint_at};
use strongroom_http_client::KmsClient;

type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

const CREATE_KEY: &[u8] = br#"{"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"}"#;
const DIGEST: [u8; 32] = [7; 32];
/// The two take turns call by call, so that the same noise reaches both.
const CALLS: usize = 2000;
const RATIO_MAX: f64 = 1.2;

#[derive(Serialize)]
struct Finding {
    what: &'static str,
    figure: f64,
    at_most: f64,
    basis: String,
}

fn main() -> Outcome<()> {
    let module = std::env::args_os().nth(1).ok_or("name the module")?;
    let settings = Settings::find(&Options::default(), &PROCESS, None)?;
    let endpoint = endpoint_at(&settings.url(&settings.region)?, settings.ca.as_deref())?;
    let clock = Env::system().clock;
    let mut client = KmsClient::new(endpoint, settings.region, settings.credentials, clock);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let created = runtime.block_on(client.call("CreateKey", CREATE_KEY))?;
    let created: CreateKeyResponse = shape::decode(&created).map_err(|_| "invalid response")?;
    let arn = created.key_metadata.and_then(|key| key.arn);
    let arn = arn.ok_or("no ARN")?;

    let module = Pkcs11::new(module)?;
    module.initialize(CInitializeArgs::new(CInitializeFlags::OS_LOCKING_OK))?;
    let session = module.open_ro_session(*module.get_all_slots()?.first().ok_or("no slot")?)?;
    let keys = session.find_objects(&[
        Attribute::Class(ObjectClass::PRIVATE_KEY),
        Attribute::Label(arn.as_str().into()),
    ])?;
    let key = *keys.first().ok_or("the slot lacks the key")?;

    let (mut own, mut slot) = (Vec::new(), Vec::new());
    for _ in 0..CALLS {
        let start = Instant::now();
        let request = SignRequest {
            key_id: arn.as_str().into(),
            message: PlaintextType(DIGEST.to_vec().into()),
            message_type: Some(MessageType::Digest),
            signing_algorithm: SigningAlgorithmSpec::EcdsaSha256,
            grant_tokens: None,
            dry_run: None,
        };
        let response = runtime.block_on(client.call("Sign", &shape::encode(&request)))?;
        shape::decode::<SignResponse>(&response).map_err(|_| "invalid response")?;
        own.push(start.elapsed());
        let start = Instant::now();
        session.sign(&Mechanism::Ecdsa, key, &DIGEST)?;
        slot.push(start.elapsed());
    }
    let (own, slot) = (median(own), median(slot));
    let finding = Finding {
        what: "P-256 signature through the KMS slot: time of our client's",
        figure: slot.div_duration_f64(own),
        at_most: RATIO_MAX,
        basis: format!("{} us and {} us", slot.as_micros(), own.as_micros()),
    };
    println!("{}", serde_json::to_string(&finding)?);
    Ok(())
}

fn median(mut times: Vec<Duration>) -> Duration {
    times.sort();
    times.get(times.len() / 2).copied().unwrap_or_default()
}
