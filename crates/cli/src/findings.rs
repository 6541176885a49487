//! The output of a verification: labelled lines as they arise, or one JSON object at the end.

use std::fmt::Display;
use std::io::{self, Write};

use serde_json::{Map, Value, json};

use crate::output::Standard;

pub(crate) struct Findings {
    /// `None` if they are printed as text.
    collected: Option<Vec<Value>>,
    members: Map<String, Value>,
    label_columns: usize,
}

impl Findings {
    pub(crate) fn new(as_json: bool, label_columns: usize) -> Self {
        Self {
            collected: as_json.then(Vec::new),
            members: Map::new(),
            label_columns,
        }
    }

    pub(crate) fn is_json(&self) -> bool {
        self.collected.is_some()
    }

    pub(crate) fn add(&mut self, label: &str, text: impl Display) -> io::Result<()> {
        let Some(collected) = &mut self.collected else {
            return writeln!(Standard, "{label:0$} {text}", self.label_columns);
        };
        collected.push(json!({ "kind": label.trim().to_lowercase(), "text": text.to_string() }));
        Ok(())
    }

    /// Gives the JSON a member for a figure that the text has within a line.
    pub(crate) fn set(&mut self, name: &str, value: impl Into<Value>) {
        self.members.insert(name.to_owned(), value.into());
    }

    /// Records success, with the last line of the text.
    pub(crate) fn pass(&mut self, verdict: &str) -> io::Result<()> {
        self.set("intact", true);
        match self.collected {
            Some(_) => Ok(()),
            None => writeln!(Standard, "{verdict}"),
        }
    }

    /// Prints the JSON. Call it after a failure too.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        let Some(collected) = self.collected.take() else {
            return Ok(());
        };
        self.set("findings", collected);
        self.members.entry("intact").or_insert(false.into());
        crate::json::print(&self.members.into())
    }
}
