//! The threads that work with keys: their stacks and control blocks lie in the secret arena, they
//! live until the process ends, and a panic in one ends the process.

use std::alloc::{GlobalAlloc, Layout};
use std::ffi::{CString, c_void};
use std::io;
use std::mem::MaybeUninit;
use std::panic::AssertUnwindSafe;
use std::ptr::NonNull;
use std::sync::atomic::AtomicU32;
use std::sync::mpsc;

use rustix::mm::MprotectFlags;
use rustix::thread::futex;

use crate::arena::Heap;

mod registers;

pub use registers::wipe_registers;

/// The stack of a worker thread, in bytes, with its thread control block and without its guard page.
pub const STACK_BYTES: usize = 256 << 10;

/// Returns the arena memory of one thread in bytes, for a kernel page size of `page_bytes`.
pub const fn thread_arena_bytes(page_bytes: usize) -> usize {
    STACK_BYTES + page_bytes
}

/// Why a thread could not be started.
#[derive(Debug, thiserror::Error)]
pub enum SpawnError {
    /// The arena has no room for the stack, or the heap has no arena.
    #[error("the secret arena has no room for the stack of a thread")]
    NoStack,
    /// The page below the stack could not be made inaccessible.
    #[error("the guard page of a stack could not be protected")]
    NoGuard(#[source] io::Error),
    /// The name contains a NUL.
    #[error("the name of a thread contains a NUL")]
    Name,
    /// The C library or the kernel refused.
    #[error("a thread could not be created")]
    Refused(#[source] io::Error),
}

/// Starts a thread that runs `work` on a stack in the arena of `heap`. Its name is the first 15
/// bytes of `name`.
///
/// Returns once the thread is running. From then on only `work` makes system calls, so the seccomp
/// filter can be applied. The thread is never joined: it sleeps forever if `work` returns, and the
/// process aborts if `work` panics.
///
/// # Errors
/// [`SpawnError`]; the stack is freed.
pub fn spawn(
    heap: &Heap,
    name: &str,
    work: impl FnOnce() + Send + 'static,
) -> Result<(), SpawnError> {
    let name = CString::new(name).map_err(|_| SpawnError::Name)?;
    let stack = Stack::allocate(heap)?;
    let (started, running) = mpsc::channel();
    let job = Box::new(Job {
        work: Box::new(move || {
            let _unnamed = rustix::thread::set_name(&name);
            let _waiting = started.send(());
            drop(started);
            work();
        }),
    });
    create(&stack, job)?;
    std::mem::forget(stack);
    // The result is ignored, because `recv` cannot fail: the thread sends before it drops its
    // sender, and a panic before that ends the process.
    let _running = running.recv();
    Ok(())
}

/// Ends the process at once. It avoids exit(3), which lets one thread run the handlers and parks
/// the others in a system call that the sandbox forbids.
pub fn end_process() -> ! {
    // SAFETY: _exit takes a number and does not return.
    unsafe { libc::_exit(0) }
}

/// Blocks forever, for a thread that has finished its work. If the thread exited, the kernel would
/// have to wake joiners through a shared futex in secret memory, which it cannot do.
pub fn park_forever() -> ! {
    let word = AtomicU32::new(0);
    loop {
        let _woken = futex::wait(&word, futex::Flags::PRIVATE, 0, None);
    }
}

struct Job {
    work: Box<dyn FnOnce() + Send>,
}

/// A guard page and a stack above it.
struct Stack<'a> {
    heap: &'a Heap,
    base: NonNull<u8>,
    guard_bytes: usize,
}

impl<'a> Stack<'a> {
    fn layout(guard_bytes: usize) -> Result<Layout, SpawnError> {
        Layout::from_size_align(thread_arena_bytes(guard_bytes), guard_bytes)
            .map_err(|_| SpawnError::NoStack)
    }

