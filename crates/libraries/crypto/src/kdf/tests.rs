mod argon2id;
mod chosen;
mod hkdf;
mod kbkdf;
