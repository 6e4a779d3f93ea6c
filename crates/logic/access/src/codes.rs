//! Declares an enum whose values have a code and a name in Kafka.

macro_rules! coded_enum {
    ($(#[$doc:meta])* $kind:ident { $($(#[$value_doc:meta])* $value:ident = $code:literal $name:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $kind {
            $($(#[$value_doc])* $value = $code,)+
        }

        impl $kind {
            /// All values, ascending by code.
            pub const VALUES: &[Self] = &[$(Self::$value),+];

            /// The value with this code. Returns `None` for an invalid code, and for the codes of UNKNOWN, ANY and
            /// MATCH, which no ACL can have.
            #[must_use]
            pub fn from_code(code: i8) -> Option<Self> {
                Self::VALUES.iter().copied().find(|value| *value as i8 == code)
            }

            /// The name that Kafka's tools print.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$value => $name,)+
                }
            }
        }
    };
}

pub(crate) use coded_enum;
