//! This test changes the limits and the signal handlers of its process. So it is the only test in its program.

use std::time::{Duration, Instant};

use admin::stop_signal::StopSignal;
use rustix::process::{Resource, Rlimit, Signal, getpid, getrlimit, kill_process, setrlimit};

#[test]
fn listen_succeeds_only_when_the_signals_are_handled() {
    let before = getrlimit(Resource::Nofile);
    let no_files = Rlimit {
        current: Some(0),
        maximum: before.maximum,
    };
    setrlimit(Resource::Nofile, no_files).unwrap();
    let without_files = StopSignal::listen();
    setrlimit(Resource::Nofile, before).unwrap();
    assert!(without_files.is_err(), "signal handling needs file descriptors");

    // The signal would end this process if its handler weren't registered yet.
    let stop = StopSignal::listen().unwrap();
    kill_process(getpid(), Signal::TERM).unwrap();
    let deadline = Instant::now() + Duration::from_secs(60);
    while !stop.requested() && Instant::now() < deadline {
        stop.wait(Duration::from_millis(1));
    }
    assert_eq!(stop.exit_code(), Some(143));
}
