# Sourced by the scripts that install clients. Several parts, and several runs, can share COMPAT_HOME at the same time.
COMPAT_HOME=${COMPAT_HOME:-$HOME/.cache/klamm-compat}

# locked NAME COMMAND..: runs the command in a subshell, while no other process runs one with this name.
locked() {
  mkdir -p "$COMPAT_HOME" && (flock 9 && "${@:2}") 9>"$COMPAT_HOME/$1.lock"
}
