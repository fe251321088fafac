#!/usr/bin/env bash
# Expected: ListOffsets with MAX_TIMESTAMP names a record that exists, as a lookup by time does.
# Actual: after DeleteRecords, Kafka still names a deleted record while its segment exists. The offset is below the
#   start of the partition, so a consumer that seeks to it gets OFFSET_OUT_OF_RANGE.
# Versions: Apache Kafka 4.4.0
# Workaround: compare the result with the earliest offset, and treat a lower one as unknown.
set -euo pipefail
folder=$(mktemp -d)
trap 'set +e; kill -9 ${broker:-} 2> /dev/null; wait 2> /dev/null; rm -rf "$folder"' EXIT
cd "$folder"
cat > pom.xml <<'EOF'
<project>
  <modelVersion>4.0.0</modelVersion><groupId>finding</groupId><artifactId>finding</artifactId><version>1</version>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>4.4.0</version>
    </dependency>
  </dependencies>
</project>
EOF
mvn -q -B -Dmaven.repo.local=repository -Dmdep.outputFile=classpath \
  org.apache.maven.plugins:maven-dependency-plugin:3.8.1:build-classpath
CLASSPATH=$(cat classpath)
export CLASSPATH

port=${PORT:-29192}
cat > server.properties <<EOF
process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://127.0.0.1:$port,CONTROLLER://127.0.0.1:$((port + 1))
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=127.0.0.1:$((port + 1))
log.dirs=data
EOF
java kafka.tools.StorageTool format --standalone -t ZmluZGluZy1vZi1rYWZrYQ -c server.properties > format.log 2>&1
java -Xmx512m kafka.Kafka server.properties > broker.log 2>&1 &
broker=$!

cat > Finding.java <<'EOF'
import java.util.Map;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringSerializer;

public class Finding {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0]);
        TopicPartition partition = new TopicPartition("orders", 0);
        long now = System.currentTimeMillis();
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
             Admin admin = Admin.create(config)) {
            for (long time : new long[] {now, now - 2_000, now - 1_000}) {
                producer.send(new ProducerRecord<>("orders", 0, time, "key", "value")).get();
            }
            admin.deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(1))).all().get();
            long start = offset(admin, partition, OffsetSpec.earliest());
            long greatest = offset(admin, partition, OffsetSpec.maxTimestamp());
            System.out.println("the partition starts at " + start + "; the greatest timestamp is at " + greatest);
            System.exit(start == 1 && greatest == 0 ? 0 : 1);
        }
    }

    static long offset(Admin admin, TopicPartition partition, OffsetSpec spec) throws Exception {
        return admin.listOffsets(Map.of(partition, spec)).partitionResult(partition).get().offset();
    }
}
EOF
timeout 120 java Finding.java "127.0.0.1:$port"
