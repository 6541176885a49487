//! Converts a compact notation for statements to policy documents:
//!
//! ```text
//! allow kms:Describe* Get* iam:ListRoles on RESOURCE … if OPERATOR KEY VALUE … if …
//! allow except iam:*
//! deny *
//! ```
//!
//! An action without a prefix belongs to the service that was named last. A statement without `on`
//! applies to all resources. Line breaks have no meaning.

use std::collections::BTreeMap;

use serde::{Serialize, Serializer};

/// Converts statements to a JSON policy document. Returns `None` on a syntax error.
pub(super) fn to_json(text: &str) -> Option<String> {
    let mut statements: Vec<Reader<'_>> = Vec::new();
    for word in text.split_whitespace() {
        match word {
            "allow" => statements.push(Reader::new("Allow")),
            "deny" => statements.push(Reader::new("Deny")),
            _ => statements.last_mut()?.read(word)?,
        }
    }
    let document = Document {
        version: "2012-10-17",
        statement: statements.into_iter().map(Reader::finish).collect(),
    };
    serde_json::to_string_pretty(&document).ok()
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Document<'t> {
    version: &'static str,
    statement: Vec<Statement<'t>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Statement<'t> {
    effect: &'static str,
    #[serde(skip_serializing_if = "Values::is_none")]
    action: Values<String>,
    #[serde(skip_serializing_if = "Values::is_none")]
    not_action: Values<String>,
    resource: Values<&'t str>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    condition: BTreeMap<&'t str, BTreeMap<&'t str, Values<&'t str>>>,
}

/// A list that serializes as a bare value if it has one item.
struct Values<V>(Vec<V>);

impl<V> Default for Values<V> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<V> Values<V> {
    fn is_none(&self) -> bool {
        self.0.is_empty()
    }
}

impl<V: Serialize> Serialize for Values<V> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        match self.0.as_slice() {
            [one] => one.serialize(out),
            several => several.serialize(out),
        }
    }
}

/// The expected kind of the next word.
#[derive(Clone, Copy)]
enum Next<'t> {
    Action,
    Resource,
    Operator,
    Key(&'t str),
    Value(&'t str, &'t str),
}

/// A statement, read word by word.
struct Reader<'t> {
    statement: Statement<'t>,
    is_all_but: bool,
    service: &'t str,
    next: Next<'t>,
}

impl<'t> Reader<'t> {
    fn new(effect: &'static str) -> Self {
        Self {
            statement: Statement {
                effect,
                action: Values::default(),
                not_action: Values::default(),
                resource: Values::default(),
                condition: BTreeMap::new(),
            },
            is_all_but: false,
            service: "",
            next: Next::Action,
        }
    }

    /// Consumes a word. Returns `None` if it is invalid at this position.
    fn read(&mut self, word: &'t str) -> Option<()> {
        self.next = match (word, self.next) {
            ("except", Next::Action) => {
                self.is_all_but = true;
                Next::Action
            }
            ("on", Next::Action) => Next::Resource,
            ("if", Next::Action | Next::Resource | Next::Value(..)) => Next::Operator,
            (_, Next::Action) => {
                let action = self.action(word)?;
                self.statement.action.0.push(action);
                Next::Action
            }
            (_, Next::Resource) => {
                self.statement.resource.0.push(word);
                Next::Resource
            }
            (_, Next::Operator) => Next::Key(word),
            (_, Next::Key(operator)) => Next::Value(operator, word),
            (_, Next::Value(operator, key)) => {
                let keys = self.statement.condition.entry(operator).or_default();
                keys.entry(key).or_default().0.push(word);
                Next::Value(operator, key)
            }
        };
        Some(())
    }

    /// Expands a word to an action, using the last service prefix if it has none.
    fn action(&mut self, word: &'t str) -> Option<String> {
        match word.split_once(':') {
            Some((service, _)) => self.service = service,
            None if word == "*" => {}
            None if self.service.is_empty() => return None,
            None => return Some(format!("{}:{word}", self.service)),
        }
        Some(word.to_owned())
    }

    fn finish(self) -> Statement<'t> {
        let mut statement = self.statement;
        if self.is_all_but {
            std::mem::swap(&mut statement.action, &mut statement.not_action);
        }
        if statement.resource.is_none() {
            statement.resource.0.push("*");
        }
        statement
    }
}

#[cfg(test)]
mod tests {
    use super::to_json;

    #[track_caller]
    fn check(text: &str, document: &str) {
        let json = to_json(text).map(|json| {
            let value: serde_json::Value = serde_json::from_str(&json).unwrap();
            value.to_string()
        });
        assert_eq!(json.as_deref().unwrap_or("none"), document, "{text}");
    }

    #[test]
    fn statements_become_documents() {
        let everything = r#"{"Statement":[{"Action":"*","Effect":"Allow","Resource":"*"}],"Version":"2012-10-17"}"#;
        check("allow *", everything);
        check(
            "deny except iam:* sts:Get*\n  List*",
            r#"{"Statement":[{"Effect":"Deny","NotAction":["iam:*","sts:Get*","sts:List*"],"Resource":"*"}],"Version":"2012-10-17"}"#,
        );
        check(
            "allow s3:Get* on arn:a arn:b if StringLike aws:x 1 2 if Bool aws:y true allow s3:Put* if Null z true",
            concat!(
                r#"{"Statement":[{"Action":"s3:Get*","Condition":{"Bool":{"aws:y":"true"},"StringLike":{"aws:x":["1","2"]}},"#,
                r#""Effect":"Allow","Resource":["arn:a","arn:b"]},"#,
                r#"{"Action":"s3:Put*","Condition":{"Null":{"z":"true"}},"Effect":"Allow","Resource":"*"}],"#,
                r#""Version":"2012-10-17"}"#
            ),
        );
        for broken in ["s3:Get*", "allow Get*"] {
            check(broken, "none");
        }
    }
}
