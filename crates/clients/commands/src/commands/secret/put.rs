//! `strongroom secret put`.

use std::io::{self, IsTerminal};
use std::path::PathBuf;
use std::time::Duration;

use serde_json::{Value, json};
use strongroom_base::{Env, Secret};

use super::Target;
use crate::confirmation::Confirmation;
use crate::json::text;
use crate::secrets::transfer::{describe_size, read_value};
use crate::secrets::{
    self, BYTE_ORDER_MARK, Content, NAME_RULE, Secrets, check_key, fields, with_version,
};
use crate::table::printable;
use crate::{BoxError, input, output};

/// An attempt fails only if another writer succeeds, so this many writers all get their turn.
const ATTEMPTS_MAX: u64 = 32;
const REPLACEMENT: Confirmation = Confirmation {
    warning: "Programs will no longer get these fields.",
    question: "Replace the whole secret?",
    declined: "the secret was not changed",
    action: "replace it",
};

/// The response and what happened, or `None` if another writer was first.
type Attempt = Result<Option<(Value, &'static str)>, BoxError>;

#[derive(Clone, clap::Args)]
pub(super) struct Arguments {
    /// Store the exact content of this file; defaults to standard input, or a prompt
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Set only this field of a JSON object, and keep the others, even if they change meanwhile
    #[arg(long, value_name = "NAME")]
    field: Option<String>,
    /// The KMS key of a new secret; defaults to aws/secretsmanager
    #[arg(short, long, value_parser = input::key)]
    key: Option<String>,
    /// Store a random value of this many letters and digits [default: 32]
    #[arg(long, value_name = "LENGTH", conflicts_with = "file", num_args = 0..=1, require_equals = true)]
    #[arg(default_missing_value = "32", value_parser = clap::value_parser!(u16).range(8..=4096))]
    generate: Option<u16>,
    /// Fail if the secret, or the field, already exists
    #[arg(long)]
    no_overwrite: bool,
    /// Do not read the current value to warn of fields that the new one lacks
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    target: Target,
}

pub(super) fn create(arguments: &Arguments) -> Result<(), BoxError> {
    run(&Arguments {
        no_overwrite: true,
        ..arguments.clone()
    })
}

pub(super) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let Arguments {
        field, key, target, ..
    } = arguments;
    let name = &target.name;
    if !name.starts_with("arn:") && !secrets::is_valid_name(name) {
        return Err(NAME_RULE.into());
    }
    if field
        .as_ref()
        .is_some_and(|field| field.is_empty() || field.contains('='))
    {
        return Err("--field takes only a name; pass the value at the prompt, or in --file".into());
    }
    let mut secrets = target.open()?;
    let content = match arguments.generate {
        Some(length) => random_text(length.into()),
        None => read_value(arguments.file.as_deref())?,
    };
    if let (None, Some(text)) = (field, content.text()) {
        warn_of_invalid_json(text);
    }
    for attempt in 1..=ATTEMPTS_MAX {
        if key.is_some()
            && let Some(described) = secrets.find("DescribeSecret", name, json!({}))?
        {
            check_key(&described, key.as_deref())?;
        }
        let stored = match field {
            Some(field) => arguments.put_field(&mut secrets, field, &content)?,
            None => arguments.put_whole(&mut secrets, &content)?,
        };
        if let Some((response, outcome)) = stored {
            return target.report(
                &response,
                &format!("{outcome} with {}", describe_size(&content)),
            );
        }
        // Each collision leaves an unused version, so the writers spread out.
        let [random] = Env::system().id::<1>();
        let pause = Duration::from_millis(u64::from(random) * attempt);
        secrets
            .0
            .runtime()
            .block_on(async { tokio::time::sleep(pause).await });
    }
    Err("other writers keep changing the secret, so your value is not in use; try again".into())
}

