//! Decides the state of an alarm from its recent data points (CloudWatch User Guide, "How alarm
//! state is evaluated when data is missing" and "Avoiding premature transitions to alarm state").

/// The number of periods that are read in addition to the evaluation periods, as in AWS's examples.
const EXTRA_PERIODS: usize = 2;

/// The state of an alarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// The metric is within the threshold.
    Ok,
    /// The metric breaches the threshold.
    Alarm,
    /// There are too few data points to decide.
    InsufficientData,
}

/// How a data point is compared with the threshold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Comparison {
    /// `>`
    Greater,
    /// `>=`
    GreaterOrEqual,
    /// `<`
    Less,
    /// `<=`
    LessOrEqual,
}

/// The values of `TreatMissingData`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissingData {
    /// Only existing data points count.
    Missing,
    /// As `Missing`, but the alarm keeps its state if they are too few.
    Ignore,
    /// A missing data point breaches the threshold.
    Breaching,
    /// A missing data point is within the threshold.
    NotBreaching,
}

/// An "M out of N" condition.
#[derive(Clone, Copy, Debug)]
pub struct Rule {
    /// The comparison that a breaching data point satisfies.
    pub comparison: Comparison,
    /// The right side of the comparison.
    pub threshold: f64,
    /// M.
    pub datapoints_to_alarm: usize,
    /// N.
    pub evaluation_periods: usize,
    /// The treatment of missing data points.
    pub missing_data: MissingData,
}

/// An evaluated data point.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Datapoint {
    /// 1 for the most recent period, 2 for the one before, and so on.
    pub age: usize,
    /// The value.
    pub value: f64,
}

/// The result of an evaluation.
#[derive(Clone, Debug, PartialEq)]
pub struct Verdict {
    /// The state that the alarm must have.
    pub state: State,
    /// The most recent existing data points, newest first: at most N.
    pub datapoints: Vec<Datapoint>,
    /// The number of those that breach the threshold.
    pub breaching: usize,
}

impl Comparison {
    /// Returns the operator in words.
    pub fn phrase(self) -> &'static str {
        match self {
            Self::Greater => "greater than",
            Self::GreaterOrEqual => "greater than or equal to",
            Self::Less => "less than",
            Self::LessOrEqual => "less than or equal to",
        }
    }
}

impl MissingData {
    /// Parses a value of `TreatMissingData`.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "missing" => Some(Self::Missing),
            "ignore" => Some(Self::Ignore),
            "breaching" => Some(Self::Breaching),
            "notBreaching" => Some(Self::NotBreaching),
            _ => None,
        }
    }
}

impl Rule {
    /// Returns the number of periods in the evaluation range.
    pub fn range(&self) -> usize {
        self.evaluation_periods.saturating_add(EXTRA_PERIODS)
    }

    /// Evaluates the `values` of the evaluation range, oldest first. Returns `None` if the alarm
    /// keeps its state.
    pub fn evaluate(&self, values: &[Option<f64>]) -> Option<Verdict> {
        let datapoints: Vec<Datapoint> = (1..)
            .zip(values.iter().rev())
            .filter_map(|(age, value)| value.map(|value| Datapoint { age, value }))
            .take(self.evaluation_periods)
            .collect();
        let breaches = |point: &&Datapoint| self.is_breached_by(point.value);
        let breaching = datapoints.iter().filter(breaches).count();
        Some(Verdict {
            state: self.state(&datapoints, breaching)?,
            datapoints,
            breaching,
        })
    }

    fn state(&self, datapoints: &[Datapoint], breaching: usize) -> Option<State> {
        let missing = self.evaluation_periods.saturating_sub(datapoints.len());
        let is_enough = |count: usize| count >= self.datapoints_to_alarm;
        let oldest_age = datapoints.last().map_or(0, |point| point.age);
        match self.missing_data {
            _ if is_enough(breaching) => Some(State::Alarm),
            MissingData::Breaching if is_enough(breaching + missing) => Some(State::Alarm),
            MissingData::Breaching | MissingData::NotBreaching => Some(State::Ok),
            _ if breaching < datapoints.len() => Some(State::Ok),
            MissingData::Ignore => None,
            // Nothing but breaching and missing data points for at least M periods.
            MissingData::Missing if is_enough(oldest_age) => Some(State::Alarm),
            MissingData::Missing => Some(State::InsufficientData),
        }
    }

    fn is_breached_by(&self, value: f64) -> bool {
        match self.comparison {
            Comparison::Greater => value > self.threshold,
            Comparison::GreaterOrEqual => value >= self.threshold,
            Comparison::Less => value < self.threshold,
            Comparison::LessOrEqual => value <= self.threshold,
        }
    }
}
