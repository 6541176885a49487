//! The variables that load code or redirect traffic. Names are in upper case, and one `*` stands for any
//! text.

/// Whole families are protected, because nobody can list all of their dangerous members. To accept a
/// harmless one, add it to [`EXCEPTIONS`].
const PROTECTED: [&str; 7] = [
    // The loader, the C library and the session.
    "LD_* DYLD_* GLIBC_* MALLOC_* GCONV_* PATH LOCPATH NLSPATH LIBPATH HOSTALIASES LOCALDOMAIN \
     RESOLV_* HOME TMPDIR TMP TEMP XDG_* TERMINFO* TERMCAP DBUS_* SYSTEMD_* NOTIFY_SOCKET \
     LISTEN_FDS LISTEN_PID CREDENTIALS_DIRECTORY GTK_* GIO_* QT_* *_PRELOAD *LIBRARY_PATH",
    // Shells.
    "BASH* SHELL SHELLOPTS IFS CDPATH FPATH MODULE_PATH MAILPATH GLOBIGNORE ZDOTDIR INPUTRC \
     HISTFILE PS0 PS1 PS2 PS3 PS4 RPS1 RPS2 PROMPT PROMPT2 PROMPT3 PROMPT4 PROMPT_COMMAND RPROMPT* \
     SPROMPT *NULLCMD",
    // Language runtimes and build tools.
    "PYTHON* PERL* RUBY* JAVA_* TCL* MONO_* GEM_PATH BUNDLE_GEMFILE BUNDLE_PATH NODE_PATH \
     NODE_REPL_* NPM_CONFIG_* YARN_* CLASSPATH PHPRC PHP_INI_* LUA_* R_PROFILE* R_ENVIRON* R_LIBS* \
     ERL_* DOTNET_* CORECLR_* COMPLUS_* GODEBUG GOFLAGS GOROOT GOPATH GOPROXY GOTOOLCHAIN \
     JULIA_LOAD_PATH JULIA_DEPOT_PATH GUILE_LOAD_* *STARTUPASSEMBLIES RUSTC* RUSTFLAGS \
     CARGO_BUILD_* CARGO_TARGET_* PIP_* UV_* GUNICORN_CMD_ARGS MAKEFLAGS MAKEFILES CC CXX",
    // Start scripts find their code in the first, and put the others on a command line, where even a
    // plain word can name a host or a script.
    "*_HOME *_OPTS *_OPTIONS",
    // Programs that others start.
    "*EDITOR VISUAL *PAGER BROWSER *ASKPASS LESS LESSOPEN LESSCLOSE VIMINIT EXINIT GIT_* *_RSH \
     RSYNC_CONNECT_PROG SSH_AUTH_SOCK",
    // Trust and routing.
    "HTTP_PROXY HTTPS_PROXY GRPC_PROXY NO_PROXY NO_GRPC_PROXY ALL_PROXY FTP_PROXY FTPS_PROXY \
     SOCKS_PROXY SOCKS4_PROXY SOCKS5_PROXY WS_PROXY WSS_PROXY RSYNC_PROXY GLOBAL_AGENT_*_PROXY \
     CGI_HTTP_PROXY CARGO_HTTP_PROXY OPENSSL_* SSL_CERT_FILE SSL_CERT_DIR SSLKEYLOGFILE *_CA_BUNDLE \
     NODE_EXTRA_CA_CERTS NODE_TLS_* GRPC_DEFAULT_SSL_ROOTS_FILE_PATH DENO_CERT KRB5* SASL_PATH \
     GNUPGHOME",
    // The configuration of clients.
    "AWS_ENDPOINT_URL* AWS_IGNORE_* AWS_CONFIG_FILE AWS_SHARED_* AWS_PROFILE AWS_DEFAULT_PROFILE \
     AWS_DATA_PATH AWS_CONTAINER_CREDENTIALS_*_URI AWS_EC2_METADATA_SERVICE_ENDPOINT STRONGROOM_* \
     KUBECONFIG DOCKER_HOST DOCKER_CONFIG DOCKER_CONTEXT WGETRC PSQLRC VAULT_ADDR VAULT_AGENT_ADDR \
     VAULT_PROXY_ADDR BAO_ADDR BAO_AGENT_ADDR BAO_PROXY_ADDR",
];
const PROTECTED_ON_WINDOWS: &str =
    "COMSPEC PATHEXT PSMODULEPATH SYSTEMROOT WINDIR USERPROFILE APPDATA LOCALAPPDATA COR_*";
