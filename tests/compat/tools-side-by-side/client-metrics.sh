# Sourced by tools-side-by-side.sh: kafka-client-metrics.

client_metrics() { same --sorted $tools.ClientMetricsCommand kafka-client-metrics "${at[@]}" "$@"; }
subscribe_to_metrics() {
  client_metrics --alter --name TWIN-cm --interval 7000 --metrics a.,b. --metrics c. --match client_id=none &&
    client_metrics --alter --name refused --interval 1 && wrote '^Error while executing' &&
    client_metrics --describe --name TWIN-cm && wrote '^  metrics=a.,b.,c.$' &&
    live_only client_metrics --list && wrote "^$of_klamm-cm$" &&
    client_metrics --delete --name TWIN-cm && client_metrics --delete &&
    client_metrics --describe --name TWIN-cm && wrote "doesn't exist"
}

check 'kafka-client-metrics' subscribe_to_metrics
