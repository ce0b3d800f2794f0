#!/bin/bash
# Submits the job that writes one region's counts to the global counter store; see configs/flink/README.md.
# It needs a JDK. FLINK_HOME/lib has the connectors here and on the cluster, and FLINK_HOME/conf names the cluster.
# FLINK_STATE is the checkpoint or savepoint to continue from, or none.
set -euo pipefail
need() { [ -n "${!1:-}" ] || { echo "set $1 to $2; nothing was submitted" >&2; exit 2; }; }
need FLINK_HOME "the folder of Flink 2.2"
need LIKECTL_REGION "the region whose log is counted"
need LIKECTL_KAFKA_ADDRS "that region's brokers, HOST:PORT,..."
need LIKECTL_KAFKA_TOPIC "the value of kafka.topic"
need GLOBAL_JDBC_URL "the database of global.dsn, as jdbc:postgresql://HOST:PORT/NAME"
need PGUSER "that database's user"
need PGPASSWORD "that user's password"
export FLINK_CONF_DIR=${FLINK_CONF_DIR:-$FLINK_HOME/conf}
here=$(dirname "$0")
exec java --add-opens=java.base/java.{lang,util,time}=ALL-UNNAMED -cp "$FLINK_HOME/lib/*" "$here/Submit.java" "$here/counts.sql"
