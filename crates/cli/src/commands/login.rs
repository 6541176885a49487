//! `strongroom login`, `logout` and `credentials`: single sign-on for the command line.

use std::io::{self, IsTerminal};
use std::path::{self, Path};
use std::process::Stdio;

use strongroom_base::Secret;
use strongroom_server::http::sign_in::PATH;

use crate::customer::{Api, Destination, credentials_of_environment, redirecting_variable};
use crate::login::Login;
use crate::login::exchange::Peer;
use crate::login::provider::{self, IdToken};
use crate::sign_in::{Role, SignIn};
use crate::table::printable;
use crate::{Failed, output, server};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(flatten)]
    api: Api,
    /// The name or ARN of the role; asks if several are offered to you
    #[arg(long)]
    role: Option<String>,
    /// Print the provider's URL without opening a browser
    #[arg(long)]
    no_browser: bool,
    /// Receive the provider's redirect at this port of 127.0.0.1; defaults to a free port
    #[arg(long)]
    port: Option<u16>,
}

#[derive(clap::Args)]
pub(crate) struct ProcessArguments {
    /// The endpoint that the credentials are for; a login to another one is refused
    #[arg(long, value_name = "URL")]
    endpoint_url: String,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failed> {
    // A damaged file is about to be replaced.
    let previous = Login::load().ok().flatten();
    let destination = Destination::find(&arguments.api, previous.as_ref())?;
    let login = server::block_on(sign_in(arguments, destination))?;
    login.save()?;
    let (arn, expiration) = (printable(&login.arn), login.expiration);
    output::print(&format!("Signed in as {arn} until {expiration}\n"))?;
    let (endpoint, region) = (&login.endpoint, &login.region);
    let ca = login.ca.as_ref().map(|ca| format!("\nca_bundle = {ca}"));
    output::note(&format!(
        "\nFor the AWS CLI, add this to ~/.aws/config and pass --profile strongroom:\n\n\
         [profile strongroom]\n\
         credential_process = strongroom credentials --endpoint-url {endpoint}\n\
         endpoint_url = {endpoint}\n\
         region = {region}{}\n",
        ca.unwrap_or_default()
    ));
    if credentials_of_environment().is_some() {
        output::note(
            "strongroom: the credentials in your environment override this login; \
             run: unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_SESSION_TOKEN",
        );
    }
    Ok(())
}

pub(crate) fn logout() -> Result<(), Failed> {
    let text = match Login::delete()? {
        true => "Signed out. Copies of the credentials stay valid until they expire.\n",
        false => "You are not signed in.\n",
    };
    Ok(output::print(text)?)
}

pub(crate) fn print_credentials(arguments: &ProcessArguments) -> Result<(), Failed> {
    let login = Login::load()?.ok_or("you are not signed in; run `strongroom login`")?;
    let endpoint = &login.endpoint;
    if !login.is_for(&arguments.endpoint_url) {
        return Err(format!(
            "your login is for {endpoint}; run `strongroom login` with this profile's endpoint"
        )
        .into());
    }
    if let Some(name) = redirecting_variable(&login) {
        return Err(format!(
            "your login is for {endpoint}, but {name} selects another endpoint; unset it"
        )
        .into());
    }
    login.check_expiration()?;
    let line = Secret::new(format!("{}\n", login.process_credentials()));
    Ok(output::print(line.expose())?)
}

async fn sign_in(arguments: &Arguments, destination: Destination) -> Result<Login, Failed> {
    let url = format!("{}{PATH}", destination.endpoint);
    let response = peer(&destination).send(&url, &[]).await?;
    let settings: SignIn = serde_json::from_slice(response.body()).map_err(
        |_| "the server offers no single sign-on; check the endpoint, or configure [oidc.sign_in]",
    )?;
    let named = arguments
        .role
        .as_deref()
        .map(|name| find_role(&settings, name));
    let named = named.transpose()?;
    let show = |url: &str| {
        let (endpoint, shown) = (&destination.endpoint, printable(url));
        output::note(&format!("To sign in to {endpoint}, open:\n{shown}"));
        if !arguments.no_browser {
            open_browser(url);
        }
    };
    let token = provider::authenticate(&settings, arguments.port.unwrap_or(0), show).await?;
    let role = match named {
        Some(role) => role,
        None => choose_role(&token.roles(&settings))?,
    };
    assume_role(destination, role, &token).await
}

fn peer(destination: &Destination) -> Peer<'_> {
    Peer {
        name: "the server",
        ca: destination.ca.as_deref(),
    }
}

