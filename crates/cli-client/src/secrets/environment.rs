//! Turns secrets into environment variables. The author of a secret chooses the names of its fields,
//! so the variables that load code or redirect a program need the user's consent.

use std::collections::BTreeMap;

use strongroom_base::Secret;

use super::Content;
use crate::Failed;
use crate::table::printable;

/// Names in upper case, in which `*` stands for any beginning or end.
const PROTECTED: [&str; 6] = [
    // The loader, the C library and the session.
    "LD_* DYLD_* GLIBC_* MALLOC_* GCONV_* PATH LOCPATH NLSPATH LIBPATH TZDIR HOSTALIASES LOCALDOMAIN \
     RESOLV_* HOME TMPDIR TMP TEMP XDG_* LANG LANGUAGE LC_* TERMINFO* TERMCAP DBUS_* SYSTEMD_* \
     NOTIFY_SOCKET LISTEN_FDS LISTEN_PID CREDENTIALS_DIRECTORY GTK_* GIO_* QT_* *_PRELOAD *LIBRARY_PATH",
    // Shells. They evaluate a value that is assigned to one of their numeric variables.
    "BASH* SHELL SHELLOPTS ENV IFS CDPATH FPATH MODULE_PATH MAILPATH MAILCHECK GLOBIGNORE ZDOTDIR INPUTRC \
     PS0 PS1 PS2 PS3 PS4 RPS1 RPS2 PROMPT PROMPT2 PROMPT3 PROMPT4 PROMPT_COMMAND RPROMPT* SPROMPT *NULLCMD \
     RANDOM SRANDOM SECONDS LINENO OPTIND HISTCMD HISTFILE HISTSIZE SAVEHIST TMOUT COLUMNS LINES SHLVL \
     UID EUID GID EGID PPID",
    // Language runtimes and build tools.
    "PYTHON* PERL* RUBY* GEM_HOME GEM_PATH BUNDLE_GEMFILE BUNDLE_PATH NODE_PATH NODE_REPL_* NPM_CONFIG_* \
     YARN_* JAVA_* CLASSPATH PHPRC PHP_INI_* LUA_* TCL* R_PROFILE* R_ENVIRON* R_LIBS* ERL_* DOTNET_* \
     CORECLR_* COMPLUS_* MONO_* GODEBUG GOFLAGS GOROOT GOPATH GOPROXY RUSTC* RUSTFLAGS CARGO_BUILD_* \
     CARGO_TARGET_* PIP_* UV_* GUNICORN_CMD_ARGS MAKEFLAGS MAKEFILES CC CXX *_HOME *_OPTS *_OPTIONS",
    // Programs that others start.
    "*EDITOR VISUAL *PAGER BROWSER *ASKPASS LESS LESSOPEN LESSCLOSE VIMINIT EXINIT GIT_* *_RSH \
     RSYNC_CONNECT_PROG SSH_AUTH_SOCK",
    // Trust and routing.
    "HTTP_PROXY HTTPS_PROXY ALL_PROXY FTP_PROXY NO_PROXY OPENSSL_* SSL_CERT_FILE SSL_CERT_DIR \
     SSLKEYLOGFILE *_CA_BUNDLE NODE_EXTRA_CA_CERTS NODE_TLS_* KRB5* SASL_PATH GNUPGHOME",
    // The configuration of clients.
    "AWS_ENDPOINT_URL* AWS_IGNORE_* AWS_CONFIG_FILE AWS_SHARED_* AWS_PROFILE STRONGROOM_* KUBECONFIG \
     DOCKER_HOST DOCKER_CONFIG WGETRC PSQLRC VAULT_ADDR BAO_ADDR",
];

/// The variables that secrets set.
pub(crate) struct Environment<'a> {
    allowed: &'a [String],
    pub(crate) variables: BTreeMap<String, Secret<String>>,
}

impl<'a> Environment<'a> {
    /// `allowed` has the protected variables that secrets may set.
    pub(crate) fn new(allowed: &'a [String]) -> Self {
        Self {
            allowed,
            variables: BTreeMap::new(),
        }
    }

    /// Sets a variable for each field of a JSON object, or one for any other value: `shop/api-key`
    /// becomes `API_KEY`.
    pub(crate) fn add_secret(&mut self, name: &str, content: &Content) -> Result<(), Failed> {
        match content.fields() {
            Some(fields) => self.add_all(name, &fields),
            None => self.add(
                name,
                &name.rsplit('/').next().unwrap_or(name).to_ascii_uppercase(),
                content,
            ),
        }
    }

    /// Sets a variable for each named value of `origin`, a secret or a prefix.
    pub(crate) fn add_all(
        &mut self,
        origin: &str,
        values: &[(String, Content)],
    ) -> Result<(), Failed> {
        values
            .iter()
            .try_for_each(|(name, content)| self.add(origin, name, content))
    }

    /// Sets a variable that the user has named, even a protected one.
    pub(crate) fn set(
        &mut self,
        origin: &str,
        variable: &str,
        content: &Content,
    ) -> Result<(), Failed> {
        let value = content.text().filter(|text| !text.contains('\0'));
        let value = value.ok_or_else(|| {
            format!(
                "{origin}: the variable {variable} cannot hold binary data; for a secret, use `strongroom \
             secret get`, or export JSON"
            )
        })?;
        match self
            .variables
            .insert(variable.to_owned(), Secret::new(value.to_owned()))
        {
            Some(_) => Err(format!(
                "{origin}: {variable} would be set twice; rename one of the secrets or fields"
            )
            .into()),
            None => Ok(()),
        }
    }

    fn add(&mut self, origin: &str, name: &str, content: &Content) -> Result<(), Failed> {
        let variable = match is_variable(name) {
            true => name.to_owned(),
            false => name.replace(['/', '-', '.', ' '], "_").to_ascii_uppercase(),
        };
        if !is_variable(&variable) {
            return Err(printable(&format!(
                "{origin}: \"{name}\" cannot be the name of a variable; rename it"
            ))
            .into());
        }
        if is_protected(&variable) && !self.allowed.contains(&variable) {
            return Err(format!(
                "{origin} would set {variable}, which can control a program\n  \
                 if you trust everyone who can write the secret, pass --allow {variable}"
            )
            .into());
        }
        self.set(origin, &variable, content)
    }
}

/// Returns whether a shell accepts `name` for a variable.
pub(crate) fn is_variable(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Ignores case, as curl, npm and zsh do for some names.
fn is_protected(variable: &str) -> bool {
    let name = variable.to_ascii_uppercase();
    PROTECTED
        .iter()
        .flat_map(|group| group.split(' '))
        .any(|pattern| match pattern.split_once('*') {
            Some((start, end)) => name.starts_with(start) && name.ends_with(end),
            None => name == pattern,
        })
}
