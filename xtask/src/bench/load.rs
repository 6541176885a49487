//! A load and what it told: the arguments of `strongroom-load`, and its one line of JSON.

use std::path::Path;
use std::process::Command;

use super::finding::median;
use super::lab::Subject;
use crate::Outcome;
use crate::run::shown;
use crate::server::number;

/// What a server is asked, and by how many.
#[derive(Clone, Debug)]
pub(crate) struct Load(Vec<String>);

impl Load {
    /// `operation` on `connections`, each sending when it has its answer.
    pub(crate) fn new(operation: &str, connections: u64) -> Self {
        Self(Vec::new())
            .with("--operation", operation)
            .with("--connections", connections)
    }

    /// With one more option.
    pub(crate) fn with(mut self, option: &str, value: impl ToString) -> Self {
        self.0.extend([option.to_owned(), value.to_string()]);
        self
    }

    /// Replaces the number of connections.
    pub(crate) fn with_connections(mut self, connections: u64) -> Self {
        let mut words = self
            .0
            .iter_mut()
            .skip_while(|word| *word != "--connections");
        if let Some(value) = words.nth(1) {
            *value = connections.to_string();
        }
        self
    }

    /// Accepts throttling, and abandons the requests that remain at the end.
    pub(crate) fn overloading(mut self) -> Self {
        self.0.push("--overload".to_owned());
        self
    }

    /// Puts `subject` under this load for so long.
    pub(crate) fn run(
        &self,
        program: &Path,
        subject: &Subject,
        seconds: impl ToString,
    ) -> Outcome<Run> {
        let mut command = self.command(program, subject);
        command.args(["--seconds", &seconds.to_string()]);
        for process in &subject.processes {
            command.args(["--process", &process.to_string()]);
        }
        let done = command.output();
        let done = done.map_err(|error| format!("{}: {error}", shown(&command)))?;
        let line = String::from_utf8_lossy(&done.stdout).trim().to_owned();
        let run = Run(line);
        // A load that cannot keep its rate says so; whoever reads the run decides.
        match (run.number("errors_total"), run.number("good")) {
            (Ok(errors), Ok(good)) if errors == 0.0 && good > 0.0 => Ok(run),
            _ if done.status.success() && run.number("throttled").is_ok() => Ok(run),
            _ => {
                let told = String::from_utf8_lossy(&done.stderr);
                Err(format!("{}: {} {told}", shown(&command), run.0))
            }
        }
    }

    /// Does what this says once, which measures nothing: makes keys, or calls.
    pub(crate) fn prepare(&self, program: &Path, subject: &Subject) -> Outcome<()> {
        crate::run::run(&mut self.command(program, subject))
    }

    /// The command that runs it.
    pub(crate) fn command(&self, program: &Path, subject: &Subject) -> Command {
        let mut command = Command::new(program);
        command.args(["--endpoint", &subject.endpoint]);
        command.args(&subject.arguments).args(&self.0);
        command
    }
}

/// What a program told of a run, a line of JSON.
#[derive(Clone, Debug)]
pub(crate) struct Run(String);

impl Run {
    /// What a program printed.
    pub(crate) fn new(line: &str) -> Self {
        Self(line.trim().to_owned())
    }

    pub(crate) fn line(&self) -> &str {
        &self.0
    }

    /// A figure.
    pub(crate) fn number(&self, name: &str) -> Outcome<f64> {
        number(&self.0, name).ok_or_else(|| format!("no {name} in {:?}", self.0))
    }
}

/// Good answers a second.
pub(crate) const RATE: &str = "good_per_second";
/// CPU of the server for an answer.
pub(crate) const CPU: &str = "server_cpu_us_per_request";

/// The median of a figure.
pub(crate) fn middle(runs: &[Run], name: &str) -> Outcome<f64> {
    let values = runs.iter().map(|run| run.number(name));
    median(values.collect::<Outcome<_>>()?).ok_or_else(|| format!("no run has {name}"))
}

/// The median of what a figure of `runs` is of that of `base` in the same round.
pub(crate) fn ratio(runs: &[Run], base: &[Run], name: &str) -> Outcome<f64> {
    median(ratios(runs, base, name)?).ok_or_else(|| format!("no run has {name}"))
}

/// Returns the lowest and the highest of the ratios whose median is [`ratio`].
pub(crate) fn spread(runs: &[Run], base: &[Run], name: &str) -> Outcome<[f64; 2]> {
    let mut ratios = ratios(runs, base, name)?;
    ratios.sort_by(f64::total_cmp);
    match (ratios.first(), ratios.last()) {
        (Some(lowest), Some(highest)) => Ok([*lowest, *highest]),
        _ => Err(format!("no run has {name}")),
    }
}

fn ratios(runs: &[Run], base: &[Run], name: &str) -> Outcome<Vec<f64>> {
    let ratios = runs
        .iter()
        .zip(base)
        .map(|(run, base)| Ok(run.number(name)? / base.number(name)?));
    ratios.collect()
}

#[cfg(test)]
mod tests {
    use super::{Run, middle, ratio, spread};

    #[test]
    fn ratios_are_of_the_same_round() {
        let runs = |values: &[u32]| -> Vec<Run> {
            let lines = values.iter().map(|value| format!("{{\"x\":{value}}}"));
            lines.map(|line| Run::new(&line)).collect()
        };
        let (ours, base) = (runs(&[10, 40, 30]), runs(&[20, 40, 10]));
        assert_eq!(ratio(&ours, &base, "x"), Ok(1.0));
        assert_eq!(spread(&ours, &base, "x"), Ok([0.5, 3.0]));
        assert_eq!(middle(&ours, "x"), Ok(30.0));
        assert!(ratio(&ours, &base, "y").is_err());
        assert!(middle(&[], "x").is_err());
    }
}
