//! Declares the bench of one crate.

/// Declares `Bench`, which wraps [`crate::Bench`] and serves the given service definitions, or
/// those of a catalog. The type belongs to the calling crate, so that its tests can add methods.
#[macro_export]
macro_rules! bench {
    (catalog = $catalog:path) => {
        pub(crate) struct Bench($crate::Bench);

        #[allow(dead_code, reason = "not every crate needs every kind of store")]
        impl Bench {
            pub(crate) async fn new() -> Self {
                Self::on(std::sync::Arc::new($crate::store::Memory::new())).await
            }

            /// Returns a bench on which concurrent calls conflict.
            pub(crate) async fn with_late_commits() -> Self {
                Self::with_fillable_store().await.0
            }

            /// Returns a bench, and a switch that makes its store refuse commits for lack of space.
            pub(crate) async fn with_fillable_store()
            -> (Self, std::sync::Arc<std::sync::atomic::AtomicBool>) {
                let store = $crate::Late::default();
                let is_full = std::sync::Arc::clone(&store.is_full);
                (Self::on(std::sync::Arc::new(store)).await, is_full)
            }

            pub(crate) async fn on(engine: std::sync::Arc<dyn $crate::store::Engine>) -> Self {
                Self($crate::Bench::on(&$catalog, engine).await)
            }
        }

        impl std::ops::Deref for Bench {
            type Target = $crate::Bench;

            fn deref(&self) -> &Self::Target {
                &self.0
            }
        }

        impl std::ops::DerefMut for Bench {
            fn deref_mut(&mut self) -> &mut Self::Target {
                &mut self.0
            }
        }
    };
    ($($definition:path),+ $(,)?) => {
        static SERVICES: &[&$crate::core::catalog::Definition] = &[$(&$definition),+];
        static CATALOG: std::sync::LazyLock<$crate::core::catalog::Catalog> =
            std::sync::LazyLock::new(|| $crate::core::catalog::Catalog::new(SERVICES));
        $crate::bench!(catalog = CATALOG);
    };
}
