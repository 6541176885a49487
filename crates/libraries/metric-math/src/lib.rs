//! The rules of CloudWatch that need no storage: statistics, metric math, alarm states and
//! dashboard bodies. This crate performs no I/O and reads no clock.

pub mod alarm;
pub mod dashboard;
pub mod math;
mod statistic;

pub use statistic::Statistic;