impl Arguments {
    fn put_whole(&self, secrets: &mut Secrets, content: &Content) -> Attempt {
        let name = &self.target.name;
        if self.no_overwrite {
            let created = self.create(secrets, content)?;
            return Ok(Some(created.ok_or_else(|| exists(name))?));
        }
        // A writer need not be allowed to read.
        let current = (!self.yes).then(|| secrets.find_version(name, None));
        if let Some(Ok(Some(current))) = &current {
            self.warn_of_dropped(&current.fields_missing_in(content))?;
        }
        let outcome = match current {
            Some(Err(_)) => {
                "could not read the old value to compare its fields; stored a new version"
            }
            _ => "stored a new version",
        };
        match secrets.find(
            "PutSecretValue",
            name,
            with_version(json!({}), None, content),
        )? {
            Some(response) => Ok(Some((response, outcome))),
            None => self.create(secrets, content),
        }
    }

    fn put_field(&self, secrets: &mut Secrets, field: &str, value: &Content) -> Attempt {
        let name = &self.target.name;
        let value = value
            .text()
            .ok_or("a field holds only text; encode the value in base64")?;
        let current = secrets.find("GetSecretValue", name, json!({}))?;
        let object = current
            .as_ref()
            .map_or("{}", |current| text(current, "SecretString"));
        if self.no_overwrite && fields::find(object, field).is_some() {
            return Err(exists(&format!("the field {field} of {name}")).into());
        }
        let changed = fields::set(object, field, value).ok_or_else(|| {
            format!(
                "{name} has no fields, because it is not a JSON object; to replace it, omit --field"
            )
        })?;
        let content = Content::of_text(&changed);
        let expected = current.as_ref().map(|current| text(current, "VersionId"));
        match secrets.replace(name, expected, &content)? {
            Some(stored) if stored.is_current => Ok(Some((stored.response, "stored the field"))),
            None if current.is_none() => self.create(secrets, &content),
            // No other writer was first, so another attempt would end the same way.
            Some(_) if current.is_none() && secrets.find_version(name, None)?.is_none() => Err(
                format!("the current version of {name} is deleted; undelete it, or omit --field to replace it").into(),
            ),
            _ => Ok(None),
        }
    }

    fn create(&self, secrets: &mut Secrets, content: &Content) -> Attempt {
        let created = secrets.create(&self.target.name, self.key.as_deref(), content)?;
        Ok(created.map(|response| (response, "created the secret")))
    }

    /// Asks only a user who has just typed the value, so that no script waits for an answer.
    fn warn_of_dropped(&self, fields: &[String]) -> Result<(), BoxError> {
        if fields.is_empty() {
            return Ok(());
        }
        output::note(&format!(
            "strongroom: warning: the new value lacks the fields {}\n  \
             to change only one field, pass --field; `strongroom secret rollback` undoes a change",
            printable(&fields.join(", "))
        ));
        match self.file.is_none() && io::stdin().is_terminal() {
            true => REPLACEMENT.require(),
            false => Ok(()),
        }
    }
}

fn exists(what: &str) -> String {
    printable(&format!(
        "{what} exists, and was not changed; to replace it, use `put` without --no-overwrite"
    ))
}

/// Letters and digits need no quotes in a shell, a URL or a configuration file.
fn random_text(length: usize) -> Content {
    let (env, mut text) = (Env::system(), Secret::new(String::with_capacity(length)));
    while text.expose().len() < length {
        // Other bytes are dropped, so that all characters are equally likely.
        let [byte] = env.random_bytes::<1>();
        if byte.is_ascii_alphanumeric() {
            text.expose_mut().push(byte.into());
        }
    }
    Content::of_text(text.expose())
}

/// `run` would pass such a value whole, instead of its fields.
fn warn_of_invalid_json(text: &str) {
    if let Some(name) = fields::repeated(text) {
        output::note(&format!(
            "strongroom: warning: the field {} occurs twice, so `strongroom run` will refuse the secret",
            printable(&name)
        ));
    }
    let unmarked = text.trim_start_matches(BYTE_ORDER_MARK);
    let is_like_object = unmarked.trim_start().starts_with('{') && text.contains("\":");
    let cause = match fields::split(text) {
        Err(_) if is_like_object && unmarked != text => {
            "a byte-order mark precedes the JSON".into()
        }
        Err(line) if is_like_object => format!("line {line} is not valid JSON"),
        _ => return,
    };
    output::note(&format!(
        "strongroom: warning: {cause}, so the secret will have no fields\n  \
         correct the value, or use `strongroom secret import FILE --name NAME`"
    ));
}
