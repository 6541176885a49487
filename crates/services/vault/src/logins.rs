//! Logins, which begin a session of STS and return its token. The mount's name does not matter: the
//! parameters select the method.

mod pods;

use std::sync::Mutex;

use strongroom_aws::query::Form;
use strongroom_aws::sigv4::{BearerScope, BearerToken};
use strongroom_aws::xml;
use strongroom_base::id::{AccountId, Region};
use strongroom_core::call::Source;
use strongroom_core::failure::Cause;
use strongroom_core::identity::{Caller, Identity, role_arn};
use strongroom_core::operation::Input;
use strongroom_core::request::{self, Run};
use strongroom_core::storage::repository::EntityName;
use strongroom_core::unsealed::Core;
use zeroize::Zeroizing;

use crate::client::{Client, Output, STS};
use crate::error::Error;
use crate::parameters::{self, Parameters};
use crate::response::Response;
use crate::tokens;

/// Has room for the longest token that STS takes. Anybody can have this much parsed.
const BODY_BYTES_MAX: usize = 24 << 10;
const DEFAULT_REGION: &str = "us-east-1";
/// The name of a role's session. Its audit records have the token's subject.
const SESSION_NAME: &str = "vault";
/// How long a session lasts. Every role allows this much.
const SESSION_SECONDS: &str = "3600";

/// What a login with a JWT cannot say itself.
#[derive(Clone, Default)]
pub struct Logins {
    /// The account of the roles that are not named by ARN.
    pub account: Option<AccountId>,
    /// The Region of the sessions' secrets and keys, by default us-east-1.
    pub region: Option<Region>,
    /// The audiences that this listener accepts besides those of the providers, and STS does not.
    pub audiences: Vec<String>,
}

/// A request to log in.
pub(crate) struct Login<'l> {
    pub id: &'l str,
    pub body: &'l [u8],
    pub source: Source,
    pub logins: &'l Logins,
}

/// The body of a login. Its JSON is not kept while the login waits, because no account's share
/// covers it.
struct Credentials {
    /// The role, or the role ID.
    name: String,
    /// The JWT, or the secret ID.
    proof: Zeroizing<String>,
    is_jwt: bool,
    warnings: Vec<String>,
}

/// Answers `auth/MOUNT/login`.
pub(crate) async fn log_in(core: &Core, request: Login<'_>) -> Result<Response, Error> {
    if request.body.len() > BODY_BYTES_MAX {
        return Err(Error::invalid("the body of a login has at most 24 KiB"));
    }
    let Credentials {
        name,
        proof,
        is_jwt,
        warnings,
    } = read(request.body)?;
    let (client, output) = match is_jwt {
        true => assume_role(core, request, &name, &proof).await?,
        false => begin_user_session(core, request, &name, &proof).await?,
    };
    // Every node must be able to open the new session.
    if let Some(nodes) = core.nodes() {
        nodes.settle_seal().await;
    }
    let output = str::from_utf8(&output).map_err(|_| Cause::Encoding("the response of STS"))?;
    let token = BearerToken {
        session_token: Some(element(output, "SessionToken")?),
        ..BearerToken::issue(
            BearerScope::Full,
            element(output, "AccessKeyId")?,
            element(output, "SecretAccessKey")?.as_bytes(),
            &client.region,
        )
    };
    let token = token.encode();
    let session = tokens::authenticate(core, token.expose(), STS, client.source, client.request_id);
    Ok(tokens::grant(&session.await?, token.expose()).with_warnings(&warnings))
}

fn read(body: &[u8]) -> Result<Credentials, Error> {
    let body = parameters::parse(body)?;
    let is_jwt = body.get("jwt").is_some();
    let known @ [name, proof] = match is_jwt {
        true => &["role", "jwt"],
        false => &["role_id", "secret_id"],
    };
    let parameters = Parameters::new(&body, known)?;
    // Clients send these as they stand in files.
    Ok(Credentials {
        name: parameters.required(name)?.trim().to_owned(),
        proof: parameters.required(proof)?.trim().to_owned().into(),
        is_jwt,
        warnings: parameters.warnings(&[]),
    })
}

