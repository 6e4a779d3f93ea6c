//! Arbitrary bytes as the log of `_schemas` or as requests. Each line is one record or request.

use std::sync::LazyLock;

use schema::framing::SchemaId;
use subjects::{Context, Request, State, decide};

pub(crate) const LOG: &str = r#"{"keytype":"CONFIG","subject":null,"magic":0} {"compatibilityLevel":"BACKWARD_TRANSITIVE"}
{"keytype":"SCHEMA","subject":"a","version":1} {"subject":"a","version":1,"id":1,"schema":"\"int\""}
{"keytype":"SCHEMA","subject":"b","version":1} {"subject":"b","version":1,"id":2,"schema":"\"int\"","references":[{"name":"A","subject":"a","version":1}]}
{"keytype":"CLEAR_SUBJECT","subject":"b"} {}
{"keytype":"DELETE_SUBJECT","subject":"b"} {"subject":"b","version":1}
{"keytype":"MODE","subject":"c"} {"mode":"IMPORT"}
{"keytype":"NOOP","subject":"__klamm_retired_id_3"} {"id":3,"fingerprint":""}
{"keytype":"SCHEMA","subject":"c","version":1}"#;

pub(crate) const REQUESTS: &str = r#"GET /schemas?deleted=true&offset=1&limit=-1
GET /schemas/ids/1/versions?subject=:.:a
POST /subjects/%61 {"schema":"{\"type\":\"int\"}"}
POST /subjects/a/versions?normalize=True {"schema":"\"long\"","metadata":{"properties":{"k":"v"}}}
POST /subjects/c/versions {"schema":"\"int\"","id":7,"version":2,"references":[{"name":"A","subject":"a","version":-1}]}
POST /compatibility/subjects/a/versions/latest?verbose=true {"schema":"\"null\""}
PUT /config/a {"compatibility":"FULL","defaultRuleSet":{"domainRules":[]}}
PUT /mode?force=true {"mode":"IMPORT"}
DELETE /subjects/b?permanent=true
DELETE /subjects/a/versions/1"#;

/// Replays the input, and sends valid requests. Returns whether all records were readable.
pub(crate) fn records(input: &[u8]) -> bool {
    let (state, is_readable) = load(input);
    send(state, REQUESTS.as_bytes());
    is_readable
}

/// Sends the input to a valid registry. Returns whether all requests have succeeded.
pub(crate) fn requests(input: &[u8]) -> bool {
    static VALID: LazyLock<State> = LazyLock::new(|| load(LOG.as_bytes()).0);
    send(VALID.clone(), input)
}

fn load(log: &[u8]) -> (State, bool) {
    let (mut state, mut is_readable) = (State::default(), true);
    for line in log.split(|byte| *byte == b'\n') {
        let mut parts = line.splitn(2, |byte| *byte == b' ');
        is_readable &= state.replay(parts.next().unwrap_or_default(), parts.next()).is_ok();
    }
    (state, is_readable)
}

fn send(mut state: State, requests: &[u8]) -> bool {
    let context = Context {
        allows: &|_| true,
        read_only: None,
        is_overdue: &|| false,
        memory_bytes: usize::MAX,
        may_hold: &|_| true,
        cluster_id: "cluster",
    };
    let mut have_succeeded = true;
    for line in requests.split(|byte| *byte == b'\n') {
        let mut parts = line.splitn(3, |byte| *byte == b' ');
        let [method, target, body] = [(); 3].map(|()| parts.next().unwrap_or_default());
        let [method, target] = [method, target].map(String::from_utf8_lossy);
        let (path, query) = target.split_once('?').unwrap_or((&target, ""));
        let request = Request {
            method: &method,
            path,
            query,
            body,
        };
        let decision = decide(&state, request, context);
        assert!(decision.status < 500, "{}", decision.body);
        assert!(decision.records.is_empty() || (request.may_write() && !request.is_quick()));
        let text = |state: &State| state.find(SchemaId::Number(1)).map(|found| found.text);
        let before = text(&state);
        for record in decision.records {
            // A soft delete repeats its version, also one whose id the log has given to two schemas.
            assert!(state.replay(&record.key, record.value.as_deref()).is_ok() || method == "DELETE");
        }
        assert!(before.is_none() || before == text(&state) || method == "DELETE");
        have_succeeded &= decision.status == 200;
    }
    have_succeeded
}
