//! Parses an expression into postfix steps by precedence climbing.

use std::iter::Peekable;
use std::vec;

use super::functions::Function;
use super::tokens::{self, Token};
use super::values::Fill;

/// The deepest nesting of brackets, calls and operators.
const DEPTH_MAX: usize = 64;
/// Unary minus binds less tightly than `^`, so `-2^2` is -4.
const POWER_PRECEDENCE: u8 = 6;

/// An instruction of the stack machine.
#[derive(Clone, Debug)]
pub(super) enum Step {
    Number(f64),
    Fill(Fill),
    /// The result of another query.
    Query(usize),
    /// The array of these metrics.
    Metrics(Vec<usize>),
    /// An array of this many operands.
    Array(usize),
    Operator(fn(f64, f64) -> f64),
    /// A call with this many arguments.
    Call(Function, usize),
}

impl Step {
    /// Returns the queries whose results this step reads.
    pub(super) fn references(&self) -> &[usize] {
        match self {
            Self::Query(query) => std::slice::from_ref(query),
            Self::Metrics(queries) => queries,
            _ => &[],
        }
    }
}

/// Parses `expression`, which can refer to `queries` by their IDs.
pub(super) fn parse(
    expression: &str,
    queries: &[(&str, Option<&str>)],
) -> Result<Vec<Step>, String> {
    let first = expression.split_whitespace().next();
    if first.is_some_and(|word| word.eq_ignore_ascii_case("SELECT")) {
        return Err("Metrics Insights queries are not supported. Use MetricStat.".into());
    }
    let mut parser = Parser {
        tokens: tokens::split(expression)?.into_iter().peekable(),
        queries,
        steps: Vec::new(),
        depth: 0,
    };
    parser.expression(0)?;
    match parser.tokens.next() {
        None => Ok(parser.steps),
        token => Err(unexpected(token)),
    }
}

struct Parser<'t> {
    tokens: Peekable<vec::IntoIter<Token<'t>>>,
    queries: &'t [(&'t str, Option<&'t str>)],
    steps: Vec<Step>,
    depth: usize,
}

impl Parser<'_> {
    /// Parses operands joined by operators of at least `precedence_min`.
    fn expression(&mut self, precedence_min: u8) -> Result<(), String> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(format!("It is nested more than {DEPTH_MAX} levels deep."));
        }
        self.operand()?;
        while let Some((precedence, step)) = self.tokens.peek().and_then(operator)
            && precedence >= precedence_min
        {
            self.tokens.next();
            // Only `^` is right-associative.
            self.expression(POWER_PRECEDENCE.min(precedence + 1))?;
            self.steps.push(step);
        }
        self.depth -= 1;
        Ok(())
    }

    fn operand(&mut self) -> Result<(), String> {
        let step = match self.tokens.next() {
            Some(Token::Number(number)) => Step::Number(number),
            Some(Token::Word("(")) => {
                self.expression(0)?;
                return self.require(")");
            }
            Some(Token::Word("-")) => {
                self.steps.push(Step::Number(0.0));
                self.expression(POWER_PRECEDENCE)?;
                Step::Operator(|left, right| left - right)
            }
            Some(Token::Word("[")) => Step::Array(self.list("]")?),
            Some(Token::Word("REPEAT")) => Step::Fill(Fill::Repeat),
            Some(Token::Word("LINEAR")) => Step::Fill(Fill::Linear),
            Some(Token::Word(name)) if name.starts_with(char::is_alphabetic) => self.name(name)?,
            token => return Err(unexpected(token)),
        };
        self.steps.push(step);
        Ok(())
    }

    fn name(&mut self, name: &str) -> Result<Step, String> {
        if !self.accept("(") {
            let query = self.queries.iter().position(|(id, _)| *id == name);
            let unknown = || format!("No query has the ID '{name}'.");
            return query.map(Step::Query).ok_or_else(unknown);
        }
        if name == "METRICS" {
            return self.metrics();
        }
        let unsupported = || format!("The function {name} is not supported.");
        let function = Function::named(name).ok_or_else(unsupported)?;
        Ok(Step::Call(function, self.list(")")?))
    }

    /// Parses the rest of `METRICS()` or `METRICS("part of an ID")`.
    fn metrics(&mut self) -> Result<Step, String> {
        let part = match self.tokens.next_if(|token| matches!(token, Token::Text(_))) {
            Some(Token::Text(part)) => part,
            _ => "",
        };
        self.require(")")?;
        let queries = self.queries.iter().enumerate();
        let metrics = queries.filter(|(_, (id, text))| text.is_none() && id.contains(part));
        Ok(Step::Metrics(metrics.map(|(index, _)| index).collect()))
    }

    /// Parses comma-separated expressions up to `end`, and returns their number.
    fn list(&mut self, end: &str) -> Result<usize, String> {
        let mut count = 0;
        while !self.accept(end) {
            if count > 0 {
                self.require(",")?;
            }
            self.expression(0)?;
            count += 1;
        }
        Ok(count)
    }

    fn accept(&mut self, symbol: &str) -> bool {
        let is_symbol = |token: &Token<'_>| matches!(token, Token::Word(word) if *word == symbol);
        self.tokens.next_if(is_symbol).is_some()
    }

    fn require(&mut self, symbol: &str) -> Result<(), String> {
        match self.accept(symbol) {
            true => Ok(()),
            false => Err(unexpected(self.tokens.next())),
        }
    }
}

/// Returns the precedence and step of a binary operator.
fn operator(token: &Token<'_>) -> Option<(u8, Step)> {
    let Token::Word(symbol) = token else {
        return None;
    };
    let (precedence, apply): (u8, fn(f64, f64) -> f64) = match *symbol {
        "OR" | "||" => (1, |left, right| f64::from(left != 0.0 || right != 0.0)),
        "AND" | "&&" => (2, |left, right| f64::from(left != 0.0 && right != 0.0)),
        "==" => (3, |left, right| f64::from(left == right)),
        "!=" => (3, |left, right| f64::from(left != right)),
        "<" => (3, |left, right| f64::from(left < right)),
        "<=" => (3, |left, right| f64::from(left <= right)),
        ">" => (3, |left, right| f64::from(left > right)),
        ">=" => (3, |left, right| f64::from(left >= right)),
        "+" => (4, |left, right| left + right),
        "-" => (4, |left, right| left - right),
        "*" => (5, |left, right| left * right),
        "/" => (5, |left, right| left / right),
        "^" => (POWER_PRECEDENCE, f64::powf),
        _ => return None,
    };
    Some((precedence, Step::Operator(apply)))
}

fn unexpected(token: Option<Token<'_>>) -> String {
    match token {
        Some(Token::Number(number)) => format!("Unexpected number {number}."),
        Some(Token::Word(word)) => format!("Unexpected '{word}'."),
        Some(Token::Text(text)) => format!("Unexpected string \"{text}\"."),
        None => "It is incomplete.".to_owned(),
    }
}
