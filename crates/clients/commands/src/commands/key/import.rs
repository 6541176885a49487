//! `strongroom key import`. The material is checked before a key is created.

use std::io::Write;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use strongroom_aws::time::typed;
use strongroom_base::{Env, UnixMillis};
use strongroom_http_client::Service;

use super::check_value::{CheckValues, Expected};
use super::components::{self, COMPONENTS_MAX};
use super::create::{NewKey, discard};
use super::material::{Material, MaterialFile, SYMMETRIC};
use super::{describe, print};
use crate::api_client::{Api, ApiClient, Asked};
use crate::input::{self, constant};
use crate::json::{blob, items, text};
use crate::output::Standard;
use crate::{BoxError, output, platform};

/// KMS API, ImportKeyMaterial: ValidTo is at most 365 days away.
const VALIDITY_SECONDS_MAX: i64 = 365 * 24 * 60 * 60;

#[derive(clap::Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    file: MaterialFile,
    /// Combine an AES-256 key from this many components, which their custodians type in turn
    ///
    /// Each component has 64 hexadecimal digits, and the key is their XOR. It needs a terminal.
    #[arg(long, value_name = "NUMBER", requires = "check_value")]
    #[arg(value_parser = clap::value_parser!(u8).range(2..=i64::from(COMPONENTS_MAX)))]
    #[arg(conflicts_with_all = ["file", "encoding", "unwrap_with", "spec", "usage"])]
    components: Option<u8>,
    /// Import an AES key only if it has this check value, in the CMAC or the legacy method
    #[arg(long, value_name = "HEX", value_parser = Expected::parse)]
    check_value: Option<Expected>,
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
    let target = arguments.key.as_deref().unwrap_or_default();
    let material = match arguments.components {
        Some(count) => combine(arguments, target, count)?,
        None => arguments.file.read()?,
    };
    let mut api_client = arguments.api.open_for(target)?;
    let existing = arguments.key.as_ref();
    let existing = existing
        .map(|key| api_client.describe_key(key))
        .transpose()?;
    let spec = match (&existing, &arguments.spec) {
        (Some(key), _) => text(key, "KeySpec").to_owned(),
        (None, Some(spec)) => constant(spec),
        (None, None) => constant(material.private_spec.as_deref().unwrap_or(SYMMETRIC)),
    };
    material.check(&spec)?;
    let check_values = material.check_values(&spec);
    compare(arguments, check_values.as_ref())?;
    let key = match existing {
        Some(key) => {
            import(arguments, &mut api_client, text(&key, "Arn"), &material)?;
            key
        }
        None => create(arguments, &mut api_client, &spec, &material)?,
    };
    let arn = text(&key, "Arn");
    if arguments.new_material {
        output::note(&format!(
            "To use the new material: strongroom key rotate {arn}"
        ));
    }
    describe(&mut api_client, arn)
        .and_then(|key| show(arguments, key, check_values.as_ref()))
        .inspect_err(|_| output::note(&format!("strongroom: the material was imported into {arn}")))
}

/// Asks for the components of the key. A wrong destination is refused before anybody types one.
fn combine(arguments: &Arguments, target: &str, count: u8) -> Result<Material, BoxError> {
    components::require_terminal()?;
    let mut api_client = arguments.api.open_for(target)?;
    arguments.new.check_alias(&mut api_client)?;
    if arguments.key.is_some() {
        let key = api_client.describe_key(target)?;
        if [text(&key, "KeySpec"), text(&key, "Origin")] != [SYMMETRIC, "EXTERNAL"] {
            return Err(format!(
                "components need a key with the spec {SYMMETRIC} and imported material; omit \
                 --key to create one"
            )
            .into());
        }
        // This fails if the key's state or the caller's permissions rule out an import.
        get_parameters(
            &mut api_client,
            text(&key, "Arn"),
            "RSAES_OAEP_SHA_256",
            "RSA_2048",
        )?;
    } else if is_creation_denied(api_client) {
        return Err("you may not create a key; ask an administrator for kms:CreateKey".into());
    }
    components::ask(count).map(Material::new)
}

/// Returns whether the server says that it would deny CreateKey. AWS has no such operation.
fn is_creation_denied(mut api_client: ApiClient) -> bool {
    let question = json!({"Resource": "*", "Actions": ["kms:CreateKey"]});
    api_client.switch_to(Service::STRONGROOM).is_ok()
        && api_client
            .try_call("DescribeOwnAccess", &question)
            .is_ok_and(|answer| !items(&answer, "DeniedActions").is_empty())
}

/// Fails unless the material has the check value of `--check-value`, if that is given.
fn compare(arguments: &Arguments, actual: Option<&CheckValues>) -> Result<(), BoxError> {
    let Some(expected) = &arguments.check_value else {
        return Ok(());
    };
    let actual = actual.ok_or("only an AES key has a check value; omit --check-value")?;
    if actual.matches(expected) {
        return Ok(());
    }
    let remedy = match arguments.components {
        Some(_) => "check --check-value, and that these are all components of that key",
        None => "check --check-value, the file and --encoding",
    };
    Err(format!(
        "the key has the check value {actual}, not {expected}; nothing was imported\n  {remedy}"
    )
    .into())
}

fn show(
    arguments: &Arguments,
    mut key: Value,
    check_values: Option<&CheckValues>,
) -> Result<(), BoxError> {
    if let Some((members, values)) = key.as_object_mut().zip(check_values) {
        members.insert("CheckValues".to_owned(), values.to_json());
    }
    print(&key, arguments.json)?;
    if let Some(values) = check_values.filter(|_| !arguments.json) {
        writeln!(Standard, "check value   {values}")?;
    }
    Ok(())
}

fn create(
    arguments: &Arguments,
    api_client: &mut ApiClient,
    spec: &str,
    material: &Material,
) -> Result<Value, BoxError> {
    let usage = constant(match &arguments.usage {
        Some(usage) => usage,
        None if material.private_spec.is_some() => "SIGN_VERIFY",
        None if spec == SYMMETRIC => "ENCRYPT_DECRYPT",
        None => "GENERATE_VERIFY_MAC",
    });
    let key = arguments
        .new
        .create(api_client, spec, Some(&usage), Some("EXTERNAL"))?;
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
    let parameters = get_parameters(api_client, key, material.wrapping_algorithm(), "RSA_4096")?;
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

fn get_parameters(
    api_client: &mut ApiClient,
    key: &str,
    algorithm: &str,
    spec: &str,
) -> Result<Value, BoxError> {
    let input = json!({"KeyId": key, "WrappingAlgorithm": algorithm, "WrappingKeySpec": spec});
    api_client.call(&Asked::about("GetParametersForImport", key), &input)
}
