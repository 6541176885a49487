//! The bench of this crate's tests, with every service.

use std::sync::Arc;

use crate::development::Development;

strongroom_workbench::bench!(catalog = crate::services::CATALOG);

impl Bench {
    /// A bench of a development server.
    pub(crate) async fn for_development() -> Self {
        let mut bench = Self::new().await;
        bench.develop(Arc::<Development>::default()).await;
        bench
    }
}
