//! Turns secrets into environment variables. The author of a secret chooses the names of its fields,
//! so the variables that load code or redirect a program need the user's consent.

use std::collections::{BTreeMap, BTreeSet};

use strongroom_base::Secret;

use super::Content;
use super::protected::is_protected;
use crate::BoxError;
use crate::table::printable;

pub(crate) type Variables = BTreeMap<String, Secret<String>>;

/// The options that decide which variables are set.
#[derive(Default, clap::Args)]
pub(crate) struct Naming {
    /// Write all derived names in upper case: db_password and db/password both set DB_PASSWORD
    ///
    /// Without this option, a name that is a valid variable keeps its case.
    #[arg(long)]
    pub(crate) uppercase: bool,
    /// Set these variables, although they can load code or redirect traffic; may be repeated
    #[arg(long, value_name = "VARIABLE", value_delimiter = ',')]
    pub(crate) allow: Vec<String>,
}

/// Collects variables, and every reason to refuse them.
pub(crate) struct Environment<'a> {
    naming: &'a Naming,
    variables: Variables,
    /// The names as the system compares them.
    taken: BTreeSet<String>,
    unapproved: BTreeSet<String>,
    problems: Vec<String>,
}

impl<'a> Environment<'a> {
    pub(crate) fn new(naming: &'a Naming) -> Self {
        Self {
            naming,
            variables: Variables::new(),
            taken: BTreeSet::new(),
            unapproved: BTreeSet::new(),
            problems: Vec::new(),
        }
    }

    /// Sets a variable for each field of a JSON object, or one for any other value: `shop/api-key`
    /// becomes `API_KEY`.
    pub(crate) fn add_secret(&mut self, name: &str, content: &Content) {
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
    pub(crate) fn add_all(&mut self, origin: &str, values: &[(String, Content)]) {
        for (name, content) in values {
            self.add(origin, name, content);
        }
    }

    /// Sets a variable that the user has named, even a protected one.
    pub(crate) fn set(&mut self, origin: &str, variable: &str, content: &Content) {
        let Some(value) = content.text().filter(|text| !text.contains('\0')) else {
            self.problems.push(format!(
                "{origin}: the variable {variable} cannot hold binary data; for a secret, use \
                 `strongroom secret get`, or export JSON"
            ));
            return;
        };
        let compared = match cfg!(windows) {
            true => variable.to_ascii_uppercase(),
            false => variable.to_owned(),
        };
        if !self.taken.insert(compared) {
            self.problems.push(format!(
                "{origin}: {variable} would be set twice; rename one of the secrets or fields"
            ));
        }
        self.variables
            .insert(variable.to_owned(), Secret::new(value.to_owned()));
    }

    /// Returns the variables, or an error that names all problems.
    pub(crate) fn finish(mut self) -> Result<Variables, BoxError> {
        if !self.unapproved.is_empty() {
            self.problems.push(format!(
                "if you trust everyone who can write these values, pass --allow {}",
                Vec::from_iter(self.unapproved).join(",")
            ));
        }
        let lines: Vec<_> = self.problems.iter().map(|line| printable(line)).collect();
        match lines.is_empty() {
            true => Ok(self.variables),
            false => Err(lines.join("\n  ").into()),
        }
    }

    fn add(&mut self, origin: &str, name: &str, content: &Content) {
        let variable = match is_variable(name) && !self.naming.uppercase {
            true => name.to_owned(),
            false => name.replace(['/', '-', '.', ' '], "_").to_ascii_uppercase(),
        };
        if !is_variable(&variable) {
            self.problems.push(format!(
                "{origin}: \"{name}\" cannot be the name of a variable; rename it"
            ));
            return;
        }
        self.set(origin, &variable, content);
        if is_protected(&variable, content.bytes()) && !self.naming.allow.contains(&variable) {
            self.problems.push(format!(
                "{origin} would set {variable}, which can load code or redirect traffic"
            ));
            self.unapproved.insert(variable);
        }
    }
}

/// Returns whether a shell accepts `name` for a variable.
pub(crate) fn is_variable(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}
