//! Tests the properties that every decision has, for any policies and requests, and the cost of a
//! decision.

#[cfg(test)]
mod allocations;
#[cfg(test)]
mod hostile;
#[cfg(test)]
mod properties;
#[cfg(test)]
mod world;
