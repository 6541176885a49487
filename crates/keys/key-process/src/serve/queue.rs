//! A queue for commands that would block a lane. A full queue rejects a command at once, so a lane
//! never waits for room.

use std::collections::VecDeque;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

use strongroom_key_protocol::Code;

/// An item whose size counts against a queue's limit.
pub trait Bytes {
    /// Returns the size in bytes.
    fn bytes(&self) -> usize;
}

/// A bounded first-in, first-out queue of commands for worker threads.
pub struct Queue<T> {
    commands_max: usize,
    bytes_max: usize,
    content: Mutex<Content<T>>,
    came: Condvar,
}

struct Content<T> {
    commands: VecDeque<T>,
    bytes: usize,
}

impl<T: Bytes> Queue<T> {
    /// Creates a queue for at most `commands_max` commands with a total size of `bytes_max`.
    pub fn new(commands_max: usize, bytes_max: usize) -> Self {
        Self {
            commands_max,
            bytes_max,
            content: Mutex::new(Content {
                commands: VecDeque::new(),
                bytes: 0,
            }),
            came: Condvar::new(),
        }
    }

    /// Appends `command`.
    ///
    /// # Errors
    /// [`Code::Busy`] when it is full.
    pub fn push(&self, command: T) -> Result<(), Code> {
        let mut content = self.content();
        let bytes = content.bytes + command.bytes();
        if content.commands.len() >= self.commands_max || bytes > self.bytes_max {
            return Err(Code::Busy);
        }
        content.bytes = bytes;
        content.commands.push_back(command);
        drop(content);
        self.came.notify_one();
        Ok(())
    }

    /// Adds `command` even if the queue is full. The caller must limit the number of such commands.
    pub fn push_past_limit(&self, command: T) {
        let mut content = self.content();
        content.bytes += command.bytes();
        content.commands.push_back(command);
        drop(content);
        self.came.notify_one();
    }

    /// Waits for the next command. Returns `None` if the queue is empty and `has_other_work` reports
    /// other work.
    pub fn next(&self, has_other_work: impl Fn() -> bool) -> Option<T> {
        let mut content = self.content();
        loop {
            if let Some(command) = content.commands.pop_front() {
                content.bytes -= command.bytes();
                return Some(command);
            }
            if has_other_work() {
                return None;
            }
            content = self
                .came
                .wait(content)
                .unwrap_or_else(PoisonError::into_inner);
        }
    }

    /// Wakes one waiting thread, so that it checks for other work again.
    pub fn wake(&self) {
        // The thread checks under this lock, so taking it prevents a lost wakeup.
        drop(self.content());
        self.came.notify_one();
    }

    fn content(&self) -> MutexGuard<'_, Content<T>> {
        self.content.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
