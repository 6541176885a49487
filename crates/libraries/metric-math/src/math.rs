//! Metric math (CloudWatch User Guide, "Metric math syntax and functions"). Expressions are
//! compiled to postfix form, so evaluation does not recurse, and its work has a fixed limit.

mod evaluation;
mod functions;
mod parser;
mod tokens;
mod values;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use parser::Step;
pub use values::Series;

/// The most values that one evaluation may read and compute, counting missing ones.
pub const VALUES_MAX: usize = 2_000_000;
/// The most periods of one evaluation.
pub const PERIODS_MAX: usize = 100_800;
/// The most time series in the result of an expression.
pub const MEMBERS_MAX: usize = 1000;

/// The most references to queries in one request, with `METRICS()` expanded.
const REFERENCES_MAX: usize = 100_000;

/// Why an expression is invalid or cannot be evaluated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// The ID of the query.
    pub id: String,
    /// The cause.
    pub cause: String,
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Error in expression '{}': {}", self.id, self.cause)
    }
}

/// The consecutive periods that all series of an evaluation share.
#[derive(Clone, Copy, Debug)]
pub struct Grid {
    /// The number of periods.
    pub length: usize,
    /// The length of each, in seconds.
    pub period: u32,
}

/// The result of a query.
#[derive(Clone, Debug)]
pub struct Output {
    /// Its time series.
    pub series: Vec<Series>,
    /// Whether the result is an array, which can have any length.
    pub is_array: bool,
    /// The number of values read and computed for it and its dependencies.
    pub work: usize,
}

/// The compiled queries of one request. A query is identified by its index.
#[derive(Debug)]
pub struct Program {
    ids: Vec<String>,
    /// `None` for a metric.
    expressions: Vec<Option<Vec<Step>>>,
    /// The queries that each query refers to.
    references: Vec<BTreeSet<usize>>,
    /// All queries, each after those that it refers to.
    order: Vec<usize>,
    is_array: Vec<bool>,
}

impl Program {
    /// Compiles queries, each given as its unique ID and its expression, or `None` for a metric.
    ///
    /// # Errors
    /// On invalid syntax, an unknown ID or function, a wrong operand type or a circular reference.
    pub fn compile(queries: &[(&str, Option<&str>)]) -> Result<Self, Error> {
        let (mut expressions, mut reference_count) = (Vec::new(), 0);
        for (id, text) in queries {
            let steps = text.map(|text| parser::parse(text, queries)).transpose();
            let id = (*id).to_owned();
            let parsed = steps.iter().flatten().flatten();
            reference_count += parsed.map(|step| step.references().len()).sum::<usize>();
            let steps = match reference_count > REFERENCES_MAX {
                true => Err(format!(
                    "The request refers to queries more than {REFERENCES_MAX} times."
                )),
                false => steps,
            };
            expressions.push(steps.map_err(|cause| Error { id, cause })?);
        }
        let references = expressions.iter().map(|steps| {
            let steps = steps.iter().flatten();
            steps.flat_map(Step::references).copied().collect()
        });
        let mut program = Self {
            ids: queries.iter().map(|(id, _)| (*id).to_owned()).collect(),
            references: references.collect(),
            expressions,
            order: Vec::new(),
            is_array: Vec::new(),
        };
        program.order = program.sort()?;
        // Types do not depend on data, so an evaluation without any finds every type error.
        let empty = Grid {
            length: 0,
            period: 1,
        };
        let outputs = evaluation::run(&program, &program.order, empty, BTreeMap::new())?;
        program.is_array = outputs.values().map(|output| output.is_array).collect();
        Ok(program)
    }

    /// Returns whether `query` results in an array of time series.
    pub fn is_array(&self, query: usize) -> bool {
        self.is_array.get(query) == Some(&true)
    }

    /// Returns `query` and all queries that it depends on, in the order of evaluation.
    pub fn dependencies(&self, query: usize) -> Vec<usize> {
        if self.references.get(query).is_some_and(BTreeSet::is_empty) {
            return vec![query];
        }
        let mut needed = BTreeSet::from([query]);
        for index in self.order.iter().rev() {
            if needed.contains(index) {
                needed.extend(self.references.get(*index).into_iter().flatten());
            }
        }
        let order = self.order.iter().copied();
        order.filter(|index| needed.contains(index)).collect()
    }

    /// Evaluates `query`. `metrics` has the values of the metrics that it depends on, one for each
    /// period of `grid`; an omitted metric has no data.
    ///
    /// # Errors
    /// If the evaluation needs more than [`VALUES_MAX`] values.
    pub fn evaluate(
        &self,
        query: usize,
        grid: Grid,
        metrics: BTreeMap<usize, Vec<Option<f64>>>,
    ) -> Result<Output, Error> {
        let mut outputs = evaluation::run(self, &self.dependencies(query), grid, metrics)?;
        let output = outputs.remove(&query);
        output.ok_or_else(|| self.error(query, "There is no such query."))
    }

    /// Checks that the inputs of `query` fit the limit, before they are read.
    ///
    /// # Errors
    /// If they have more than [`PERIODS_MAX`] periods or [`VALUES_MAX`] values.
    pub fn check_size(&self, query: usize, grid: Grid) -> Result<(), Error> {
        if grid.length > PERIODS_MAX {
            let cause = format!(
                "It spans more than {PERIODS_MAX} periods. Use a longer period or a shorter time range."
            );
            return Err(self.error(query, cause));
        }
        match self.dependencies(query).len().saturating_mul(grid.length) {
            ..=VALUES_MAX => Ok(()),
            _ => Err(self.error(query, evaluation::too_large())),
        }
    }

    /// Sorts the queries topologically.
    fn sort(&self) -> Result<Vec<usize>, Error> {
        let mut waiting: BTreeMap<usize, usize> = self
            .references
            .iter()
            .map(BTreeSet::len)
            .enumerate()
            .collect();
        let mut order = Vec::new();
        while let Some((&ready, _)) = waiting.iter().find(|(_, count)| **count == 0) {
            waiting.remove(&ready);
            order.push(ready);
            for (index, count) in &mut waiting {
                let references = self.references.get(*index);
                *count -= usize::from(references.is_some_and(|all| all.contains(&ready)));
            }
        }
        match waiting.first_key_value() {
            Some((index, _)) => Err(self.error(*index, "It depends on a circular reference.")),
            None => Ok(order),
        }
    }

    fn error(&self, query: usize, cause: impl Into<String>) -> Error {
        Error {
            id: self.ids.get(query).cloned().unwrap_or_default(),
            cause: cause.into(),
        }
    }
}

#[cfg(test)]
mod tests;
