//! ShareFetch and ShareAcknowledge on a single broker, with a real log and a real share coordinator. The clock is paused.

mod erasure;
mod fetching;
mod handover;
mod offsets;
mod ordered;
mod queue;
mod sessions;
mod storing;
