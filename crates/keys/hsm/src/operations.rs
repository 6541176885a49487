//! The active multi-part operations of an application. A client may keep the id of an operation
//! that has ended, so that id must never name another one.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use strongroom_base::Random;
use strongroom_key_protocol::error::ErrorCode;

use crate::authorization::Action;
use crate::disclosure::Oracle;
use crate::mechanisms::multipart::Multipart;

/// The maximum number of active operations per application: one for each session of the library.
const ACTIVE_MAX: usize = 1024;

/// An active operation, with the permission that each of its parts needs.
pub(crate) struct Operation {
    pub(crate) multipart: Multipart,
    pub(crate) action: Action,
    pub(crate) oracle: Oracle,
    pub(crate) mechanism: u32,
    pub(crate) key: u64,
    /// Whether a part has been counted as a use of the key.
    pub(crate) is_counted: bool,
}

/// The active operations of an application.
pub(crate) struct Operations(Mutex<Table>);

struct Table {
    /// Each operation has its own lock, so that several can run in parallel.
    active: HashMap<u32, Arc<Mutex<Option<Operation>>>>,
    first_id: u32,
    issued: u32,
}

impl Operations {
    /// Creates an empty table. Ids count up from a random start, because the client may still hold
    /// ids from another HSM or from before a restart.
    pub(crate) fn new(random: &dyn Random) -> Self {
        let mut first_id = [0; 4];
        random.fill(&mut first_id);
        Self(Mutex::new(Table {
            active: HashMap::new(),
            first_id: u32::from_be_bytes(first_id),
            issued: 0,
        }))
    }

    /// Adds an operation and returns its id.
    ///
    /// # Errors
    /// [`ErrorCode::DeviceMemory`] if too many are active, or the application has used all 2^32
    /// ids.
    pub(crate) fn begin(&self, operation: Operation) -> Result<u32, ErrorCode> {
        let mut table = lock(&self.0);
        if table.active.len() >= ACTIVE_MAX {
            return Err(ErrorCode::DeviceMemory);
        }
        let id = table.first_id.wrapping_add(table.issued);
        table.issued = table.issued.checked_add(1).ok_or(ErrorCode::DeviceMemory)?;
        table
            .active
            .insert(id, Arc::new(Mutex::new(Some(operation))));
        Ok(id)
    }

    /// Runs one step of an operation.
    ///
    /// # Errors
    /// [`ErrorCode::OperationNotInitialized`] for an unknown id. An error of `step` ends the
    /// operation.
    pub(crate) fn update<T>(
        &self,
        id: u32,
        step: impl FnOnce(&mut Operation) -> Result<T, ErrorCode>,
    ) -> Result<T, ErrorCode> {
        let slot = lock(&self.0).active.get(&id).cloned();
        let slot = slot.ok_or(ErrorCode::OperationNotInitialized)?;
        let mut slot = lock(&slot);
        let result = step(slot.as_mut().ok_or(ErrorCode::OperationNotInitialized)?);
        if result.is_err() {
            *slot = None;
            lock(&self.0).active.remove(&id);
        }
        result
    }

    /// Removes an operation and returns it.
    ///
    /// # Errors
    /// [`ErrorCode::OperationNotInitialized`] for an unknown id.
    pub(crate) fn remove(&self, id: u32) -> Result<Operation, ErrorCode> {
        let slot = lock(&self.0).active.remove(&id);
        let operation = slot.and_then(|slot| lock(&slot).take());
        operation.ok_or(ErrorCode::OperationNotInitialized)
    }

    /// Ends all operations.
    pub(crate) fn clear(&self) {
        lock(&self.0).active.clear();
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
