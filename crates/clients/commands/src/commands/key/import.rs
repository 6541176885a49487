//! `strongroom key import`. The material is checked before a key is created.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use strongroom_aws::time::typed;
use strongroom_base::{Env, UnixMillis};

use super::create::{NewKey, discard};
use super::material::{Material, MaterialFile, SYMMETRIC};
use super::{describe, print};
use crate::api_client::{Api, ApiClient, Asked};
use crate::input::{self, constant};
use crate::json::{blob, text};
use crate::{BoxError, output, platform};

/// KMS API, ImportKeyMaterial: ValidTo is at most 365 days away.
const VALIDITY_SECONDS_MAX: i64 = 365 * 24 * 60 * 60;

#[derive(clap::Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    file: MaterialFile,
    #[command(flatten)]
    new: NewKey,
    /// The key spec, such as HMAC_256; defaults to that of a private key, or SYMMETRIC_DEFAULT
    #[arg(long)]
    spec: Option<String>,
    /// The key usage, which cannot be changed later; defaults to SIGN_VERIFY for a private key
    #[arg(long)]
    usage: Option<String>,
    /// Import into this existing key, instead of creating one
    #[arg(short, long, value_parser = input::key)]
    #[arg(conflicts_with_all = ["alias", "description", "multi_region", "spec", "usage"])]
    key: Option<String>,
    /// Add different material to --key, for the next `strongroom key rotate`
    #[arg(long, requires = "key", conflicts_with_all = ["alias", "description", "multi_region", "spec", "usage"])]
    new_material: bool,
    /// Delete the material at this time, within a year; by default it never expires
    #[arg(long, value_name = "TIME", value_parser = typed::time)]
    expires: Option<UnixMillis>,
    #[command(flatten)]
    api: Api,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    platform::forbid_dumps()?;
    let now = Env::system().clock.now().seconds();
    if arguments
        .expires
        .is_some_and(|time| !(1..=VALIDITY_SECONDS_MAX).contains(&(time.seconds() - now)))
    {
        return Err("--expires must be within the next 365 days".into());
    }
    let material = arguments.file.read()?;
    let mut api_client = arguments
        .api
        .open_for(arguments.key.as_deref().unwrap_or_default())?;
    let key = match &arguments.key {
        Some(key) => {
            let key = api_client.describe_key(key)?;
            material.check(text(&key, "KeySpec"))?;
            import(arguments, &mut api_client, text(&key, "Arn"), &material)?;
            key
        }
        None => create(arguments, &mut api_client, &material)?,
    };
    let arn = text(&key, "Arn");
    if arguments.new_material {
        output::note(&format!(
            "To use the new material: strongroom key rotate {arn}"
        ));
    }
    describe(&mut api_client, arn)
        .and_then(|key| Ok(print(&key, arguments.json)?))
        .inspect_err(|_| output::note(&format!("strongroom: the material was imported into {arn}")))
}

fn create(
    arguments: &Arguments,
    api_client: &mut ApiClient,
    material: &Material,
) -> Result<Value, BoxError> {
    let spec = constant(
        arguments
            .spec
            .as_deref()
            .or(material.private_spec.as_deref())
            .unwrap_or(SYMMETRIC),
    );
    material.check(&spec)?;
    let usage = constant(match &arguments.usage {
        Some(usage) => usage,
        None if material.private_spec.is_some() => "SIGN_VERIFY",
        None if spec == SYMMETRIC => "ENCRYPT_DECRYPT",
        None => "GENERATE_VERIFY_MAC",
    });
    let key = arguments
        .new
        .create(api_client, &spec, Some(&usage), Some("EXTERNAL"))?;
    let id = text(&key, "KeyId");
    import(arguments, api_client, id, material).map_err(|error| discard(api_client, id, &error))?;
    arguments.new.add_alias(api_client, key)
}

fn import(
    arguments: &Arguments,
    api_client: &mut ApiClient,
    key: &str,
    material: &Material,
) -> Result<(), BoxError> {
    let input = json!({
        "KeyId": key,
        "WrappingAlgorithm": material.wrapping_algorithm(),
        "WrappingKeySpec": "RSA_4096",
    });
    let parameters = api_client.call(&Asked::about("GetParametersForImport", key), &input)?;
    let wrapped = material
        .wrap(&blob(&parameters, "PublicKey")?)
        .ok_or("the server returned an unusable wrapping key")?;
    let model = match arguments.expires {
        Some(_) => "KEY_MATERIAL_EXPIRES",
        None => "KEY_MATERIAL_DOES_NOT_EXPIRE",
    };
    let input = json!({
        "KeyId": key,
        "ImportToken": text(&parameters, "ImportToken"),
        "EncryptedKeyMaterial": STANDARD.encode(wrapped),
        "ExpirationModel": model,
        "ValidTo": arguments.expires.map(UnixMillis::seconds),
        "ImportType": arguments.new_material.then_some("NEW_KEY_MATERIAL"),
    });
    api_client
        .call(&Asked::about("ImportKeyMaterial", key), &input)
        .map(drop)
}
