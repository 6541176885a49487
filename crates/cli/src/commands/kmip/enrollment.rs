//! `strongroom kmip enroll` and `renew`. A client is an IAM user with a signing certificate.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use strongroom_aws::kmip::{DEFAULT_KEY, Flag, KEY_TAG, SPACE_TAG, Text};
use strongroom_base::Env;
use strongroom_kmip_protocol::Operation;

use super::client_files::{ClientFiles, FileOptions};
use super::space::{Space, is_exception, key_arn, key_statement, parse_name};
use crate::api_client::{Api, ApiClient, IAM};
use crate::table::printable;
use crate::{BoxError, input, output};

const POLICY_NAME: &str = "kmip";
/// IAM's limit on a user's signing certificates.
const CERTIFICATES_MAX: usize = 2;

#[derive(clap::Args)]
pub(super) struct Client {
    /// The name of the client's IAM user
    #[arg(value_parser = parse_name)]
    name: String,
    #[command(flatten)]
    files: FileOptions,
    #[command(flatten)]
    api: Api,
}

#[derive(clap::Args)]
pub(super) struct Enroll {
    #[command(flatten)]
    client: Client,
    /// The KMS key of a new space; defaults to the space's key, or else to alias/aws/kmip
    #[arg(long, value_parser = input::key)]
    key: Option<String>,
    /// Give the client the objects of this space; by default, it gets a new space with its name
    #[arg(long, value_parser = parse_name)]
    space: Option<String>,
}

pub(super) fn enroll(arguments: &Enroll) -> Result<(), BoxError> {
    let Client { name, files, api } = &arguments.client;
    let space = arguments.space.as_deref().unwrap_or(name);
    let mut api_client = api.open()?;
    let key = arguments
        .key
        .as_deref()
        .map(|key| key_arn(&mut api_client, key))
        .transpose()?;
    let described = match Space::describe(&mut api_client, space) {
        Err(error) if arguments.space.is_none() && is_exception(&error, "AccessDenied") => {
            return Err(format!(
                "cannot check that the space {space} has no objects of a former client: {error}\n  \
                 allow kmip:DescribeSpace, or pass --space {space} to give this client any that it has"
            )
            .into());
        }
        described => if_available(described)?,
    };
    let (described, key) = match described {
        Some(described) => {
            let described = in_gateway_region(&mut api_client, described, key.as_deref())?;
            if arguments.space.is_none() {
                require_unused(&described)?;
            }
            let key = choose_key(&mut api_client, &described, key)?;
            (Some(described), key)
        }
        None if key.is_none() && space != name => {
            return Err(format!("pass the key of the space {space} to --key").into());
        }
        None => (None, key),
    };
    api_client.switch_to(IAM)?;
    let files = ClientFiles::write(&Env::system(), files, name)?;
    let mut user = vec![
        ("UserName", name.as_str()),
        ("Tags.member.1.Key", SPACE_TAG),
        ("Tags.member.1.Value", space),
    ];
    if let Some(key) = &key {
        user.extend([
            ("Tags.member.2.Key", KEY_TAG),
            ("Tags.member.2.Value", key.as_str()),
        ]);
    }
    let created = api_client.call_iam("CreateUser", &user).map_err(|error| {
        if !is_exception(&error, "EntityAlreadyExists") {
            return error;
        }
        format!("{error}\n  choose another name, or run `strongroom kmip renew {name}`").into()
    })?;
    let arn = elements(&created, "Arn").concat();
    let policy = policy(&arn, space, key.as_deref())?.to_string();
    let inline = [
        ("UserName", name.as_str()),
        ("PolicyName", POLICY_NAME),
        ("PolicyDocument", policy.as_str()),
    ];
    api_client
        .call_iam("PutUserPolicy", &inline)
        .and_then(|_| {
            if let Some(space) = &described {
                let key = key.as_deref().unwrap_or(DEFAULT_KEY);
                if_available(space.check_client(&mut api_client, name, key))?;
                match space.set_key(&mut api_client, key) {
                    // Until the space has a key, the tag has the same effect.
                    result if space.state.key_arn.is_none() => drop(if_available(result)?),
                    result => result?,
                }
            }
            upload(&mut api_client, name, &files)
        })
        .inspect_err(|_| remove_user(&mut api_client, name))?;
    let files = files.keep();
    Ok(output::print(&format!(
        "Enrolled {arn} in the space {space}.\n{files}"
    ))?)
}

pub(super) fn renew(Client { name, files, api }: &Client) -> Result<(), BoxError> {
    let mut api_client = api.open()?;
    api_client.switch_to(IAM)?;
    let listed = api_client.call_iam("ListSigningCertificates", &[("UserName", name.as_str())])?;
    let previous = elements(&listed, "CertificateId");
    let mut deletions = String::new();
    for (id, date) in previous.iter().zip(elements(&listed, "UploadDate")) {
        deletions.push_str(&format!("\n  aws iam delete-signing-certificate --user-name {name} --certificate-id {id}  # uploaded {date}"));
    }
    if previous.len() >= CERTIFICATES_MAX {
        return Err(format!(
            "{name} has two certificates; delete the unused one first:{deletions}"
        )
        .into());
    }
    let files = ClientFiles::write(&Env::system(), files, name)?;
    upload(&mut api_client, name, &files)?;
    output::print(&files.keep())?;
    if !previous.is_empty() {
        output::print(&crate::advice::directed(&format!(
            "When the client uses the new certificate, delete the old one:{deletions}\n"
        )))?;
    }
    Ok(())
}

