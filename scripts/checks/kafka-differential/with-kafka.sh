#!/usr/bin/env bash
# Starts the three Kafka brokers whose answers are recorded, runs a command, and removes the cluster. Needs Java 25 or
# later, and KAFKA_LIBS, a folder with Kafka's jars and slf4j-simple. The brokers listen from PORT on; the first one
# also uses PORT + 3 and PORT + 4.
#
#   with-kafka.sh 19092 ./run.sh --print 127.0.0.1:19092 > kafka-4.4.txt
set -euo pipefail
port=$1; shift
: "${KAFKA_LIBS:?Set KAFKA_LIBS to a folder with the jars of Kafka}"
jvm=(java -Xmx512m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$KAFKA_LIBS/*")
dir=$(mktemp -d); pids=()
trap 'set +e; kill -9 "${pids[@]}" 2>/dev/null; wait 2>/dev/null; rm -rf "$dir"' EXIT
export SASL_BOOTSTRAP=127.0.0.1:$((port + 4))

for n in 1 2 3; do
  roles=broker; listeners=PLAINTEXT://127.0.0.1:$((port + n - 1))
  if [ $n = 1 ]; then
    roles+=,controller
    listeners+=,CONTROLLER://127.0.0.1:$((port + 3)),SASL_PLAINTEXT://$SASL_BOOTSTRAP
  fi
  # Everything else has its default.
  cat >"$dir/$n.properties" <<PROPERTIES
node.id=$n
process.roles=$roles
listeners=$listeners
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:$((port + 3))
log.dirs=$dir/$n
default.replication.factor=3
offsets.topic.num.partitions=6
share.coordinator.state.topic.num.partitions=6
sasl.enabled.mechanisms=PLAIN
listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required;
PROPERTIES
  "${jvm[@]}" kafka.tools.StorageTool format -t ZGlmZmVyZW50aWFsLTQuNA -c "$dir/$n.properties" \
    >"$dir/format.log" 2>&1 || { cat "$dir/format.log" >&2; exit 2; }
  "${jvm[@]}" kafka.Kafka "$dir/$n.properties" >"${LOGS:-$dir}/broker-$n.log" 2>&1 &
  pids+=($!)
done
for _ in $(seq 240); do
  [ "$(grep -l 'Kafka Server started' "${LOGS:-$dir}"/broker-?.log | wc -l)" != 3 ] || { sleep 2; "$@"; exit; }
  sleep 1
done
echo "Kafka didn't start" >&2; exit 2
