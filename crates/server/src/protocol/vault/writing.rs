//! Writes a secret with CreateSecret, or with PutSecretValue if it exists.

use strongroom_aws::error::SecretsException;
use strongroom_aws::json::{self, Json, Writer};
use strongroom_aws::text::secretsmanager::CHECK_AND_SET;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::request;
use strongroom_service_secretsmanager::{CheckAndSet, EXPECTED_NUMBER, KEEP_VERSIONS_TAG};
use zeroize::Zeroizing;

use super::client::{Client, text, write_json};
use super::error::Error;

/// Stores the `data` of `body` as the new current version.
pub(super) async fn write(client: &Client<'_>, name: &str, body: &[u8]) -> Result<Vec<u8>, Error> {
    let (value, expected) = parse(body)?;
    let value =
        str::from_utf8(&value).map_err(|_| Cause::Encoding("the data of a Vault secret"))?;
    let may_create = expected.is_none_or(|number| number == 0);
    let response = match may_create && client.peek(name)?.is_none() {
        true => match create(client, name, value).await {
            // Another client was first.
            Err(failure) if is(&failure, SecretsException::ResourceExists) => {
                put(client, name, value, expected).await
            }
            created => created,
        },
        false => put(client, name, value, expected).await,
    };
    let response = response?;
    let response =
        json::parse(&response).map_err(|_| Cause::Encoding("the response to a Vault write"))?;
    Ok(client.respond(|out| client.write_metadata(name, &response, out))?)
}

/// Returns the value, and the number of the version that it must replace.
fn parse(body: &[u8]) -> Result<(Zeroizing<Vec<u8>>, Option<u32>), Error> {
    const INVALID: Error = Error::Invalid(
        r#"the body must be {"data": {...}}, optionally with "options": {"cas": NUMBER}"#,
    );
    let Ok(Json::Object(members)) = json::parse(body) else {
        return Err(INVALID);
    };
    let (mut value, mut expected) = (None, None);
    for (name, member) in &members {
        match (name.as_ref(), member) {
            ("data", Json::Object(_)) => {
                let mut out = Writer::new();
                write_json(member, &mut out);
                value = Some(Zeroizing::new(out.into_bytes()));
            }
            ("options", Json::Null) => {}
            ("options", Json::Object(options)) => match options.as_slice() {
                [] => {}
                [(name, Json::Number(number))] if name == "cas" => {
                    expected = Some(number.parse().map_err(|_| INVALID)?);
                }
                _ => return Err(INVALID),
            },
            _ => return Err(INVALID),
        }
    }
    Ok((value.ok_or(INVALID)?, expected))
}

/// A database needs its old keys for as long as any page or backup is encrypted under them.
async fn create(
    client: &Client<'_>,
    name: &str,
    value: &str,
) -> Result<Zeroizing<Vec<u8>>, Failure> {
    let tag = Json::Object(vec![
        ("Key".into(), text(KEEP_VERSIONS_TAG)),
        ("Value".into(), text("true")),
    ]);
    let input = vec![
        ("Name", text(name)),
        ("SecretString", text(value)),
        ("Tags", Json::Array(vec![tag])),
    ];
    client.call("CreateSecret", None, input).await
}

async fn put(
    client: &Client<'_>,
    name: &str,
    value: &str,
    expected: Option<u32>,
) -> Result<Zeroizing<Vec<u8>>, Failure> {
    let mut input = vec![("SecretId", text(name)), ("SecretString", text(value))];
    input.extend(expected.map(|number| (EXPECTED_NUMBER, Json::Number(number.to_string().into()))));
    match client
        .call("PutSecretValue", Some(request::json::<CheckAndSet>), input)
        .await
    {
        Err(failure) if expected.is_some() && is(&failure, SecretsException::ResourceNotFound) => {
            Err(refuse_with(
                SecretsException::PreconditionNotMet,
                CHECK_AND_SET,
            ))
        }
        result => result,
    }
}

fn is(failure: &Failure, exception: SecretsException) -> bool {
    matches!(failure, Failure::Refused(refusal) if refusal.exception == exception.into())
}