fn open_browser(url: &str) {
    let started = tokio::process::Command::new("xdg-open")
        .arg(url)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn();
    if let Err(error) = started {
        output::note(&format!(
            "strongroom: cannot run xdg-open ({error}); open the URL yourself"
        ));
    }
}

fn find_role<'s>(settings: &'s SignIn, name: &str) -> Result<&'s Role, Failed> {
    let all: Vec<&Role> = settings.roles.iter().collect();
    let mut found = all
        .iter()
        .copied()
        .filter(|role| role.arn == name || role.name() == name);
    match (found.next(), found.next()) {
        (Some(role), None) => Ok(role),
        _ => Err(format!(
            "--role must name exactly one of these roles:\n{}",
            list(&all)
        )
        .into()),
    }
}

fn choose_role<'s>(roles: &[&'s Role]) -> Result<&'s Role, Failed> {
    match roles {
        [] => return Err("no role is offered to your groups; ask an administrator".into()),
        [only] => return Ok(*only),
        _ => {}
    }
    if !io::stdin().is_terminal() {
        return Err(format!("pass --role with one of these roles:\n{}", list(roles)).into());
    }
    output::note(&format!("{}\nEnter the number of a role:", list(roles)));
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    let number = answer.trim().parse::<usize>().ok();
    let role = number.and_then(|number| roles.get(number.checked_sub(1)?));
    role.copied()
        .ok_or_else(|| "no role has this number".into())
}

fn list(roles: &[&Role]) -> String {
    let lines: Vec<String> = roles
        .iter()
        .enumerate()
        .map(|(index, role)| format!("  {}. {}", index + 1, printable(&role.arn)))
        .collect();
    lines.join("\n")
}

async fn assume_role(
    destination: Destination,
    role: &Role,
    token: &IdToken,
) -> Result<Login, Failed> {
    let name = token.session_name();
    let form = [
        ("Action", "AssumeRoleWithWebIdentity"),
        ("Version", "2011-06-15"),
        ("RoleArn", role.arn.as_str()),
        ("RoleSessionName", name.as_str()),
        ("WebIdentityToken", token.text.expose().as_str()),
    ];
    let url = format!("{}/", destination.endpoint);
    let response = peer(&destination).send(&url, &form).await?;
    let body = str::from_utf8(response.body()).unwrap_or_default();
    if !response.status().is_success() {
        let status = response.status();
        let reason = element(body, "Message").unwrap_or_else(|_| format!("HTTP status {status}"));
        return Err(printable(&format!("cannot assume {}: {reason}", role.arn)).into());
    }
    Ok(Login {
        ca: destination.ca.as_deref().map(absolute).transpose()?,
        endpoint: destination.endpoint,
        region: destination.region.to_string(),
        arn: element(body, "Arn")?,
        access_key_id: element(body, "AccessKeyId")?,
        secret_access_key: Secret::new(element(body, "SecretAccessKey")?),
        session_token: Secret::new(element(body, "SessionToken")?),
        expiration: element(body, "Expiration")?.parse()?,
    })
}

/// Returns the text of an element. Credentials and session ARNs contain nothing that XML escapes.
fn element(xml: &str, name: &str) -> Result<String, Failed> {
    let rest = xml.split_once(&format!("<{name}>"));
    let text = rest.and_then(|(_, rest)| rest.split('<').next());
    let text = text.ok_or_else(|| format!("the server's response has no {name}"))?;
    Ok(text.to_owned())
}

fn absolute(file: &Path) -> Result<String, Failed> {
    let text = path::absolute(file)?.into_os_string().into_string();
    text.map_err(|_| "the path of the CA certificate is not UTF-8".into())
}
