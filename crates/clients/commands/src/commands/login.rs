//! `strongroom login`, `logout` and `credentials`: single sign-on for the command line.

use std::io::{self, IsTerminal};
use std::path::{self, Path};
use std::process::Stdio;

use strongroom_aws::strongroom::sign_in::{Offer, PATH, Settings};
use strongroom_base::Secret;
use strongroom_credentials::login::Login;
use strongroom_credentials::profile::Profile;
use strongroom_http_client::exchange::encode;

use crate::api_client::{
    Api, Destination, credentials_of_environment, element, redirecting_variable, variable,
};
use crate::sign_in::exchange::Peer;
use crate::sign_in::flow;
use crate::table::printable;
use crate::{BoxError, output, platform};

const PROFILE_NAME: &str = "strongroom";

#[derive(clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    api: Api,
    /// The name or ARN of the role; asks if several are offered to you
    #[arg(long)]
    role: Option<String>,
    /// Print the provider's URL without opening a browser
    #[arg(long)]
    no_browser: bool,
    /// Receive the provider's redirect at this port of 127.0.0.1; defaults to the server's login_port, or a free port
    #[arg(long)]
    port: Option<u16>,
    /// End the session after this time; defaults to the role's maximum
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(i64).range(900..=43_200))]
    duration_seconds: Option<i64>,
}

#[derive(clap::Args)]
pub struct LogoutArguments {
    /// Delete only the session of this server [default: those of all servers]
    #[arg(long, value_name = "URL")]
    endpoint_url: Option<String>,
    /// Delete only the session of this profile's server
    #[arg(long, value_name = "NAME", conflicts_with = "endpoint_url")]
    profile: Option<String>,
}

#[derive(clap::Args)]
pub struct ProcessArguments {
    /// The endpoint that the credentials are for; a login to another one is refused
    #[arg(long, value_name = "URL")]
    endpoint_url: String,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let destination = Destination::find(&arguments.api.options)?;
    let runtime = tokio::runtime::Runtime::new()?;
    let login = runtime.block_on(sign_in(arguments, destination))?;
    login.save()?;
    let (arn, expiration) = (printable(&login.arn), login.expiration);
    output::print(&format!("Signed in as {arn} until {expiration}\n"))?;
    suggest_profile(&login);
    if credentials_of_environment().is_some() {
        let unset = match cfg!(windows) {
            true => {
                "$env:AWS_ACCESS_KEY_ID = $env:AWS_SECRET_ACCESS_KEY = $env:AWS_SESSION_TOKEN = $null"
            }
            false => "unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_SESSION_TOKEN",
        };
        output::note(&format!(
            "strongroom: the credentials in your environment override this login; run: {unset}"
        ));
    }
    if variable("AWS_WEB_IDENTITY_TOKEN_FILE").is_some() {
        output::note(
            "strongroom: with an endpoint, AWS_WEB_IDENTITY_TOKEN_FILE overrides this login; unset it",
        );
    }
    Ok(())
}

/// Prints a profile for the AWS CLI, under a name that no other server's profile has.
fn suggest_profile(login: &Login) {
    let (endpoint, region) = (&login.endpoint, &login.region);
    let usual = Profile::load(PROFILE_NAME)
        .ok()
        .and_then(|it| it.endpoint("kms"));
    let name = match usual.is_some_and(|url| !login.is_for(&url)) {
        true => {
            let host = endpoint.rsplit("//").next().unwrap_or_default();
            let host = host.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
            format!("{PROFILE_NAME}-{host}")
        }
        false => PROFILE_NAME.to_owned(),
    };
    let ca = login.ca.as_ref().map(|ca| format!("\nca_bundle = {ca}"));
    output::note(&format!(
        "\nFor the AWS CLI, add this to ~/.aws/config and pass --profile {name}:\n\n\
         [profile {name}]\n\
         credential_process = strongroom credentials --endpoint-url {endpoint}\n\
         endpoint_url = {endpoint}\n\
         services = {name}\n\
         region = {region}{}\n\
         [services {name}]\n\
         sts =\n  endpoint_url = {endpoint}\n",
        ca.unwrap_or_default()
    ));
}

pub(crate) fn logout(arguments: &LogoutArguments) -> Result<(), BoxError> {
    let of_profile = arguments.profile.as_deref().map(|name| {
        let endpoint = Profile::load(name)?.endpoint("kms");
        endpoint.ok_or_else(|| BoxError::from(format!("the profile {name} names no server")))
    });
    let endpoint = of_profile
        .transpose()?
        .or_else(|| arguments.endpoint_url.clone());
    let text = match Login::delete(endpoint.as_deref())? {
        true if endpoint.is_none() => {
            "Signed out of all servers. Copies of the credentials stay valid until they expire.\n"
        }
        true => "Signed out. Copies of the credentials stay valid until they expire.\n",
        false => "You are not signed in.\n",
    };
    Ok(output::print(text)?)
}

