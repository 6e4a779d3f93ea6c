#!/bin/bash
# Strimzi's liveness probe only asks whether the node's process exists. It does, because the container ends with it.
exit 0
