//! Validates a dashboard body (CloudWatch API, "Dashboard Body Structure and Syntax"). An error
//! rejects the body. A warning marks a part that is stored, but that Strongroom cannot display.

mod metrics;

use std::ops::RangeInclusive;

use serde_json::Value;

/// The most widgets on a dashboard.
pub const WIDGETS_MAX: usize = 500;
/// The most errors, and the most warnings, that are reported.
const MESSAGES_MAX: usize = 50;
const COLUMNS: u64 = 24;
const ALARMS_PER_WIDGET_MAX: usize = 100;

const BODY_MEMBERS: &[&str] = &["end", "periodOverride", "start", "variables", "widgets"];
const WIDGET_MEMBERS: &[&str] = &["height", "properties", "type", "width", "x", "y"];

/// A finding in a body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// A JSON pointer to the part of the body.
    pub path: String,
    /// The problem.
    pub text: String,
}

/// The result of a validation.
#[derive(Debug, Default)]
pub struct Report {
    /// The reasons to reject the body.
    pub errors: Vec<Message>,
    /// The parts that have no effect.
    pub warnings: Vec<Message>,
}

/// Validates a dashboard body.
pub fn validate(body: &str) -> Report {
    let mut report = Report::default();
    let root = |value| Node {
        path: String::new(),
        value,
    };
    match serde_json::from_str(body) {
        Ok(value) => report.body(&root(&value)),
        Err(error) => report.error(&root(&Value::Null), format!("Should be JSON: {error}")),
    }
    report
}

/// A part of the body. An absent member is null.
struct Node<'v> {
    path: String,
    value: &'v Value,
}

impl<'v> Node<'v> {
    fn member(&self, name: &str) -> Self {
        Self {
            path: format!(
                "{}/{}",
                self.path,
                name.replace('~', "~0").replace('/', "~1")
            ),
            value: self.value.get(name).unwrap_or(&Value::Null),
        }
    }

    fn optional(&self, name: &str) -> Option<Self> {
        Some(self.member(name)).filter(|member| !member.value.is_null())
    }
}

impl Report {
    fn body(&mut self, body: &Node<'_>) {
        if !self.object(body) {
            return;
        }
        self.known_members(body, BODY_MEMBERS);
        self.optional_texts(body, &["start", "end"]);
        if body.optional("end").is_some() && body.optional("start").is_none() {
            self.error(&body.member("start"), "Should be present if end is present");
        }
        self.optional_choice(body, "periodOverride", &["auto", "inherit"]);
        if let Some(variables) = body.optional("variables") {
            self.warn(
                &variables,
                "Variables are not supported and will be ignored",
            );
        }
        for widget in self.items(&body.member("widgets"), 0..=WIDGETS_MAX) {
            self.widget(&widget);
        }
    }

    fn widget(&mut self, widget: &Node<'_>) {
        if !self.object(widget) {
            return;
        }
        self.known_members(widget, WIDGET_MEMBERS);
        self.position(widget);
        let (kind, properties) = (widget.member("type"), widget.member("properties"));
        self.optional_texts(&properties, &["title"]);
        match kind.value.as_str() {
            Some("metric" | "text" | "alarm") if !properties.value.is_object() => {
                self.error(&properties, "Should be an object");
            }
            Some("metric") => self.metric_widget(&properties),
            Some("text") => self.text(&properties.member("markdown")),
            Some("alarm") => self.alarms(&properties.member("alarms"), ALARMS_PER_WIDGET_MAX),
            Some(_) => self.warn(&kind, "Only metric, text and alarm widgets are displayed"),
            None => self.error(&kind, "Should be a string"),
        }
    }

    fn position(&mut self, widget: &Node<'_>) {
        self.optional_integer(widget, "x", 0..=COLUMNS - 1);
        self.optional_integer(widget, "y", 0..=u32::MAX.into());
        self.optional_integer(widget, "width", 1..=COLUMNS);
        self.optional_integer(widget, "height", 1..=1000);
        let number = |name| widget.member(name).value.as_u64().unwrap_or(0);
        if number("x").saturating_add(number("width")) > COLUMNS {
            self.warn(widget, "The widget extends beyond the last column");
        }
        if widget.optional("x").is_some() != widget.optional("y").is_some() {
            self.error(widget, "Should have both x and y, or neither");
        }
    }

    fn alarms(&mut self, alarms: &Node<'_>, count_max: usize) {
        for alarm in self.items(alarms, 1..=count_max) {
            let parts = alarm.value.as_str().unwrap_or_default().splitn(7, ':');
            let parts: Vec<&str> = parts.collect();
            if !matches!(parts[..], ["arn", _, "cloudwatch", _, _, "alarm", _]) {
                self.error(&alarm, "Should be the ARN of an alarm");
            }
        }
    }

    fn object(&mut self, node: &Node<'_>) -> bool {
        if !node.value.is_object() {
            self.error(node, "Should be an object");
        }
        node.value.is_object()
    }

    fn known_members(&mut self, object: &Node<'_>, known: &[&str]) {
        let members = object.value.as_object().into_iter().flatten();
        for (name, _) in members.filter(|(name, _)| !known.contains(&name.as_str())) {
            let text = "The property is not expected and will be ignored";
            self.warn(&object.member(name), text);
        }
    }

    fn items<'v>(&mut self, node: &Node<'v>, count: RangeInclusive<usize>) -> Vec<Node<'v>> {
        let items = node.value.as_array();
        let Some(items) = items.filter(|items| count.contains(&items.len())) else {
            let (min, max) = count.into_inner();
            self.error(node, format!("Should be an array of {min} to {max} items"));
            return Vec::new();
        };
        let item = |(index, value)| Node {
            path: format!("{}/{index}", node.path),
            value,
        };
        items.iter().enumerate().map(item).collect()
    }

    fn text(&mut self, node: &Node<'_>) {
        if !node.value.is_string() {
            self.error(node, "Should be a string");
        }
    }

    fn optional_texts(&mut self, object: &Node<'_>, names: &[&str]) {
        for member in names.iter().filter_map(|name| object.optional(name)) {
            self.text(&member);
        }
    }

    fn optional_boolean(&mut self, object: &Node<'_>, name: &str) {
        if let Some(member) = object.optional(name).filter(|it| !it.value.is_boolean()) {
            self.error(&member, "Should be true or false");
        }
    }

    fn optional_choice(&mut self, object: &Node<'_>, name: &str, choices: &[&str]) {
        if let Some(member) = object.optional(name)
            && !choices.iter().any(|choice| member.value == choice)
        {
            self.error(&member, format!("Should be one of {}", choices.join(", ")));
        }
    }

    fn optional_integer(&mut self, object: &Node<'_>, name: &str, range: RangeInclusive<u64>) {
        if let Some(member) = object.optional(name)
            && !member.value.as_u64().is_some_and(|it| range.contains(&it))
        {
            let (min, max) = range.into_inner();
            self.error(&member, format!("Should be an integer from {min} to {max}"));
        }
    }

    fn error(&mut self, node: &Node<'_>, text: impl Into<String>) {
        add(&mut self.errors, node, text.into());
    }

    fn warn(&mut self, node: &Node<'_>, text: impl Into<String>) {
        add(&mut self.warnings, node, text.into());
    }
}

fn add(messages: &mut Vec<Message>, node: &Node<'_>, text: String) {
    if messages.len() < MESSAGES_MAX {
        let path = node.path.clone();
        messages.push(Message { path, text });
    }
}
