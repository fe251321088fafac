// Writes and reads with the guide's properties for Java, in the file that the first argument names.
import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Client {
  public static void main(String[] args) throws Exception {
    var config = new Properties();
    try (var file = new FileReader(args[0])) {
      config.load(file);
    }
    var topic = args[1];
    int start = Integer.parseInt(args[2]);
    int end = Integer.parseInt(args[3]);

    try (var admin = Admin.create(config)) {
      var partitions = admin.describeTopics(Set.of(topic)).allTopicNames().get().get(topic).partitions();
      if (partitions.isEmpty() || admin.describeCluster().nodes().get().isEmpty()) {
        throw new IllegalStateException("the topic has no partition, or the cluster no node");
      }
    }

    config.put("compression.type", "snappy");
    try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      for (int number = start; number < end; number++) {
        producer.send(new ProducerRecord<>(topic, "key " + number % 10, "" + number));
      }
    }

    config.put("group.id", "billing");
    config.put("auto.offset.reset", "earliest");
    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(topic));
      for (int left = end - start; left > 0;) {
        for (var record : consumer.poll(Duration.ofSeconds(30))) {
          System.out.println(record.value());
          left--;
        }
      }
      consumer.commitSync();
    }
  }
}
