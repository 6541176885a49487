//! The exchanges of single sign-on, with the server and the browser.

mod callback;
pub(crate) mod exchange;
pub(crate) mod flow;
