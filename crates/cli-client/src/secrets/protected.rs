//! The variables that load code or redirect traffic. Names are in upper case, and one `*` stands for any
//! text.

const PROTECTED: [&str; 9] = [
    // The loader, the C library and the session.
    "DYLD_* GLIBC_* MALLOC_CONF MALLOC_TRACE GCONV_* PATH LOCPATH NLSPATH LIBPATH HOSTALIASES \
     LOCALDOMAIN RES_OPTIONS RESOLV_* HOME TMPDIR TMP TEMP XDG_*_DIR XDG_*_DIRS TERMINFO* TERMCAP \
     DBUS_* SYSTEMD_* NOTIFY_SOCKET LISTEN_FDS LISTEN_PID CREDENTIALS_DIRECTORY GTK_* GIO_* \
     QT_*PATH QT_QPA_* QT_*_MODULE QT_STYLE_OVERRIDE *LIBRARY_PATH LD_PRELOAD* LD_AUDIT* \
     LD_LIBRARY_* LD_DEBUG* LD_PROFILE* LD_TRACE_* LD_*_PATH LD_DYNAMIC_WEAK LD_HWCAP_MASK \
     LD_ASSUME_KERNEL",
    // Shells.
    "BASH* SHELL SHELLOPTS IFS CDPATH FPATH MODULE_PATH MAILPATH GLOBIGNORE ZDOTDIR INPUTRC \
     HISTFILE PS0 PS1 PS2 PS3 PS4 RPS1 RPS2 PROMPT PROMPT2 PROMPT3 PROMPT4 PROMPT_COMMAND RPROMPT* \
     SPROMPT *NULLCMD",
    // Language runtimes and build tools.
    "PYTHON* PERL5* PERLLIB PERLIO* PERLDB* PERLDOC* PERL_* RUBYOPT RUBYLIB* RUBYPATH RUBYSHELL \
     RUBYGEMS_* RUBY_DEBUG* JAVA_ARGS JAVA_BIN* JAVA_CMD JAVA_COMPILER JAVA_AGENT* JAVA_*_OPTIONS \
     JAVA_OPT* JAVA_EXTRA_* JAVA_*PATH JAVA_*_DIR JAVA_*_JAR JAVA_MAIN_CLASS JAVA_DEBUG* \
     TCLLIBPATH TCL_LIBRARY TCL*_TM_PATH MONO_*PATH MONO_*OPTIONS MONO_CONFIG MONO_CFG_DIR \
     MONO_GAC_PREFIX GEM_PATH BUNDLE_GEMFILE BUNDLE_PATH NODE_PATH NODE_REPL_* NPM_CONFIG_* YARN_* \
     CLASSPATH PHPRC PHP_INI_* LUA_* R_PROFILE* R_ENVIRON* R_LIBS* ERL_* DOTNET_* CORECLR_* \
     COMPLUS_* GODEBUG GOFLAGS GOROOT GOPATH GOPROXY GOENV GOTOOLCHAIN JULIA_*_PATH GUILE_LOAD_* \
     *STARTUPASSEMBLIES RUSTC* RUSTFLAGS CARGO_BUILD_* CARGO_TARGET_* PIP_* UV_* GUNICORN_CMD_ARGS \
     MAKEFLAGS MAKEFILES CC CXX",
    // Start scripts find their code in these.
    "XDG_*_HOME *JAVA_HOME JDK_HOME JRE_HOME GRAALVM_HOME CATALINA_HOME JBOSS_HOME JETTY_HOME \
     ANT_HOME M2_HOME MAVEN_HOME GRADLE_*HOME GROOVY_HOME SCALA_HOME HADOOP_*HOME SPARK_HOME \
     FLINK_HOME MYSQL_HOME HF_HOME KAFKA_HOME ES_HOME ANDROID_*HOME ORACLE_HOME CUDA_HOME GEM_HOME \
     CARGO_HOME RUSTUP_HOME R_HOME MIX_HOME HEX_HOME COMPOSER_HOME PNPM_HOME COREPACK_HOME \
     VOLTA_HOME PM2_HOME POETRY_HOME PIPX_HOME AIRFLOW_HOME ANSIBLE_HOME HELM_*HOME JENKINS_HOME \
     CURL_HOME APP_HOME",
    // The options of runtimes, which some start scripts also evaluate.
    "*JAVA_OPTS *JVM_OPTS CATALINA_OPTS MAVEN_OPTS GRADLE_OPTS ANT_OPTS SBT_OPTS HADOOP_*_OPTS \
     SPARK_*_OPTS KAFKA_*_OPTS FZF_*_OPTS *JAVA_OPTIONS *JVM_OPTIONS *_VM_OPTIONS *NODE_OPTIONS \
     BUN_OPTIONS *ERL_OPTIONS *SAN_OPTIONS TAR_OPTIONS JDK_*_OPTIONS CCC_*_OPTIONS \
     *_COMPILER_OPTIONS",
    // Programs that others start.
    "EDITOR VISUAL GIT_*EDITOR SUDO_EDITOR SVN_EDITOR HGEDITOR CVSEDITOR KUBE_EDITOR PSQL_EDITOR \
     GH_EDITOR SOPS_EDITOR PAGER MANPAGER GIT_PAGER AWS_PAGER PSQL_*PAGER GH_PAGER BAT_PAGER \
     BROWSER *ASKPASS LESS LESSOPEN LESSCLOSE VIMINIT EXINIT *_RSH RSYNC_CONNECT_PROG \
     SSH_AUTH_SOCK",
    // git(1), "Environment variables".
    "GIT_CONFIG* GIT_SSH GIT_SSH_COMMAND GIT_SSL_* GIT_PROXY_* GIT_EXEC_PATH GIT_EXTERNAL_DIFF \
     GIT_DIR GIT_COMMON_DIR GIT_TEMPLATE_DIR GIT_NAMESPACE GIT_CURL_VERBOSE GIT_*_DIRECTORY \
     GIT_*_DIRECTORIES GIT_WORK_TREE GIT_INDEX_FILE GIT_ALLOW_PROTOCOL GIT_PROTOCOL_* GIT_TRACE* \
     GIT_REDIRECT_* GIT_TEST_* GIT_ATTR_* GIT_DIFFTOOL_* GIT_*_TOOL GIT_MAN_VIEWER",
    // Trust and routing.
    "*HTTP_PROXY *HTTPS_PROXY *GRPC_PROXY NO_PROXY *_NO_PROXY ALL_PROXY FTP_PROXY FTPS_PROXY \
     SOCKS*_PROXY WS_PROXY WSS_PROXY RSYNC_PROXY OPENSSL_* SSL_CERT_FILE SSL_CERT_DIR \
     SSLKEYLOGFILE *_CA_BUNDLE NODE_EXTRA_CA_CERTS NODE_TLS_* GRPC_DEFAULT_SSL_ROOTS_FILE_PATH \
     DENO_CERT KRB5* SASL_PATH GNUPGHOME",
    // The configuration of clients.
    "AWS_ENDPOINT_URL* AWS_IGNORE_* AWS_CONFIG_FILE AWS_SHARED_* AWS_PROFILE AWS_DEFAULT_PROFILE \
     AWS_DATA_PATH AWS_CONTAINER_*_URI AWS_EC2_METADATA_SERVICE_ENDPOINT STRONGROOM_* KUBECONFIG \
     DOCKER_HOST DOCKER_CONFIG DOCKER_CONTEXT WGETRC PSQLRC VAULT_ADDR VAULT_AGENT_ADDR \
     VAULT_PROXY_ADDR BAO_ADDR BAO_AGENT_ADDR BAO_PROXY_ADDR",
];
const PROTECTED_ON_WINDOWS: &str =
    "COMSPEC PATHEXT PSMODULEPATH SYSTEMROOT WINDIR USERPROFILE APPDATA LOCALAPPDATA COR_*";
