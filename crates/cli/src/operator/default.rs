//! The server of an operator command without `--config` or `--data`. It follows the selection of
//! the API commands, so that a development folder never stands in for another server.

use std::io::{self, IsTerminal};
use std::net::IpAddr;
use std::path::Path;
use std::sync::{LazyLock, Once};

use http::Uri;
use strongroom_http_client::certificates;
use strongroom_server::server::x509::Parsed;
use strongroom_store::{Folder, Kind};

use super::{DATA, open};
use crate::api_client::{Selected, credentials_of_environment, development_endpoint};
use crate::{BoxError, config, input, output, package};

pub(super) static DEFAULT: LazyLock<Choice> = LazyLock::new(Choice::make);

pub(super) struct Choice {
    /// The package's configuration, or `None` for the folder [`DATA`].
    pub(super) config: Option<&'static Path>,
    /// The selected server, if it is not the chosen one.
    pub(super) other: Option<Selected>,
    is_development: bool,
    needs_notice: bool,
}

impl Choice {
    fn make() -> Self {
        let packaged = package::default_config()
            .map(Path::new)
            .filter(|file| file.exists());
        let has_folder = Path::new(DATA).symlink_metadata().is_ok();
        let is_development = Folder::check(Path::new(DATA), Kind::Dev).is_ok();
        let folder = Self {
            config: None,
            other: None,
            is_development,
            needs_notice: has_folder,
        };
        let package = Self {
            config: packaged,
            other: None,
            is_development: false,
            // A timer would mail the notice each day, although there is no other server to mean.
            needs_notice: has_folder || io::stderr().is_terminal(),
        };
        match (Selected::find(), packaged) {
            (selected, Some(config)) if !has_folder => Self {
                other: selected.filter(|selected| !may_serve(config, selected)),
                ..package
            },
            (Some(selected), _) if is_development => {
                if is_development_server(&selected) {
                    Self {
                        needs_notice: false,
                        ..folder
                    }
                } else if packaged.is_some_and(|config| may_serve(config, &selected)) {
                    package
                } else {
                    Self {
                        other: Some(selected),
                        ..folder
                    }
                }
            }
            _ => folder,
        }
    }

    /// Names the server once, or refuses the development server while another is selected.
    pub(super) fn announce(&self) -> Result<(), BoxError> {
        static NOTICE: Once = Once::new();
        let server = match (self.config, self.is_development) {
            (Some(config), _) => format!("the server of {}", config.display()),
            (None, true) => format!("the development server in ./{DATA}"),
            (None, false) => format!("the server in ./{DATA}"),
        };
        let notice = match &self.other {
            Some(Selected { endpoint, is_login }) => {
                let source = if *is_login { "login" } else { "environment" };
                if self.is_development {
                    return Err(format!(
                        "your {source} selects {endpoint}, not {server}\n  run this command on the \
                         server's machine with --config FILE, or pass --data {DATA}"
                    )
                    .into());
                }
                format!("warning: using {server}, although your {source} selects {endpoint}")
            }
            None if self.needs_notice => format!("using {server}"),
            None => return Ok(()),
        };
        NOTICE.call_once(|| output::note(&format!("strongroom: {notice}")));
        Ok(())
    }
}

fn is_development_server(selected: &Selected) -> bool {
    let own = development_endpoint().unwrap_or_default();
    let (Ok(own), Ok(url)) = (input::url(&own), input::url(&selected.endpoint)) else {
        return false;
    };
    let is_same_host = own.host() == url.host() || (is_loopback(&own) && is_loopback(&url));
    // Another server may have taken the port of a stopped one.
    let is_certain = || {
        credentials_of_environment().is_some_and(|key| key.secret_access_key.matches(b"test"))
            || matches!(open(Path::new(DATA)), Ok(Ok(_)))
    };
    is_same_host && own.scheme() == url.scheme() && own.port_u16() == url.port_u16() && is_certain()
}

/// Returns false if the port or certificate of `config` shows that `selected` is another server.
fn may_serve(config: &Path, selected: &Selected) -> bool {
    let (Ok(config), Ok(url)) = (config::read(config), input::url(&selected.endpoint)) else {
        return true;
    };
    if is_loopback(&url) {
        return url
            .port_u16()
            .is_none_or(|port| port == config.listen.port());
    }
    let chain = config
        .tls
        .as_ref()
        .and_then(|tls| certificates(&tls.certificate).ok())
        .unwrap_or_default();
    chain
        .first()
        .and_then(Parsed::new)
        .is_none_or(|own| own.covers(host(&url)))
}

fn host(url: &Uri) -> &str {
    url.host().unwrap_or_default().trim_matches(['[', ']'])
}

fn is_loopback(url: &Uri) -> bool {
    host(url).eq_ignore_ascii_case("localhost")
        || host(url)
            .parse()
            .is_ok_and(|address: IpAddr| address.is_loopback() || address.is_unspecified())
}
