//! The HSM of a development server, and the files through which applications find it: the PKCS#11
//! library's configuration and a shell script that exports its path.

mod library;

use std::path::{Path, PathBuf};

use strongroom_base::Secret;
use strongroom_service_cloudhsm::hsm_hosting::{DEVELOPMENT, DevelopmentHsm, Hosting};
use strongroom_store::Folder;

use self::library::Library;
use crate::BoxError;
use crate::operator;

/// The shell script with the environment variables.
pub(crate) const ENV_FILE: &str = "pkcs11.env";
const CONFIGURATION_FILE: &str = "pkcs11.toml";

/// The PIN of both the crypto user `user` and the admin `admin`. Like the credentials test/test, it
/// is not a secret.
const PIN: &str = "1234";

/// Returns the HSM settings of a development server. Created clusters get sockets in `folder`, and
/// the development HSM starts when an application connects to `socket`. Only the current user can
/// access either location.
pub(crate) fn hosting(folder: PathBuf, socket: PathBuf) -> Hosting {
    let pin = Secret::new(PIN.to_owned());
    Hosting {
        folder,
        listener: None,
        development: Some(DevelopmentHsm { socket, pin }),
    }
}

/// Writes the configuration and shell script for the HSM at `socket` to `folder`.
pub(crate) fn write_files(folder: &Folder, socket: &Path) -> Result<(), BoxError> {
    // No key is pinned: anyone who can create a socket there can already read this server's keys.
    let socket = toml::Value::from(socket.to_string_lossy().into_owned());
    let configuration = format!("[[cluster]]\nname = \"{DEVELOPMENT}\"\nsocket = {socket}\n");
    folder.remake_file(CONFIGURATION_FILE, configuration.as_bytes())?;
    let library = Library::find();
    let mut script = exports(folder.path(), &library)?;
    if let Some(advice) = library.advice {
        script += &format!("printf '%s\\n' {} >&2\n", shlex::try_quote(&advice)?);
    }
    folder.remake_file(ENV_FILE, script.as_bytes())?;
    Ok(())
}

/// Returns the shell exports for PKCS#11 programs, with instructions if the library is missing.
pub(crate) fn variables(data: &Path) -> Result<String, BoxError> {
    let library = Library::find();
    let exports = exports(data, &library)?;
    Ok(match library.advice {
        Some(advice) => format!("{exports}\n{advice}\n"),
        None => exports,
    })
}

fn exports(data: &Path, library: &Library) -> Result<String, BoxError> {
    let configuration = operator::quoted(&std::path::absolute(data)?.join(CONFIGURATION_FILE));
    let mut text = format!("export STRONGROOM_PKCS11={configuration}\n");
    if let Some(path) = library.path.as_deref().map(operator::quoted) {
        text += &format!("export STRONGROOM_PKCS11_MODULE={path}\n");
    }
    Ok(format!("{text}export STRONGROOM_PKCS11_PIN={PIN}\n"))
}