    fn allocate(heap: &'a Heap) -> Result<Self, SpawnError> {
        // The heap knows the page size only once it has an arena, which the stack needs anyway.
        let guard_bytes = heap.kernel_page_bytes().ok_or(SpawnError::NoStack)?;
        // SAFETY: the layout is not empty.
        let base = unsafe { heap.alloc(Self::layout(guard_bytes)?) };
        let base = NonNull::new(base).ok_or(SpawnError::NoStack)?;
        let stack = Self {
            heap,
            base,
            guard_bytes,
        };
        stack.guard(MprotectFlags::empty())?;
        Ok(stack)
    }

    fn guard(&self, access: MprotectFlags) -> Result<(), SpawnError> {
        // SAFETY: the first page of the allocation is ours, and the stack does not include it.
        unsafe { rustix::mm::mprotect(self.base.as_ptr().cast(), self.guard_bytes, access) }
            .map_err(|cause| SpawnError::NoGuard(cause.into()))
    }

    fn lowest(&self) -> *mut c_void {
        self.base.as_ptr().wrapping_add(self.guard_bytes).cast()
    }
}

impl Drop for Stack<'_> {
    fn drop(&mut self) {
        let access = MprotectFlags::READ | MprotectFlags::WRITE;
        // If the guard page cannot be made writable, it cannot be wiped, so the stack is leaked.
        if let (Ok(()), Ok(layout)) = (self.guard(access), Self::layout(self.guard_bytes)) {
            // SAFETY: `allocate` took it from this heap with this layout, and no thread runs on it.
            unsafe { self.heap.dealloc(self.base.as_ptr(), layout) };
        }
    }
}

fn create(stack: &Stack<'_>, job: Box<Job>) -> Result<(), SpawnError> {
    let mut attributes = Attributes::new()?;
    attributes.set_stack(stack)?;
    attributes.set_detached()?;
    let mut thread = MaybeUninit::uninit();
    let job = Box::into_raw(job);
    // SAFETY: the attributes are initialised, `run` takes over the job, and the stack is the
    // thread's alone for as long as the process lives.
    let code = unsafe {
        libc::pthread_create(
            thread.as_mut_ptr(),
            attributes.as_ptr(),
            run,
            job.cast::<c_void>(),
        )
    };
    check(code).inspect_err(|_| {
        // SAFETY: no thread was made, so the job is still ours.
        drop(unsafe { Box::from_raw(job) });
    })
}

extern "C" fn run(job: *mut c_void) -> *mut c_void {
    // SAFETY: `create` passed a box of exactly this type and gave it up.
    let job = unsafe { Box::from_raw(job.cast::<Job>()) };
    if std::panic::catch_unwind(AssertUnwindSafe(job.work)).is_err() {
        std::process::abort();
    }
    park_forever()
}

struct Attributes(libc::pthread_attr_t);

impl Attributes {
    fn new() -> Result<Self, SpawnError> {
        let mut attributes = MaybeUninit::uninit();
        // SAFETY: the pointer is to room for the attributes.
        check(unsafe { libc::pthread_attr_init(attributes.as_mut_ptr()) })?;
        // SAFETY: pthread_attr_init initialised them.
        Ok(Self(unsafe { attributes.assume_init() }))
    }

    fn set_stack(&mut self, stack: &Stack<'_>) -> Result<(), SpawnError> {
        // SAFETY: `STACK_BYTES` bytes from `lowest` on are mapped, writable and the thread's alone.
        check(unsafe { libc::pthread_attr_setstack(&mut self.0, stack.lowest(), STACK_BYTES) })
    }

    fn set_detached(&mut self) -> Result<(), SpawnError> {
        let state = libc::PTHREAD_CREATE_DETACHED;
        // SAFETY: the attributes are initialised.
        check(unsafe { libc::pthread_attr_setdetachstate(&mut self.0, state) })
    }

    fn as_ptr(&self) -> *const libc::pthread_attr_t {
        &self.0
    }
}

impl Drop for Attributes {
    fn drop(&mut self) {
        // SAFETY: the attributes are initialised and not used again.
        let _code = unsafe { libc::pthread_attr_destroy(&mut self.0) };
    }
}

fn check(code: libc::c_int) -> Result<(), SpawnError> {
    match code {
        0 => Ok(()),
        code => Err(SpawnError::Refused(io::Error::from_raw_os_error(code))),
    }
}