/// Objects outlive their client, so a namesake must not get them by accident.
fn require_unused(Space { name, state }: &Space<'_>) -> Result<(), BoxError> {
    let clients = &state.clients.0;
    // IAM refuses a name that is taken, with a better remedy.
    let is_taken = clients
        .iter()
        .any(|client| client.user_name.as_str() == *name);
    // The client's policy covers all Regions. A server of 0.7.0 reports only on that of the call.
    let has_objects = state.has_objects == Some(Flag(true)) || !state.object_keys.0.is_empty();
    if is_taken || clients.is_empty() && !has_objects {
        return Ok(());
    }
    Err(format!(
        "the space {name} already has objects or clients, and this client would get all its keys\n  \
         if it should, pass --space {name}; otherwise choose another name"
    )
    .into())
}

/// Enrolling in a named space needs only IAM. It warns of each step that the server or the caller's policy lacks.
fn if_available<T>(result: Result<T, BoxError>) -> Result<Option<T>, BoxError> {
    match result {
        Err(error)
            if is_exception(&error, "AccessDenied") || is_exception(&error, "UnknownOperation") =>
        {
            output::note(&format!(
                "strongroom: warning: cannot verify the key of the space, so test the client: {error}"
            ));
            Ok(None)
        }
        result => result.map(Some),
    }
}

/// Goes to the Region of the only gateway, unless `key` or `--region` has chosen one.
fn in_gateway_region<'n>(
    api_client: &mut ApiClient,
    mut space: Space<'n>,
    key: Option<&str>,
) -> Result<Space<'n>, BoxError> {
    if let (None, [region]) = (key, space.state.gateway_regions.0.as_slice())
        && region.as_str() != api_client.current_region().as_str()
    {
        api_client.go_to(&format!("arn:aws:kmip:{}", region.as_str()))?;
        space = Space::describe(api_client, space.name)?;
    }
    space.require_gateway(api_client)?;
    Ok(space)
}

/// Returns the ARN of the new client's key, or `None` for the default key.
fn choose_key(
    api_client: &mut ApiClient,
    space: &Space<'_>,
    wanted: Option<String>,
) -> Result<Option<String>, BoxError> {
    let mut keys = BTreeSet::new();
    for key in space.keys() {
        keys.insert(match key.contains(":key/") {
            true => key.to_owned(),
            false => key_arn(api_client, key)?,
        });
    }
    if keys.is_empty() && wanted.is_none() {
        // Destroyed objects may still be restored.
        keys.extend(space.state.key_arn.clone().map(Text::into_string));
    }
    let name = space.name;
    let is_untagged = space
        .state
        .clients
        .0
        .iter()
        .all(|client| client.key_tag.is_none());
    let remedy = format!("run `strongroom kmip move {name} --key KEY` first");
    match (keys.pop_first(), wanted) {
        _ if !keys.is_empty() => {
            Err(format!("the space {name} uses several KMS keys; {remedy}").into())
        }
        (Some(key), Some(wanted)) if key != wanted => {
            Err(format!("the space {name} uses the key {key}; omit --key, or {remedy}").into())
        }
        // Without a tag, the client can use the default key of any Region.
        (Some(key), None)
            if is_untagged && key_arn(api_client, DEFAULT_KEY).is_ok_and(|arn| arn == key) =>
        {
            Ok(None)
        }
        (key, wanted) => Ok(key.or(wanted)),
    }
}

fn policy(user_arn: &str, space: &str, key: Option<&str>) -> Result<Value, BoxError> {
    let parts: Vec<&str> = user_arn.split(':').collect();
    let ["arn", partition, "iam", "", account, ..] = parts.as_slice() else {
        return Err("the endpoint did not return an IAM user; check its URL".into());
    };
    // `kmip:*` would include the actions of administrators.
    let actions = Operation::ALL.map(|operation| format!("kmip:{operation:?}"));
    let objects = format!("arn:{partition}:kmip:*:{account}:object/{space}/*");
    let mut statements = vec![json!({ "Effect": "Allow", "Action": actions, "Resource": objects })];
    statements.extend(key.map(key_statement));
    Ok(json!({ "Version": "2012-10-17", "Statement": statements }))
}

fn upload(api_client: &mut ApiClient, name: &str, files: &ClientFiles) -> Result<(), BoxError> {
    let parameters = [
        ("UserName", name),
        ("CertificateBody", files.certificate.as_str()),
    ];
    api_client.switch_to(IAM)?;
    let output = api_client.call_iam("UploadSigningCertificate", &parameters)?;
    if elements(&output, "CertificateId").is_empty() {
        return Err("the endpoint did not return a certificate ID; check its URL".into());
    }
    Ok(())
}

/// Undoes an incomplete enrollment, so that the command can be repeated.
fn remove_user(api_client: &mut ApiClient, name: &str) {
    let removed = api_client.switch_to(IAM).and_then(|()| {
        // The policy may not exist. If it remains, DeleteUser fails.
        let _ = api_client.call_iam(
            "DeleteUserPolicy",
            &[("UserName", name), ("PolicyName", POLICY_NAME)],
        );
        api_client.call_iam("DeleteUser", &[("UserName", name)])
    });
    if let Err(error) = removed {
        output::note(&format!(
            "strongroom: the incomplete user {name} remains; delete it before you try again: {error}"
        ));
    }
}

/// Returns the texts of the elements `name`, which must be of a type that XML never escapes.
fn elements(xml: &str, name: &str) -> Vec<String> {
    let start = format!("<{name}>");
    xml.split(&start)
        .skip(1)
        .filter_map(|rest| rest.split('<').next())
        .map(printable)
        .collect()
}
