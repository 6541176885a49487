//! The variables that load code or redirect traffic. Names are in upper case, and `*` stands for any
//! text.

const PROTECTED: [&str; 8] = [
    // The loader, the C library and the session.
    "LD_* DYLD_* GLIBC_* MALLOC_CONF MALLOC_TRACE GCONV_* PATH LOCPATH NLSPATH LIBPATH HOSTALIASES \
     LOCALDOMAIN RES_OPTIONS RESOLV_* HOME TMPDIR TMP TEMP XDG_*_DIR XDG_*_DIRS TERMINFO* TERMCAP DBUS_* \
     SYSTEMD_* NOTIFY_SOCKET LISTEN_FDS LISTEN_PID CREDENTIALS_DIRECTORY GTK_* GIO_* QT_* *LIBRARY_PATH",
    // Shells.
    "BASH* SHELL SHELLOPTS ENV IFS CDPATH FPATH MODULE_PATH MAILPATH GLOBIGNORE ZDOTDIR INPUTRC HISTFILE \
     PS0 PS1 PS2 PS3 PS4 RPS1 RPS2 PROMPT PROMPT2 PROMPT3 PROMPT4 PROMPT_COMMAND RPROMPT* SPROMPT *NULLCMD",
    // Language runtimes and build tools.
    "PYTHON* PERL* RUBY* GEM_PATH BUNDLE_GEMFILE BUNDLE_PATH NODE_PATH NODE_REPL_* NPM_CONFIG_* \
     YARN_* JAVA_* CLASSPATH PHPRC PHP_INI_* LUA_* TCL* R_PROFILE* R_ENVIRON* R_LIBS* ERL_* DOTNET_* \
     CORECLR_* COMPLUS_* MONO_* GODEBUG GOFLAGS GOROOT GOPATH GOPROXY RUSTC* RUSTFLAGS CARGO_BUILD_* \
     CARGO_TARGET_* PIP_* UV_* GUNICORN_CMD_ARGS MAKEFLAGS MAKEFILES CC CXX",
    // Start scripts find their code and the options of their runtime in these.
    "*_HOME *_OPTS *JAVA_OPTIONS *JVM_OPTIONS *_VM_OPTIONS *NODE_OPTIONS BUN_OPTIONS *ERL_OPTIONS \
     *SAN_OPTIONS TAR_OPTIONS",
    // Programs that others start.
    "*EDITOR VISUAL *PAGER BROWSER *ASKPASS LESS LESSOPEN LESSCLOSE VIMINIT EXINIT *_RSH \
     RSYNC_CONNECT_PROG SSH_AUTH_SOCK",
    // git(1), "Environment variables".
    "GIT_CONFIG* GIT_SSH GIT_SSH_COMMAND GIT_SSL_* GIT_PROXY_* GIT_EXEC_PATH GIT_EXTERNAL_DIFF GIT_*DIR \
     GIT_*_DIRECTORY GIT_*_DIRECTORIES GIT_WORK_TREE GIT_INDEX_FILE GIT_ALLOW_PROTOCOL GIT_PROTOCOL_* \
     GIT_TRACE* GIT_REDIRECT_* GIT_TEST_* GIT_ATTR_* GIT_DIFFTOOL_* GIT_*_TOOL GIT_MAN_VIEWER",
    // Trust and routing.
    "HTTP_PROXY HTTPS_PROXY ALL_PROXY FTP_PROXY NO_PROXY OPENSSL_* SSL_CERT_FILE SSL_CERT_DIR \
     SSLKEYLOGFILE *_CA_BUNDLE NODE_EXTRA_CA_CERTS NODE_TLS_* KRB5* SASL_PATH GNUPGHOME",
    // The configuration of clients.
    "AWS_ENDPOINT_URL* AWS_IGNORE_* AWS_CONFIG_FILE AWS_SHARED_* AWS_PROFILE STRONGROOM_* KUBECONFIG \
     DOCKER_HOST DOCKER_CONFIG WGETRC PSQLRC VAULT_ADDR BAO_ADDR",
];
const PROTECTED_ON_WINDOWS: &str =
    "COMSPEC PATHEXT PSMODULEPATH SYSTEMROOT WINDIR USERPROFILE APPDATA LOCALAPPDATA COR_*";
/// Harmless members of the protected families.
const EXCEPTIONS: &str = "*_TOKEN *_PASSWORD *_SECRET *_USERNAME *_API_KEY *_SDK_KEY *_ID *_ENVIRONMENT \
    *_LOG_LEVEL *_LOGLEVEL *_TIMEOUT JAVA_VERSION PYTHON_VERSION RUBY_VERSION PERL_VERSION DOTNET_VERSION \
    YARN_VERSION PYTHON_ENV PYTHONUNBUFFERED PYTHONDONTWRITEBYTECODE PYTHONHASHSEED PYTHONFAULTHANDLER \
    PYTHONUTF8 PYTHONIOENCODING RUBY_GC_* RUBY_YJIT_ENABLE UV_THREADPOOL_SIZE PIP_NO_CACHE_DIR \
    PIP_DISABLE_PIP_VERSION_CHECK NPM_CONFIG_PRODUCTION DOTNET_CLI_TELEMETRY_OPTOUT DOTNET_NOLOGO \
    DOTNET_RUNNING_IN_CONTAINER";
/// Shells evaluate what is assigned to these, which is harmless only for a number.
const NUMERIC: &str = "RANDOM SRANDOM SECONDS LINENO OPTIND HISTCMD HISTSIZE SAVEHIST MAILCHECK TMOUT \
    COLUMNS LINES SHLVL UID EUID GID EGID PPID";

/// Ignores case, as curl, npm and zsh do for some names.
pub(super) fn is_protected(variable: &str, value: &[u8]) -> bool {
    if is_listed(NUMERIC, variable) {
        return !value.iter().all(u8::is_ascii_digit);
    }
    let is_member = PROTECTED.iter().any(|list| is_listed(list, variable))
        || cfg!(windows) && is_listed(PROTECTED_ON_WINDOWS, variable);
    is_member && !is_listed(EXCEPTIONS, variable)
}

/// Returns whether one of the patterns in `list`, which spaces separate, matches `variable`.
pub(crate) fn is_listed(list: &str, variable: &str) -> bool {
    let name = variable.to_ascii_uppercase();
    list.split(' ')
        .any(|pattern| match pattern.split_once('*') {
            Some((start, end)) => name.starts_with(start) && name.ends_with(end),
            None => name == pattern,
        })
}