/// The Kubernetes and JWT methods: the role's trust policy decides.
async fn assume_role<'c>(
    core: &'c Core,
    request: Login<'c>,
    role: &str,
    jwt: &str,
) -> Result<(Client<'c>, Output), Error> {
    let (account, arn) = find_role(core, request.logins, role)?;
    let region = match &request.logins.region {
        Some(region) => region.clone(),
        None => DEFAULT_REGION
            .parse()
            .map_err(|_| Cause::Invariant("the default Region is invalid"))?,
    };
    let client = Client {
        core,
        caller: Caller::web_identity(account, "", None),
        scope: BearerScope::Full,
        region,
        source: request.source,
        request_id: request.id,
        warnings: Mutex::default(),
    };
    let parameters = [
        ("RoleArn", arn.as_str()),
        ("RoleSessionName", SESSION_NAME),
        ("WebIdentityToken", jwt),
    ];
    let claims = pods::Claims::read(jwt);
    let run = claims.is_of_pod().then_some(pods::assume_role as Run);
    let audiences = &request.logins.audiences;
    let output = call_sts(
        &client,
        "AssumeRoleWithWebIdentity",
        run,
        &parameters,
        audiences,
    )
    .await
    .map_err(|error| claims.explain(core, account, audiences, error))?;
    Ok((client, output))
}

/// The AppRole method: the role ID is the name of an IAM user, and the secret ID is its token.
async fn begin_user_session<'c>(
    core: &'c Core,
    request: Login<'c>,
    user: &str,
    token: &str,
) -> Result<(Client<'c>, Output), Error> {
    let invalid = || {
        Error::invalid(
            "invalid role or secret ID; use the name of an IAM user, and its token from \
             `strongroom vault-token`",
        )
    };
    let client = match tokens::authenticate(core, token, STS, request.source, request.id).await {
        Err(Error::InvalidToken) => return Err(invalid()),
        client => client?,
    };
    if !matches!(&client.caller.identity, Identity::User(own) if own.record.entity.name == user) {
        return Err(invalid());
    }
    let output = call_sts(&client, "GetSessionToken", None, &[], &[]).await?;
    Ok((client, output))
}

/// Returns the account and the ARN of a role. STS denies a missing role like a forbidden one.
fn find_role(core: &Core, logins: &Logins, role: &str) -> Result<(AccountId, String), Error> {
    if role.starts_with("arn:") {
        let account = role.split(':').nth(4).and_then(|id| id.parse().ok());
        let account = account.ok_or_else(|| Error::invalid("role is not the ARN of a role"))?;
        return Ok((account, role.to_owned()));
    }
    let account = logins.account.ok_or_else(|| {
        Error::invalid("role must be an ARN, because the server's [vault] table has no account")
    })?;
    let arn = match core.records.role(&EntityName::new(account, role))? {
        // The ARN has the role's path. Another spelling must not reveal that the role exists.
        Some(found) if found.record.entity.name == role => role_arn("aws", &found.record.entity),
        _ => format!("arn:aws:iam::{account}:role/{role}"),
    };
    Ok((account, arn))
}

async fn call_sts(
    client: &Client<'_>,
    operation: &str,
    run: Option<Run>,
    parameters: &[(&str, &str)],
    audiences: &[String],
) -> Result<Output, Error> {
    let mut form = Form {
        action: operation.to_owned(),
        version: xml::STS.version.to_owned(),
        parameters: vec![("DurationSeconds".to_owned(), SESSION_SECONDS.to_owned())],
    };
    for (name, value) in parameters {
        form.parameters
            .push(((*name).to_owned(), (*value).to_owned()));
    }
    let (mut call, run) = client.prepare(STS, operation, run, Input::Form(form))?;
    call.vault_audiences = Some(audiences);
    Ok(Zeroizing::new(request::answer(&call, run).await?))
}

/// Returns the text of an element. Credentials have no character that XML escapes.
fn element<'x>(xml: &'x str, name: &str) -> Result<&'x str, Cause> {
    xml.split_once(&format!("<{name}>"))
        .and_then(|(_, rest)| rest.split('<').next())
        .ok_or(Cause::Encoding("the response of STS"))
}
