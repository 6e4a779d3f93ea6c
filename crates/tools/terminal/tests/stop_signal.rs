//! This test changes the resource limits and the signal handlers of its process. So it is the only test in its test
//! binary.

use std::time::{Duration, Instant};

use rustix::process::{Resource, Rlimit, Signal, getpid, getrlimit, kill_process, setrlimit};
use terminal::stop_signal::StopSignal;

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

    // `listen` must register the handler before it returns. Otherwise the SIGTERM below would kill this process.
    let stop = StopSignal::listen().unwrap();
    kill_process(getpid(), Signal::TERM).unwrap();
    let deadline = Instant::now() + Duration::from_secs(60);
    while !stop.requested() && Instant::now() < deadline {
        stop.wait(Duration::from_millis(1));
    }
    assert_eq!(stop.exit_code(), Some(143));
}
