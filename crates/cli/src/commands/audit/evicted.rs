//! Reads the evicted segments of a data folder through its server, which has the key of the backup
//! target's copies.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_admin::socket::request::FetchAuditSegment;
use strongroom_core::audit::audit_folder;
use strongroom_core::audit::log::content::{self, SegmentId, SegmentSource};

use crate::BoxError;
use crate::operator::Server;

impl SegmentSource for Server {
    fn fetch(&self, segment: SegmentId) -> Result<Vec<u8>, String> {
        let mut server = self
            .connect()
            .map_err(|error| format!("only the unsealed server can read it ({error})"))?;
        let reply = server.ask(FetchAuditSegment { segment });
        let stored = reply.map_err(|error| error.to_string())?.stored;
        STANDARD.decode(stored).map_err(|error| error.to_string())
    }
}

/// Lets this process read the evicted segments of `server`, for as long as the result exists.
pub(crate) fn attach(server: &Server) -> Result<Arc<dyn SegmentSource>, BoxError> {
    let source: Arc<dyn SegmentSource> = Arc::new(server.clone());
    content::attach(&audit_folder(&server.data()?), &source);
    Ok(source)
}