/// Harmless members of the protected families.
const EXCEPTIONS: [&str; 4] = [
    // Credentials and settings of an application, whatever its name.
    "*_TOKEN *_PASSWORD *_SECRET *_USERNAME *_API_KEY *_CLIENT_ID *_KEY_ID *_LOG_LEVEL \
     *_LOGLEVEL *_TIMEOUT *_API_URL *_SERVICE_URL *_SERVICE_HOST",
    // Descriptions of a build and its repository.
    "GIT_*SHA GIT_*SHA1 GIT_*BRANCH GIT_*TAG GIT_*EMAIL GIT_*_DATE GIT_*MESSAGE GIT_*AUTHOR GIT_HASH \
     GIT_COMMIT GIT_COMMIT_HASH GIT_AUTHOR_NAME GIT_COMMITTER_NAME GIT_USER GIT_USER_NAME GIT_REF \
     GIT_REV GIT_REVISION GIT_VERSION GIT_URL GIT_REPO GIT_REPO_NAME GIT_REPO_URL GIT_REPO_DIR \
     GIT_REPOSITORY GIT_SSH_KEY GIT_*_ID",
    // Settings of runtimes.
    "PYTHON_VERSION PERL_VERSION RUBY_VERSION JAVA_VERSION DOTNET_VERSION YARN_VERSION PYTHON_ENV \
     RUBY_ENV PYTHON_ENVIRONMENT DOTNET_ENVIRONMENT PYTHONUNBUFFERED PYTHONDONTWRITEBYTECODE \
     PYTHONHASHSEED PYTHONFAULTHANDLER PYTHONUTF8 PYTHONIOENCODING RUBY_YJIT_ENABLE \
     MALLOC_ARENA_MAX UV_THREADPOOL_SIZE PIP_NO_CACHE_DIR PIP_DISABLE_PIP_VERSION_CHECK \
     NPM_CONFIG_PRODUCTION DOTNET_CLI_TELEMETRY_OPTOUT DOTNET_NOLOGO DOTNET_RUNNING_IN_CONTAINER",
    // Names that only resemble a family.
    "DB_OPTIONS *_DB_OPTIONS DATABASE_OPTIONS *X_FRAME_OPTIONS *HSTS_PRELOAD LD_SDK_KEY URL_HOME \
     LD_CLIENT_SIDE_ID ONCALL_PAGER",
];
/// Shells evaluate what is assigned to these, which is harmless only for a number.
const NUMERIC: &str = "RANDOM SRANDOM SECONDS LINENO OPTIND HISTCMD HISTSIZE SAVEHIST MAILCHECK TMOUT \
    COLUMNS LINES SHLVL UID EUID GID EGID PPID";

/// Ignores case, as curl, npm and zsh do for some names.
pub(super) fn is_protected(variable: &str, value: &[u8]) -> bool {
    let is_member = PROTECTED.iter().any(|list| is_listed(list, variable))
        || cfg!(windows) && is_listed(PROTECTED_ON_WINDOWS, variable);
    let is_exception = EXCEPTIONS.iter().any(|list| is_listed(list, variable));
    is_member && !is_exception || has_dangerous_value(variable, value)
}

/// Judges the names that programs also use for ordinary settings.
fn has_dangerous_value(variable: &str, value: &[u8]) -> bool {
    if is_listed(NUMERIC, variable) {
        !value.iter().all(u8::is_ascii_digit)
    } else if is_listed("ENV GOENV", variable) {
        // An interactive shell runs the file that the first names, and Go reads settings from the other.
        !value
            .iter()
            .all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(byte))
    } else {
        false
    }
}

/// Returns whether one of the patterns in `list`, which spaces separate, matches `variable`.
pub(crate) fn is_listed(list: &str, variable: &str) -> bool {
    let name = variable.to_ascii_uppercase();
    list.split(' ')
        .any(|pattern| match pattern.split_once('*') {
            Some((start, end)) => {
                debug_assert!(!end.contains('*'), "{pattern} would match nothing");
                name.starts_with(start) && name.ends_with(end)
            }
            None => name == pattern,
        })
}
