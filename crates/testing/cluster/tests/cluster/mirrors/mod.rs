//! `klamm mirror` between two clusters. The simulation has the faults and leader changes.

mod clients;
mod copy_back;
mod cutover;
mod groups;
mod logins;
mod sites;
mod start;
