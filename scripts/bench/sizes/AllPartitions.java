import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes one record to each partition of many topics, before and after it kills a server. It prints the seconds that
 * both rounds took. Its arguments are the bootstrap servers, the number of partitions, and the server's process id.
 */
public class AllPartitions {
    private static final int PARTITIONS_PER_TOPIC = 200;
    private static final int PATIENCE_MS = 300_000;
    /** The servers get this long to finish the creation of all replicas, and to become idle. */
    private static final int REST_MS = 20_000;

    public static void main(String[] args) throws Exception {
        int topics = Integer.parseInt(args[1]) / PARTITIONS_PER_TOPIC;
        ProcessHandle server = ProcessHandle.of(Long.parseLong(args[2])).orElseThrow();
        // The producer allocates a whole batch for each record here, and its buffer has to fit all of them.
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", args[0], "batch.size", 1024, "delivery.timeout.ms", PATIENCE_MS);

        try (Admin admin = Admin.create(Map.of("bootstrap.servers", args[0]));
             var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (int topic = 0; topic < topics; topic++) {
                NewTopic created = new NewTopic("topic-" + topic, PARTITIONS_PER_TOPIC, (short) 3)
                    .configs(Map.of("segment.bytes", "1048576", "min.insync.replicas", "2"));
                admin.createTopics(List.of(created)).all().get();
                write(producer, topic, topic + 1);
            }
            write(producer, 0, topics);
            double usualSeconds = write(producer, 0, topics);
            Thread.sleep(REST_MS);
            server.destroyForcibly();
            System.out.println(usualSeconds + " " + write(producer, 0, topics));
        }
    }

    /** Writes to all partitions of the topics [from, to). Returns the seconds until the last acknowledgement. */
    private static double write(KafkaProducer<String, String> producer, int from, int to) throws Exception {
        long startedNanos = System.nanoTime();
        List<Future<?>> acks = new ArrayList<>();
        for (int topic = from; topic < to; topic++) {
            for (int partition = 0; partition < PARTITIONS_PER_TOPIC; partition++) {
                acks.add(producer.send(new ProducerRecord<>("topic-" + topic, partition, null, "x")));
            }
        }
        for (Future<?> ack : acks) {
            ack.get();
        }

        return (System.nanoTime() - startedNanos) / 1e9;
    }
}