pub(crate) fn print_credentials(arguments: &ProcessArguments) -> Result<(), BoxError> {
    let login = Login::load(Some(&arguments.endpoint_url))?
        .ok_or("you are not signed in; run `strongroom login`")?;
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

async fn sign_in(arguments: &Arguments, destination: Destination) -> Result<Login, BoxError> {
    let url = format!("{}{PATH}", destination.endpoint);
    let response = peer(&destination).send(&url, None).await?;
    let settings: Settings = serde_json::from_slice(response.body()).map_err(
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
    let port = arguments.port.or(settings.login_port).unwrap_or(0);
    let offer = flow::authenticate(destination.ca.as_deref(), &url, port, show).await?;
    let role = match named {
        Some(role) => role,
        None => choose_role(&offer)?,
    };
    let terms = offer.roles.iter().find(|terms| terms.arn == role);
    let terms = terms.ok_or("the server no longer offers this role")?;
    let seconds = arguments.duration_seconds.unwrap_or(terms.seconds);
    assume_role(destination, role, seconds, &offer).await
}

fn peer(destination: &Destination) -> Peer<'_> {
    Peer::Server(destination.ca.as_deref())
}

fn open_browser(url: &str) {
    let (program, arguments) = platform::BROWSER;
    let started = tokio::process::Command::new(program)
        .args(arguments)
        .arg(url)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn();
    if let Err(error) = started {
        output::note(&format!(
            "strongroom: cannot run {program} ({error}); open the URL yourself"
        ));
    }
}

fn find_role<'s>(settings: &'s Settings, name: &str) -> Result<&'s str, BoxError> {
    let all: Vec<&str> = settings
        .roles
        .iter()
        .map(|role| role.arn.as_str())
        .collect();
    let mut found = settings
        .roles
        .iter()
        .filter(|role| role.arn == name || role.name() == name);
    match (found.next(), found.next()) {
        (Some(role), None) => Ok(&role.arn),
        _ => Err(format!(
            "--role must name exactly one of these roles:\n{}",
            list(&all)
        )
        .into()),
    }
}

fn choose_role(offer: &Offer) -> Result<&str, BoxError> {
    if let Some(refusal) = &offer.refusal {
        return Err(printable(refusal).into());
    }
    let offered = offer.roles.iter().filter(|role| role.is_offered);
    let roles: Vec<&str> = offered.map(|role| role.arn.as_str()).collect();
    if let [only] = roles.as_slice() {
        return Ok(*only);
    }
    if !io::stdin().is_terminal() {
        return Err(format!("pass --role with one of these roles:\n{}", list(&roles)).into());
    }
    output::note(&format!("{}\nEnter the number of a role:", list(&roles)));
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    let number = answer.trim().parse::<usize>().ok();
    let role = number.and_then(|number| roles.get(number.checked_sub(1)?));
    role.copied()
        .ok_or_else(|| "no role has this number".into())
}

fn list(roles: &[&str]) -> String {
    let lines: Vec<String> = roles
        .iter()
        .enumerate()
        .map(|(index, role)| format!("  {}. {}", index + 1, printable(role)))
        .collect();
    lines.join("\n")
}

async fn assume_role(
    destination: Destination,
    role: &str,
    seconds: i64,
    offer: &Offer,
) -> Result<Login, BoxError> {
    let seconds = seconds.to_string();
    let form = [
        ("Action", "AssumeRoleWithWebIdentity"),
        ("Version", "2011-06-15"),
        ("RoleArn", role),
        ("DurationSeconds", seconds.as_str()),
        ("RoleSessionName", offer.session_name.as_str()),
        ("WebIdentityToken", offer.token.as_str()),
    ];
    let url = format!("{}/", destination.endpoint);
    let response = peer(&destination).send(&url, Some(&encode(&form))).await?;
    let body = str::from_utf8(response.body()).unwrap_or_default();
    if !response.status().is_success() {
        let status = response.status();
        let reason = element(body, "Message").unwrap_or_else(|_| format!("HTTP status {status}"));
        return Err(printable(&format!("cannot assume {role}: {reason}")).into());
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

fn absolute(file: &Path) -> Result<String, BoxError> {
    let text = path::absolute(file)?.into_os_string().into_string();
    text.map_err(|_| "the path of the CA certificate is not UTF-8".into())
}
