//! `strongroom kmip enroll` and `renew`. A client is an IAM user with a signing certificate.

use serde_json::{Value, json};
use strongroom_aws::kmip::{KEY_TAG, SPACE_TAG};
use strongroom_base::Env;
use strongroom_client::Service;
use strongroom_kmip::Operation;

use super::client_files::{ClientFiles, FileOptions};
use crate::customer::{Api, Asked, Customer, IAM};
use crate::table::printable;
use crate::{Failed, input, output};

const POLICY_NAME: &str = "kmip";
/// IAM's limits on a user's name and signing certificates.
const NAME_LENGTH_MAX: usize = 64;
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
    /// The KMS key that encrypts the client's objects; defaults to alias/aws/kmip
    #[arg(long, value_parser = input::identifier)]
    key: Option<String>,
    /// Share objects with the other clients of this space; defaults to the client's name
    #[arg(long, value_parser = parse_name)]
    space: Option<String>,
}

pub(super) fn enroll(arguments: &Enroll) -> Result<(), Failed> {
    let Client { name, files, api } = &arguments.client;
    let space = arguments.space.as_deref().unwrap_or(name);
    let mut customer = api.open()?;
    // Unlike a call, this fails without an endpoint instead of contacting AWS.
    customer.switch_to(Service::KMS)?;
    let key = arguments
        .key
        .as_deref()
        .map(|key| key_arn(&mut customer, key))
        .transpose()?;
    customer.switch_to(IAM)?;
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
    let created = customer.call_iam("CreateUser", &user).map_err(|error| {
        if !error.to_string().starts_with("EntityAlreadyExists") {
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
    customer
        .call_iam("PutUserPolicy", &inline)
        .and_then(|_| upload(&mut customer, name, &files))
        .inspect_err(|_| remove_user(&mut customer, name))?;
    let files = files.keep();
    Ok(output::print(&format!(
        "Enrolled {arn} in the space {space}.\n{files}"
    ))?)
}

pub(super) fn renew(Client { name, files, api }: &Client) -> Result<(), Failed> {
    let mut customer = api.open()?;
    customer.switch_to(IAM)?;
    let listed = customer.call_iam("ListSigningCertificates", &[("UserName", name.as_str())])?;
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
    upload(&mut customer, name, &files)?;
    output::print(&files.keep())?;
    if !previous.is_empty() {
        output::print(&format!(
            "When the client uses the new certificate, delete the old one:{deletions}\n"
        ))?;
    }
    Ok(())
}

/// Resolves an alias, because the policy needs an ARN.
fn key_arn(customer: &mut Customer, key: &str) -> Result<String, Failed> {
    customer.go_to(key)?;
    let output = customer.call(&Asked::about("DescribeKey", key), &json!({ "KeyId": key }))?;
    let field = |name: &str| output.get("KeyMetadata")?.get(name)?.as_str();
    match (field("Arn"), field("KeySpec"), field("KeyState")) {
        (Some(arn), Some("SYMMETRIC_DEFAULT"), Some("Enabled")) => Ok(arn.to_owned()),
        _ => Err("--key must name an enabled key with the spec SYMMETRIC_DEFAULT".into()),
    }
}

fn policy(user_arn: &str, space: &str, key: Option<&str>) -> Result<Value, Failed> {
    let parts: Vec<&str> = user_arn.split(':').collect();
    let ["arn", partition, "iam", "", account, ..] = parts.as_slice() else {
        return Err("the endpoint did not return an IAM user; check its URL".into());
    };
    // `kmip:*` would include the actions of administrators.
    let actions = Operation::ALL.map(|operation| format!("kmip:{operation:?}"));
    let objects = format!("arn:{partition}:kmip:*:{account}:object/{space}/*");
    let mut statements = vec![json!({ "Effect": "Allow", "Action": actions, "Resource": objects })];
    if let Some(key) = key {
        statements.push(json!({
            "Effect": "Allow",
            "Action": ["kms:Decrypt", "kms:Encrypt", "kms:GenerateDataKeyWithoutPlaintext"],
            "Resource": key,
            "Condition": { "StringLike": { "kms:ViaService": "kmip.*" } },
        }));
    }
    Ok(json!({ "Version": "2012-10-17", "Statement": statements }))
}

fn upload(customer: &mut Customer, name: &str, files: &ClientFiles) -> Result<(), Failed> {
    let parameters = [
        ("UserName", name),
        ("CertificateBody", files.certificate.as_str()),
    ];
    let output = customer.call_iam("UploadSigningCertificate", &parameters)?;
    if elements(&output, "CertificateId").is_empty() {
        return Err("the endpoint did not return a certificate ID; check its URL".into());
    }
    Ok(())
}

/// Undoes an incomplete enrollment, so that the command can be repeated.
fn remove_user(customer: &mut Customer, name: &str) {
    // The policy may not exist. If it remains, DeleteUser fails.
    let _ = customer.call_iam(
        "DeleteUserPolicy",
        &[("UserName", name), ("PolicyName", POLICY_NAME)],
    );
    if let Err(error) = customer.call_iam("DeleteUser", &[("UserName", name)]) {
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

/// Accepts IAM's user names, which cannot act as wildcards in a policy.
fn parse_name(text: &str) -> Result<String, &'static str> {
    let name = input::identifier(text)?;
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"+=,.@_-".contains(&byte);
    if name.len() > NAME_LENGTH_MAX || !name.bytes().all(is_allowed) {
        return Err("expected at most 64 letters, digits and characters of +=,.@_-");
    }
    Ok(name)
}
