//! Validates the properties of a metric widget.

use super::{Node, Report};
use crate::Statistic;

const ROWS_MAX: usize = 500;
/// A namespace, a metric name, 30 dimensions and the rendering properties.
const ROW_ITEMS_MAX: usize = 63;
const VIEWS: &[&str] = &["timeSeries", "singleValue", "gauge", "bar", "pie", "table"];

const PROPERTIES: &[&str] = &[
    "annotations",
    "metrics",
    "period",
    "region",
    "stacked",
    "stat",
    "title",
    "view",
];

impl Report {
    pub(super) fn metric_widget(&mut self, properties: &Node<'_>) {
        self.optional_choice(properties, "view", VIEWS);
        self.known_members(properties, PROPERTIES);
        let view = properties.member("view");
        if matches!(view.value.as_str(), Some("gauge" | "pie" | "table")) {
            self.warn(&view, "The console substitutes another view");
        }
        if let Some(annotations) = properties.optional("annotations")
            && self.object(&annotations)
        {
            self.known_members(&annotations, &["alarms", "horizontal"]);
        }
        self.optional_boolean(properties, "stacked");
        self.statistic_and_period(properties);
        let alarms = properties.member("annotations").optional("alarms");
        match (properties.optional("metrics"), alarms) {
            (Some(rows), None) => {
                self.text(&properties.member("region"));
                for (index, row) in self.items(&rows, 0..=ROWS_MAX).iter().enumerate() {
                    self.row(index, row);
                }
            }
            (None, Some(alarms)) => self.alarms(&alarms, 1),
            _ => self.error(
                properties,
                "Should have either metrics or annotations.alarms",
            ),
        }
    }

    fn statistic_and_period(&mut self, object: &Node<'_>) {
        if let Some(stat) = object.optional("stat") {
            self.text(&stat);
            if stat.value.as_str().and_then(Statistic::named).is_none() {
                self.warn(&stat, "The statistic is not supported");
            }
        }
        let is_period = |seconds: u64| match seconds {
            ..60 => [1, 5, 10, 20, 30].contains(&seconds),
            _ => seconds.is_multiple_of(60),
        };
        if let Some(period) = object.optional("period")
            && !period.value.as_u64().is_some_and(is_period)
        {
            self.error(&period, "Should be 1, 5, 10, 20, 30 or a multiple of 60");
        }
    }

    /// Validates `[namespace, name, dimension, value, …, {options}]` or `[{expression}]`.
    fn row(&mut self, index: usize, row: &Node<'_>) {
        let mut items = self.items(row, 1..=ROW_ITEMS_MAX);
        let options = items.pop_if(|last| last.value.is_object());
        if let Some(options) = &options {
            self.optional_texts(options, &["color", "expression", "id", "label", "region"]);
            self.optional_boolean(options, "visible");
            self.optional_choice(options, "yAxis", &["left", "right"]);
            self.statistic_and_period(options);
        }
        for item in &items {
            self.text(item);
        }
        let has = |shorthand: &str| items.iter().any(|item| item.value == shorthand);
        let is_expression = options.is_some_and(|it| it.optional("expression").is_some());
        let is_metric = has("...") || (!items.is_empty() && items.len().is_multiple_of(2));
        if index == 0 && (has(".") || has("...")) {
            self.error(
                row,
                "Should not repeat values of a previous metric, because it is the first metric",
            );
        } else if (is_expression && !items.is_empty()) || (!is_expression && !is_metric) {
            let text = "Should be an expression, or a namespace, a metric name and pairs of \
                        dimension names and values";
            self.error(row, text);
        }
    }
}
