//! DescribeClusterStatus: the nodes, backups, certificates and conditions of the whole server.
//!
//! They name the operator's hosts and files. Any tenant can give itself any permission, so the
//! operator must also list the account in the configuration.

use std::pin::Pin;

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{
    DescribeClusterStatusRequest, DescribeClusterStatusResponse, NodeDescription,
    NodeDescriptionList,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse_with};

const NOT_LISTED: &str = "This account may not read the status of the server. Its operator can add \
                          the account to status_accounts in the [console] table.";

/// Describes all nodes, with the lines of `strongroom status` if its argument is true. It returns
/// `None` once the server is gone.
pub struct StatusSource(pub Box<dyn Fn(bool) -> Gathering + Send + Sync>);

type Gathering = Pin<Box<dyn Future<Output = Option<Vec<NodeDescription>>> + Send>>;

pub(super) struct DescribeClusterStatus;

impl Operation for DescribeClusterStatus {
    type Input = DescribeClusterStatusRequest;
    type Output = DescribeClusterStatusResponse;

    fn targets(_: &DescribeClusterStatusRequest) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DescribeClusterStatusResponse, Failure> {
        let call = request.call();
        if !is_account_listed(call) {
            return Err(refuse_with(KmsException::AccessDenied, NOT_LISTED));
        }
        let absent = || StatusSource(Box::new(|_| Box::pin(async { None })));
        let includes_lines = request
            .input()
            .includes_lines
            .is_some_and(|switch| switch.0);
        let gathering = (call.core.extensions.get_or_insert_with(absent).0)(includes_lines);
        let nodes = gathering.await;
        let nodes = nodes.ok_or(Cause::Invariant("a call has no server"))?;
        Ok(DescribeClusterStatusResponse {
            nodes: NodeDescriptionList(nodes),
        })
    }
}

/// On a development server, anybody can act as any account.
pub(super) fn is_account_listed(call: &Call<'_>) -> bool {
    let settings = &call.core.settings;
    settings.development.is_some() || settings.status_accounts.contains(&call.caller.account)
}
