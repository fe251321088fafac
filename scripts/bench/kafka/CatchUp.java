import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Reads a topic's first partition from its start, until it gets a recent record or the time is over. It then prints
 * whether it has caught up, the number of records, and its time in ms, as JSON.
 *
 * The arguments are the servers, the topic, the age of a recent record in ms, and the time limit in ms.
 */
public class CatchUp {
    public static void main(String[] args) {
        long recentMs = Long.parseLong(args[2]);
        long limitMs = Long.parseLong(args[3]);
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(List.of(new TopicPartition(args[1], 0)));
            long beganMs = System.currentTimeMillis();
            long nowMs = beganMs;
            long newestMs = 0;
            long records = 0;
            boolean hasCaughtUp = false;
            while (!hasCaughtUp && nowMs - beganMs <= limitMs) {
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    newestMs = record.timestamp();
                    records++;
                }
                nowMs = System.currentTimeMillis();
                hasCaughtUp = nowMs - newestMs < recentMs;
            }
            System.out.printf("{\"hasCaughtUp\":%b,\"records\":%d,\"ms\":%d}%n", hasCaughtUp, records, nowMs - beganMs);
        }
    }
}
