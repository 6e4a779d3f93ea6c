#!/bin/bash
# Strimzi's readiness probe. See crates/klamm/src/strimzi/agent.rs.
exec klamm healthcheck --url http://127.0.0.1:8080/v1/ready
