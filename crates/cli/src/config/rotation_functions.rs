//! The `[[rotation]]` tables of the configuration, and the `--rotation` option of `strongroom dev`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Deserialize;
use strongroom_base::Secret;
use strongroom_http_client::{Endpoint, roots};
use strongroom_service_secretsmanager::rotation_functions::{FunctionOptions, RotationFunctions};

use crate::BoxError;
use crate::config::delivery::read_secret;
use crate::config::paths::place_file;
use crate::config::secret_source::kms::is_here;
use crate::input::{self, fields};

/// A function that rotates secrets.
#[derive(Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Function {
    /// The ARN by which callers name it.
    #[serde(deserialize_with = "fields::trimmed")]
    pub(crate) function: String,
    url: String,
    /// The name in the request path, instead of the one in the ARN.
    #[serde(default, deserialize_with = "fields::optional")]
    name: Option<String>,
    /// A file with the bearer token that the server presents.
    token_file: Option<PathBuf>,
    /// PEM certificates to trust instead of the system's.
    pub(crate) ca: Option<PathBuf>,
    timeout_seconds: Option<u64>,
}

#[derive(clap::Args)]
pub(crate) struct RotationArguments {
    /// Add a secret rotation function, by Lambda ARN and runner URL; may be repeated
    #[arg(long, value_name = "ARN=URL", value_parser = parse_option)]
    rotation: Vec<Function>,
    /// A file with the bearer token that the server presents to rotation functions
    #[arg(long, value_name = "FILE", requires = "rotation")]
    rotation_token_file: Option<PathBuf>,
}

impl RotationArguments {
    /// Returns the functions on the command line.
    pub(crate) fn open(&self) -> Result<RotationFunctions, BoxError> {
        let mut functions = self.rotation.clone();
        for function in &mut functions {
            function.token_file.clone_from(&self.rotation_token_file);
        }
        open(&functions)
    }
}

impl Function {
    /// Resolves relative paths against `folder`.
    pub(crate) fn place(&mut self, folder: &Path) -> Result<(), BoxError> {
        if let Some(file) = &mut self.token_file {
            place_file(folder, "[[rotation]] token_file", file)?;
        }
        if let Some(file) = &mut self.ca {
            place_file(folder, "[[rotation]] ca", file)?;
        }
        Ok(())
    }

    fn options(&self) -> Result<FunctionOptions, BoxError> {
        let uri = input::url(&self.url)?;
        if uri
            .authority()
            .is_some_and(|authority| authority.as_str().contains('@'))
        {
            return Err("the URL must not contain credentials; use token_file".into());
        }
        let is_plain = uri.scheme_str() == Some("http");
        if is_plain && !is_here(uri.host().unwrap_or_default()) {
            return Err("the URL must use https unless the runner is on this machine".into());
        }
        if is_plain && self.ca.is_some() {
            return Err("ca needs an https URL".into());
        }
        let token = self
            .token_file
            .as_deref()
            .map(|file| read_secret(file, "the file named by token_file"));
        Ok(FunctionOptions {
            arn: self.function.clone(),
            endpoint: Endpoint::new(uri, self.ca.as_deref().map(roots).transpose()?)?,
            name: self.name.clone(),
            token: token
                .transpose()?
                .map(|token| Secret::new(token.expose().as_bytes().to_vec())),
            timeout: self.timeout_seconds.map(Duration::from_secs),
        })
    }
}

/// Checks the functions and reads their files. Nothing is sent.
pub(crate) fn open(configured: &[Function]) -> Result<RotationFunctions, BoxError> {
    let mut functions = RotationFunctions::default();
    for one in configured {
        let added = one
            .options()
            .and_then(|options| Ok(functions.add(options)?));
        added.map_err(|error| format!("rotation function {:?}: {error}", one.function))?;
    }
    Ok(functions)
}

fn parse_option(text: &str) -> Result<Function, &'static str> {
    let (arn, url) = text.split_once('=').ok_or("expected ARN=URL")?;
    Ok(Function {
        function: input::identifier(arn)?,
        url: url.to_owned(),
        ..Function::default()
    })
}
