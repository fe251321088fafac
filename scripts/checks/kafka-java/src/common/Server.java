import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The server under test. Its own clients have the id "setup", so that their requests can be told from a program's. */
public class Server {
    /** Kafka's smallest segment. Catenary leaves a gap in the offsets after each segment. */
    static final String SMALL_SEGMENTS = "segment.bytes=1048576";
    private static final String SETUP = "client.id=setup";

    final String bootstrap;
    /** The start of the names of all topics and groups of this run. */
    final String prefix;
    final Admin admin;

    Server(String bootstrap, String prefix) {
        this.bootstrap = bootstrap;
        this.prefix = prefix;
        this.admin = Admin.create(config(SETUP));
    }

    /** Turns settings of the form "name=value" into a map. */
    static Map<String, String> settings(String... settings) {
        Map<String, String> map = new HashMap<>();
        for (String setting : settings) {
            String[] parts = setting.split("=", 2);
            map.put(parts[0], parts[1]);
        }
        return map;
    }

    /** Returns the numbers in a half-open range as text, each padded with spaces to a length. */
    static List<String> numbers(int from, int to, int length) {
        return IntStream.range(from, to).mapToObj(number -> String.format("%-" + length + "d", number)).toList();
    }

    static List<String> numbers(int from, int to) {
        return numbers(from, to, 1);
    }

    /** Returns numbers that were padded or reordered without padding and in order. */
    static List<String> sorted(Collection<String> numbers) {
        return numbers.stream().map(text -> Integer.valueOf(text.trim())).sorted().map(String::valueOf).toList();
    }

    static List<String> values(List<ConsumerRecord<String, String>> records) {
        return records.stream().map(ConsumerRecord::value).toList();
    }

    /** Polls until a number of records has arrived, or for a minute. */
    static List<ConsumerRecord<String, String>> poll(Consumer<String, String> consumer, int count) {
        List<ConsumerRecord<String, String>> records = new ArrayList<>();
        long end = System.nanoTime() + Expect.PATIENCE * 1_000_000_000L;
        while (records.size() < count && System.nanoTime() < end) {
            consumer.poll(Duration.ofMillis(200)).forEach(records::add);
        }
        return records;
    }

    Map<String, Object> config(String... settings) {
        Map<String, Object> config = new HashMap<>(settings(settings));
        config.put("bootstrap.servers", bootstrap);
        return config;
    }

    String name(String suffix) {
        return prefix + "-" + suffix;
    }

    KafkaProducer<String, String> producer(String... settings) {
        return new KafkaProducer<>(config(settings), new StringSerializer(), new StringSerializer());
    }

    KafkaConsumer<String, String> consumer(String... settings) {
        return new KafkaConsumer<>(config(settings), new StringDeserializer(), new StringDeserializer());
    }

    /** Creates a topic with the server's default number of replicas, and waits until it is served. */
    String topic(String suffix, int partitions, String... settings) throws Exception {
        String topic = name(suffix);
        NewTopic request = new NewTopic(topic, Optional.of(partitions), Optional.empty()).configs(settings(settings));
        admin.createTopics(List.of(request)).all().get();
        for (int partition = 0; partition < partitions; partition++) {
            TopicPartition each = new TopicPartition(topic, partition);
            Expect.eventually("the error of a new partition", "no error", () -> Expect.errorOf(() -> end(each)));
        }
        return topic;
    }

    /** Writes values without keys to the partitions in turn. */
    List<RecordMetadata> write(String topic, List<String> values) throws Exception {
        int partitions = partitions(topic);
        return write(IntStream.range(0, values.size())
                .mapToObj(
                    index -> new ProducerRecord<String, String>(topic, index % partitions, null, values.get(index)))
                .toList());
    }

    List<RecordMetadata> write(List<ProducerRecord<String, String>> records) throws Exception {
        try (var producer = producer(SETUP)) {
            List<RecordMetadata> results = new ArrayList<>();
            for (Future<RecordMetadata> sent : records.stream().map(producer::send).toList()) {
                results.add(sent.get());
            }
            return results;
        }
    }

    /** Returns all committed records of a topic; none if it doesn't exist. */
    List<ConsumerRecord<String, String>> read(String topic) {
        try (var consumer = consumer(SETUP, "isolation.level=read_committed", "allow.auto.create.topics=false",
                 "auto.offset.reset=earliest", "fetch.max.wait.ms=50")) {
            var partitions = consumer.partitionsFor(topic)
                                 .stream()
                                 .map(each -> new TopicPartition(topic, each.partition()))
                                 .toList();
            consumer.assign(partitions);
            Map<TopicPartition, Long> ends = consumer.endOffsets(partitions);
            List<ConsumerRecord<String, String>> records = new ArrayList<>();
            while (partitions.stream().anyMatch(partition -> consumer.position(partition) < ends.get(partition))) {
                consumer.poll(Duration.ofMillis(200)).forEach(records::add);
            }
            return records;
        }
    }

    /** Returns the last value of each key. */
    Map<String, String> table(String topic) {
        Map<String, String> table = new HashMap<>();
        read(topic).forEach(record -> table.compute(record.key(), (key, before) -> record.value()));
        return table;
    }

    int partitions(String topic) throws Exception {
        return admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().size();
    }

    long start(TopicPartition partition) throws Exception {
        return admin.listOffsets(Map.of(partition, OffsetSpec.earliest())).partitionResult(partition).get().offset();
    }

    long end(TopicPartition partition) throws Exception {
        return admin.listOffsets(Map.of(partition, OffsetSpec.latest())).partitionResult(partition).get().offset();
    }

    Config configOf(String topic) throws Exception {
        ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        return admin.describeConfigs(List.of(resource)).all().get().get(resource);
    }

    void commit(String group, TopicPartition partition, long offset) throws Exception {
        admin.alterConsumerGroupOffsets(group, Map.of(partition, new OffsetAndMetadata(offset))).all().get();
    }

    Map<TopicPartition, Long> committed(String group) throws Exception {
        Map<TopicPartition, Long> offsets = new HashMap<>();
        admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get().forEach(
            (partition, offset) -> offsets.put(partition, offset.offset()));
        return offsets;
    }

    /** Returns the topics of this run. */
    List<String> topics() throws Exception {
        return admin.listTopics()
            .names()
            .get(10, TimeUnit.SECONDS)
            .stream()
            .filter(name -> name.contains(prefix))
            .sorted()
            .toList();
    }

    void deleteTopics() {
        try {
            admin.deleteTopics(topics()).all().get(30, TimeUnit.SECONDS);
        } catch (Exception e) {
            System.err.println("could not delete the topics of this run: " + e);
        }
    }
}
