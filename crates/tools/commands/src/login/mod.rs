//! `klamm login` and `klamm logout`: a person's sign-in for a profile.

mod browser;
mod login_command;
mod logout;

pub use login_command::LoginArgs;
pub use logout::LogoutArgs;
