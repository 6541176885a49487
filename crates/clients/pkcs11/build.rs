//! Binds the library's references to its own symbols. All PKCS#11 modules export the same names, so
//! the function lists would otherwise point into a module loaded earlier with RTLD_GLOBAL.
//!
//! Also keeps the library mapped after `dlclose`, which a JVM calls when it drops a class loader.
//! aws-lc registers destructors that run when a thread ends, which can be later.
//!
//! A DLL always binds to its own symbols, and pins itself in C_Initialize.

fn main() {
    if std::env::var_os("CARGO_CFG_UNIX").is_some() {
        println!("cargo::rustc-link-arg-cdylib=-Wl,-Bsymbolic");
        println!("cargo::rustc-link-arg-cdylib=-Wl,-z,nodelete");
    }
    println!("cargo::rerun-if-changed=build.rs");
}
