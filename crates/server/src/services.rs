//! The services, each in a folder of its own: what it is called and speaks, the table of its operations, and its rules. Routing,
//! authorization, audit, metrics, documents and the exhaustive tests walk these tables.

use std::collections::HashMap;
use std::sync::LazyLock;

use crate::operation::{Op, Service};
use crate::request::Run;

pub(crate) mod acm;
pub(crate) mod acm_pca;
pub(crate) mod cloudhsm;
pub(crate) mod cloudtrail;
pub(crate) mod cloudwatch;
pub mod explain;
pub(crate) mod gathering;
pub(crate) mod iam;
pub mod kms;
mod page_tokens;
pub mod quotas;
pub mod reference;
pub(crate) mod s3;
pub(crate) mod secretsmanager;
mod strongroom;
pub(crate) mod sts;
mod tagging;

/// Every service with the tables of its operations, in the order of documents. A service that is not in this list does not exist.
// As a constant, it would have every operation compiled again in each crate that inlines a reader.
static SERVICES: &[(&Service, &[&[Row]])] = &[
    (&kms::SERVICE, &[kms::OPERATIONS]),
    (&sts::SERVICE, &[sts::OPERATIONS]),
    (&iam::SERVICE, iam::TABLES),
    (&cloudtrail::SERVICE, &[cloudtrail::OPERATIONS]),
    (&cloudwatch::SERVICE, &[cloudwatch::OPERATIONS]),
    (&cloudhsm::SERVICE, &[cloudhsm::OPERATIONS]),
    (&s3::SERVICE, &[s3::OPERATIONS]),
    (&secretsmanager::SERVICE, &[secretsmanager::OPERATIONS]),
    (&tagging::SERVICE, &[tagging::OPERATIONS]),
    (&acm_pca::SERVICE, &[acm_pca::OPERATIONS]),
    (&acm::SERVICE, &[acm::OPERATIONS]),
    (&strongroom::SERVICE, &[strongroom::OPERATIONS]),
];

/// An operation, and what carries it out.
#[derive(Clone, Copy)]
pub struct Row {
    /// The operation.
    pub op: Op,
    /// Decodes, authorizes and runs it.
    pub run: Run,
}

/// Every operation. One that is not in this table does not exist.
pub static OPS: &[Row] = &all::<{ count() }>();

const fn count() -> usize {
    let (mut count, mut services) = (0, SERVICES);
    while let [(_, tables), rest @ ..] = services {
        count += strongroom_base::join::count(tables);
        services = rest;
    }
    count
}

/// The rows of all services in one table, numbered.
#[expect(
    clippy::indexing_slicing,
    reason = "the compiler evaluates this function, and with it every index"
)]
const fn all<const COUNT: usize>() -> [Row; COUNT] {
    let mut all = [SERVICES[0].1[0][0]; COUNT];
    let (mut number, mut services) = (0, SERVICES);
    while let [(_, tables), rest @ ..] = services {
        let mut tables = *tables;
        while let [rows, other_tables @ ..] = tables {
            let mut rows = *rows;
            while let [row, others @ ..] = rows {
                all[number] = *row;
                all[number].op.number = number;
                number += 1;
                rows = others;
            }
            tables = other_tables;
        }
        services = rest;
    }
    all
}

/// Every operation, in the order of their numbers.
pub fn operations() -> impl Iterator<Item = &'static Op> + Clone {
    OPS.iter().map(|row| &row.op)
}

/// Every service, in the order of documents.
pub fn services() -> impl Iterator<Item = &'static Service> {
    SERVICES.iter().map(|(service, _)| *service)
}

/// The service of which `is_it` is true, if there is one.
pub(crate) fn service(is_it: impl Fn(&Service) -> bool) -> Option<&'static Service> {
    services().find(|service| is_it(service))
}

/// The operation of `service` that a client means.
pub fn find(service: &Service, name: &str) -> Option<&'static Row> {
    static BY_NAME: LazyLock<HashMap<(usize, &str), &Row>> = LazyLock::new(|| {
        let named = OPS
            .iter()
            .map(|row| ((address(row.op.service), row.op.name), row));
        named.collect()
    });
    BY_NAME.get(&(address(service), name)).copied()
}

/// Tells services apart in less time than their names do.
fn address(service: &Service) -> usize {
    std::ptr::from_ref(service).addr()
}

/// Writes a table of operations of the `SERVICE` in scope. A row has the operation's name, what carries it out, on what it needs permission for which
/// actions, its [`AuditClass`](crate::operation::AuditClass), what the audit records of its answer, if anything, and how many calls a
/// second AWS lets an account make, if that is counted for this operation alone.
macro_rules! table {
    ($($name:literal $run:expr, $resource:ident $(($description:expr))? [$($action:literal),*], $audit:ident $(, $answer:ident)? $(, $calls:literal)?;)*) => {
        /// The operations that this module serves, by name.
        pub(in crate::services) const OPERATIONS: &[$crate::services::Row] = &[$($crate::services::Row {
            op: $crate::operation::Op {
                name: $name,
                service: &SERVICE,
                actions: &[$($action),*],
                resource: $crate::operation::ResourceKind::$resource $(($description))?,
                audit: $crate::operation::AuditClass::$audit,
                answer: $crate::services::answer!($($answer)?),
                calls_per_second: $crate::services::calls_per_second!($($calls)?),
                number: 0,
            },
            run: $run,
        }),*];
    };
}
macro_rules! answer {
    () => {
        $crate::operation::Answer::Unrecorded
    };
    ($answer:ident) => {
        $crate::operation::Answer::$answer
    };
}
macro_rules! calls_per_second {
    () => {
        None
    };
    ($calls:literal) => {
        Some($calls)
    };
}
use {answer, calls_per_second, table};

#[cfg(test)]
mod tests;