/// Harmless members of the protected families.
const EXCEPTIONS: &str = "*_TOKEN *_PASSWORD *_SECRET *_USERNAME *_API_KEY *_ID *_ENVIRONMENT \
    *_LOG_LEVEL *_LOGLEVEL *_TIMEOUT *_API_URL *_SERVICE_URL *_SERVICE_HOST PYTHON_VERSION PERL_VERSION DOTNET_VERSION \
    YARN_VERSION PYTHON_ENV PYTHONUNBUFFERED PYTHONDONTWRITEBYTECODE PYTHONHASHSEED PYTHONFAULTHANDLER \
    PYTHONUTF8 PYTHONIOENCODING UV_THREADPOOL_SIZE PIP_NO_CACHE_DIR \
    PIP_DISABLE_PIP_VERSION_CHECK NPM_CONFIG_PRODUCTION DOTNET_CLI_TELEMETRY_OPTOUT DOTNET_NOLOGO \
    DOTNET_RUNNING_IN_CONTAINER";
/// Shells evaluate what is assigned to these, which is harmless only for a number.
const NUMERIC: &str = "RANDOM SRANDOM SECONDS LINENO OPTIND HISTCMD HISTSIZE SAVEHIST MAILCHECK TMOUT \
    COLUMNS LINES SHLVL UID EUID GID EGID PPID";

/// Ignores case, as curl, npm and zsh do for some names.
pub(super) fn is_protected(variable: &str, value: &[u8]) -> bool {
    let is_member = PROTECTED.iter().any(|list| is_listed(list, variable))
        || cfg!(windows) && is_listed(PROTECTED_ON_WINDOWS, variable);
    is_member && !is_listed(EXCEPTIONS, variable) || has_dangerous_value(variable, value)
}

/// Judges the names that programs also use for ordinary settings.
fn has_dangerous_value(variable: &str, value: &[u8]) -> bool {
    if is_listed(NUMERIC, variable) {
        !value.iter().all(u8::is_ascii_digit)
    } else if is_listed("ENV", variable) {
        // An interactive shell expands it, and runs that file.
        !value
            .iter()
            .all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(byte))
    } else if is_listed("*_OPTS", variable) {
        // Start scripts put NAME_OPTS on a command line, where @ names a file of options. Some
        // evaluate that line, with its operators and braces.
        let mut words = value.split(|byte| byte.is_ascii_whitespace() || b"'\"\\{,".contains(byte));
        value.iter().any(|byte| b"$`;|&<>\n".contains(byte))
            || words.any(|word| matches!(word, [b'-' | b'@', ..]))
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
