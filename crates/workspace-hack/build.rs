//! Makes cargo consider the build dependencies.

fn main() {}
