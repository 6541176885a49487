//! The macro that declares a command table: numbers, fields and replies in one place.

use crate::wire::Field;

/// A request, with its command number and reply type.
pub trait Command<'a>: Field<'a> {
    /// The command number.
    const NUMBER: u8;
    /// The body of a successful reply.
    type Reply: for<'b> Field<'b>;
}

/// Declares the commands of one table, each with its number, fields and reply, and `TABLE` of them
/// all.
macro_rules! commands {
    ($($(#[$meta:meta])* $number:literal $name:ident $(<$life:lifetime>)? { $($(#[$field_meta:meta])* $field:ident: $type:ty),* $(,)? } -> $reply:ty;)*) => {
        $(
            crate::message! { $(#[$meta])* $name $(<$life>)? { $($(#[$field_meta])* $field: $type),* } }
            commands!(@impl $number $name [$($life)?] $reply);
        )*

        /// Every command: number and name.
        pub const TABLE: &[(u8, &str)] = &[$(($number, stringify!($name))),*];
    };
    (@impl $number:literal $name:ident [] $reply:ty) => {
        impl $crate::table::Command<'_> for $name { const NUMBER: u8 = $number; type Reply = $reply; }
    };
    (@impl $number:literal $name:ident [$life:lifetime] $reply:ty) => {
        impl<$life> $crate::table::Command<$life> for $name<$life> { const NUMBER: u8 = $number; type Reply = $reply; }
    };
}

pub(crate) use commands;
