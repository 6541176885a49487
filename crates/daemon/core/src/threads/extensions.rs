//! A map from types to shared values, which lets a service attach its own state to a core type.

use std::any::Any;
use std::sync::{Arc, Mutex};

use super::sharded::locked;

/// At most one value of each type.
#[derive(Default)]
pub struct Extensions(Mutex<Vec<Arc<dyn Any + Send + Sync>>>);

impl Extensions {
    /// Adds `value`, unless there is already one of its type.
    pub fn with<T: Any + Send + Sync>(self, value: T) -> Self {
        self.get_or_insert_with(|| value);
        self
    }

    /// Returns the value of type `T`, and creates it on first use.
    pub fn get<T: Any + Default + Send + Sync>(&self) -> Arc<T> {
        self.get_or_insert_with(T::default)
    }

    /// Returns the value of type `T`, and creates it with `create` if there is none.
    pub fn get_or_insert_with<T: Any + Send + Sync>(&self, create: impl FnOnce() -> T) -> Arc<T> {
        let mut values = locked(&self.0);
        let existing = (values.iter()).find_map(|value| Arc::clone(value).downcast().ok());
        existing.unwrap_or_else(|| {
            let value = Arc::new(create());
            values.push(Arc::<T>::clone(&value));
            value
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_type_has_one_value() {
        let extensions = Extensions::default();
        let first = extensions.get_or_insert_with(|| 7_u8);
        assert_eq!(*extensions.get::<u16>(), 0);
        assert!(Arc::ptr_eq(&first, &extensions.get::<u8>()));
    }
}
