//! Usage tracking: quotas, the last use of each key, and CloudWatch metrics.

pub mod credentials;
pub mod last_use;
pub mod latency_cost;
pub mod quotas;
pub mod secret_reads;
pub mod series;
pub mod turns;
