# Sourced by the Java parts. Downloads jars from Maven Central and keeps them in COMPAT_HOME.
java_folder=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$java_folder/../lock.sh"
CLIENTS_VERSION=4.4.0
TOOLS_VERSION=$CLIENTS_VERSION
# The last release before 4.0, and 2.8.
old_versions=(3.9.1 2.8.2)
# The older releases that have a share consumer. The first one also runs in a streams group.
share_versions=(4.3.1 4.2.0 4.1.1)
[ -z "${QUICK:-}" ] || old_versions=() share_versions=()
# The programs are too short for the optimising compiler to pay off.
cheap_jvm=(-XX:TieredStopAtLevel=1 -XX:+UseSerialGC)

# jars NAME VERSION [PROFILE]: prints the folder with the jars of that version.
jars() {
  local folder=$COMPAT_HOME/$1-$2
  [ -f "$folder/.complete" ] || with_maven download_jars "$folder" "${@:2}" >&2 || return
  echo "$folder"
}
download_jars() { # download_jars FOLDER VERSION [PROFILE]
  # Another process may have finished the download while this one waited for the lock.
  [ ! -f "$1/.complete" ] || return 0
  mvn -B -q -f "$java_folder/pom.xml" ${3:+-P$3} "-Dkafka.version=$2" dependency:copy-dependencies "-DoutputDirectory=$1" &&
    touch "$1/.complete"
}
# Maven must not run twice at the same time, because it doesn't lock its local repository.
with_maven() { MAVEN_OPTS=${MAVEN_OPTS:-${cheap_jvm[*]}} locked maven "$@"; }

compile() { javac "${cheap_jvm[@]/#/-J}" -nowarn "$@"; }

# tool CLASS ARGUMENT..: runs a command-line tool of Kafka by its main class, for at most a minute.
tool() { main_class "org.apache.kafka.tools.$1" "${@:2}"; }
# Tools are started hundreds of times, and most of their time is spent on loading classes. A class archive halves their CPU time.
main_class() {
  local classes=$COMPAT_HOME/tools-$TOOLS_VERSION.jsa option=-Xshare:auto
  # Only the parts with a PLAINTEXT cluster run kafka-topics.
  [[ -f $classes || $1 != *.TopicCommand ]] || archive_classes "$classes"
  [ ! -f "$classes" ] || option=-XX:SharedArchiveFile=$classes
  run_class "$option" "$@"
}
archive_classes() { # archive_classes FILE: the file appears at once, because another part's JVM would crash on half of it
  local new=$1.$BASHPID
  run_class "-XX:ArchiveClassesAtExit=$new" org.apache.kafka.tools.TopicCommand --bootstrap-server "$BOOTSTRAP" --list \
    </dev/null >/dev/null 2>&1 && mv -f "$new" "$1" || rm -f "$new"
}
run_class() {
  timeout 60 java -Xmx256m "${cheap_jvm[@]}" -Xlog:disable --sun-misc-unsafe-memory-access=allow "$1" \
    -cp "$COMPAT_HOME/tools-$TOOLS_VERSION/*" "${@:2}"
}
