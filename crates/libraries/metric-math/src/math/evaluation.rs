//! The stack machine that runs compiled expressions.

use std::collections::BTreeMap;

use super::parser::Step;
use super::values::{self, Series, Value};
use super::{Error, Grid, MEMBERS_MAX, Output, Program, VALUES_MAX};

const WRONG_OPERANDS: &str = "An operator cannot combine two arrays, or take REPEAT or LINEAR.";
const WRONG_ARGUMENTS: &str = "A function has the wrong number or type of arguments.";
const WRONG_MEMBERS: &str = "An array can contain only time series.";
const NOT_A_SERIES: &str =
    "The result must be a time series or an array of time series. Use TIME_SERIES for a scalar.";

pub(super) fn too_large() -> String {
    format!(
        "It needs more than {VALUES_MAX} values. Use a longer period, a shorter time range or \
         fewer metrics."
    )
}

/// Evaluates `queries`, each of which comes after those that it refers to.
pub(super) fn run(
    program: &Program,
    queries: &[usize],
    grid: Grid,
    mut metrics: BTreeMap<usize, Vec<Option<f64>>>,
) -> Result<BTreeMap<usize, Output>, Error> {
    let mut machine = Machine {
        grid,
        values_left: VALUES_MAX,
        outputs: BTreeMap::new(),
    };
    for &query in queries {
        let output = match program.expressions.get(query) {
            Some(Some(steps)) => machine.expression(query, steps),
            _ => machine.metric(query, &metrics.remove(&query).unwrap_or_default()),
        };
        let output = output.map_err(|cause| program.error(query, cause))?;
        machine.outputs.insert(query, output);
    }
    Ok(machine.outputs)
}

struct Machine {
    grid: Grid,
    values_left: usize,
    outputs: BTreeMap<usize, Output>,
}

impl Machine {
    fn metric(&mut self, query: usize, values: &[Option<f64>]) -> Result<Output, String> {
        self.spend(1, self.grid.length)?;
        let values = (0..self.grid.length).map(|at| values.get(at).copied().flatten());
        Ok(Output {
            series: vec![Series::new(Some(query), values)],
            is_array: false,
            work: VALUES_MAX - self.values_left,
        })
    }

    fn expression(&mut self, query: usize, steps: &[Step]) -> Result<Output, String> {
        let mut stack = Vec::new();
        for step in steps {
            let count = match step {
                Step::Array(count) | Step::Call(_, count) => *count,
                Step::Operator(_) => 2,
                Step::Number(_) | Step::Fill(_) | Step::Query(_) | Step::Metrics(_) => 0,
            };
            let operands = stack.split_off(stack.len().saturating_sub(count));
            stack.push(self.step(step, &operands)?);
        }
        let source = Some(query);
        let (series, is_array) = match stack.pop() {
            Some(Value::Series(series)) => (vec![Series { source, ..series }], false),
            Some(Value::Array(members)) if members.len() > MEMBERS_MAX => {
                return Err(format!(
                    "It results in more than {MEMBERS_MAX} time series."
                ));
            }
            Some(Value::Array(members)) => (members, true),
            _ => return Err(NOT_A_SERIES.into()),
        };
        Ok(Output {
            series,
            is_array,
            work: VALUES_MAX - self.values_left,
        })
    }

    fn step(&mut self, step: &Step, operands: &[Value]) -> Result<Value, String> {
        let inputs = operands.iter().map(|operand| operand.members().len());
        let inputs: usize = inputs.sum();
        match (step, operands) {
            (Step::Number(number), _) => Ok(Value::Scalar(Some(*number))),
            (Step::Fill(fill), _) => Ok(Value::Fill(*fill)),
            (Step::Query(query), _) => {
                let is_array = self.outputs.get(query).is_some_and(|it| it.is_array);
                let mut members = self.results(&[*query])?;
                let single = members.pop_if(|_| !is_array);
                Ok(single.map_or(Value::Array(members), Value::Series))
            }
            (Step::Metrics(queries), _) => self.results(queries).map(Value::Array),
            (Step::Array(_), _) => {
                self.spend(inputs, 1)?;
                let is_member = |it: &Value| matches!(it, Value::Series(_) | Value::Array(_));
                let members = operands.iter().flat_map(Value::members).cloned();
                match operands.iter().all(is_member) {
                    true => Ok(Value::Array(members.collect())),
                    false => Err(WRONG_MEMBERS.into()),
                }
            }
            (Step::Operator(apply), [left, right]) => {
                self.spend(inputs, self.grid.length)?;
                values::operate(*apply, left, right).ok_or_else(|| WRONG_OPERANDS.into())
            }
            (Step::Operator(_), _) => Err(WRONG_OPERANDS.into()),
            (Step::Call(function, _), _) => {
                self.spend(inputs.max(1), self.grid.length)?;
                let result = function.call(self.grid, operands);
                result.ok_or_else(|| WRONG_ARGUMENTS.into())
            }
        }
    }

    /// Returns the series that `queries` resulted in. Their values are shared, not copied.
    fn results(&mut self, queries: &[usize]) -> Result<Vec<Series>, String> {
        let outputs = queries.iter().filter_map(|query| self.outputs.get(query));
        let members: Vec<Series> = outputs.flat_map(|it| &it.series).cloned().collect();
        self.spend(members.len(), 1)?;
        Ok(members)
    }

    /// Accounts for `count` series of `length` values. Even an empty series takes memory.
    fn spend(&mut self, count: usize, length: usize) -> Result<(), String> {
        const OVERHEAD: usize = 8;
        let cost = count.saturating_mul(length.saturating_add(OVERHEAD));
        self.values_left = self.values_left.checked_sub(cost).ok_or_else(too_large)?;
        Ok(())
    }
}
