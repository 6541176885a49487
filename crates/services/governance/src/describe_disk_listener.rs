//! DescribeDiskListener: the URL at which machines unlock their disks.

use strongroom_aws::strongroom::{DescribeDiskListenerRequest, DescribeDiskListenerResponse};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;

pub(super) struct DescribeDiskListener;

impl Operation for DescribeDiskListener {
    type Input = DescribeDiskListenerRequest;
    type Output = DescribeDiskListenerResponse;

    fn targets(_: &DescribeDiskListenerRequest) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<DescribeDiskListenerResponse, Failure> {
        let url = request.core().settings.disks_url.as_deref();
        Ok(DescribeDiskListenerResponse {
            url: url.map(Into::into),
        })
    }
}
