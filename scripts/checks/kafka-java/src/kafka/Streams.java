import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.state.Stores;

/** Kafka Streams. The applications read the topic "in" and write "out". */
public class Streams {
    /** A running application with an empty state directory, so that it restores all state from the server. */
    static class App implements AutoCloseable {
        private final Server server;
        private final KafkaStreams streams;
        private volatile Throwable failure;

        App(Server server, StreamsBuilder builder, String... settings) throws Exception {
            this.server = server;
            Properties properties = new Properties();
            properties.putAll(server.config("application.id=" + server.name("app"), "commit.interval.ms=500",
                "state.dir=" + Files.createTempDirectory("state"), "consumer.session.timeout.ms=10000",
                "default.key.serde=" + Serdes.StringSerde.class.getName(),
                "default.value.serde=" + Serdes.StringSerde.class.getName()));
            properties.putAll(Server.settings(settings));
            streams = new KafkaStreams(builder.build(), properties);
            streams.setUncaughtExceptionHandler(error -> {
                failure = error;
                return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
            });
            streams.start();
        }

        /** Returns the last value of each key of a topic, unless the application has failed. */
        Map<String, String> table(String topic) {
            if (failure != null) {
                throw new AssertionError("the application stopped: " + Main.reason(failure));
            }
            return new TreeMap<>(server.table(topic));
        }

        void expectTable(String topic, Map<String, String> expected) throws Exception {
            Expect.eventually("the results", new TreeMap<>(expected), 2 * Expect.PATIENCE, () -> table(topic));
        }

        @Override
        public void close() {
            streams.close(Duration.ofSeconds(Expect.PATIENCE));
        }
    }

    static StreamsBuilder wordCount(Server server) throws Exception {
        if (!server.topics().contains(server.name("out"))) {
            server.topic("out", 1);
        }
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream(server.name("in"))
            .flatMapValues(line -> List.of(line.split(" ")))
            .groupBy((key, word) -> word)
            .count(Materialized.as("counts"))
            .toStream()
            .mapValues(count -> "" + count)
            .to(server.name("out"));
        return builder;
    }

    /** Counts words, stops, and continues on a new machine. */
    private static void countTwice(Server server, String... settings) throws Exception {
        String input = server.topic("in", 2);
        server.write(input, List.of("a b a", "c a"));
        try (App app = new App(server, wordCount(server), settings)) {
            app.expectTable(server.name("out"), Map.of("a", "3", "b", "1", "c", "1"));
        }
        server.write(input, List.of("a c"));
        try (App app = new App(server, wordCount(server), settings)) {
            app.expectTable(server.name("out"), Map.of("a", "4", "b", "1", "c", "2"));
        }
    }

    @Program("streams-word-count")
    static void count(Server server) throws Exception {
        countTwice(server);
    }

    @Program("streams-exactly-once")
    static void exactlyOnce(Server server) throws Exception {
        countTwice(server, "processing.guarantee=exactly_once_v2");
    }

    @Program("streams-new-protocol")
    static void newProtocol(Server server) throws Exception {
        countTwice(server, "group.protocol=streams");
    }

    /** Repartition topics have no retention: the application deletes what it has processed. */
    @Program("streams-purge")
    static void purge(Server server) throws Exception {
        String input = server.topic("in", 1);
        server.write(input, List.of("a b a"));
        try (App app = new App(server, wordCount(server), "repartition.purge.interval.ms=500")) {
            app.expectTable(server.name("out"), Map.of("a", "2", "b", "1"));
            TopicPartition repartition = new TopicPartition(server.name("app-counts-repartition"), 0);
            Expect.eventually("whether processed records were deleted from the repartition topic", true, 20, () -> {
                server.write(input, List.of("c"));
                return server.start(repartition) >= 3;
            });
        }
    }

    @Program("streams-windows")
    static void windows(Server server) throws Exception {
        String input = server.topic("in", 1);
        String output = server.topic("out", 1);
        long start = System.currentTimeMillis() / 60_000 * 60_000 - 600_000;
        server.write(List.of(0, 1, 59, 60, 130, 400)
                .stream()
                .map(second -> new ProducerRecord<>(input, 0, start + second * 1_000, "k", "v"))
                .toList());
        StreamsBuilder builder = new StreamsBuilder();
        var grouped = builder.<String, String>stream(input).groupByKey();
        grouped.windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofMinutes(1)))
            .count(Materialized.with(Serdes.String(), null))
            .suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()))
            .toStream()
            .map((key, count) -> KeyValue.pair("minute " + (key.window().start() - start) / 60_000, "" + count))
            .to(output);
        grouped.windowedBy(SessionWindows.ofInactivityGapWithNoGrace(Duration.ofSeconds(100)))
            .count()
            .toStream()
            .map((key, count)
                     -> KeyValue.pair(
                         "session " + (key.window().end() - start) / 1_000, count == null ? null : "" + count))
            .to(output);
        try (App app = new App(server, builder)) {
            app.expectTable(output,
                Map.of("minute 0", "3", "minute 1", "1", "minute 2", "1", "session 130", "5", "session 400", "1"));
        }
    }

    /** Joins two streams after a change of key, a stream with a global table, and two tables by a foreign key. */
    @Program("streams-joins")
    static void joins(Server server) throws Exception {
        String orders = server.topic("orders", 2);
        String payments = server.topic("payments", 2);
        String customers = server.topic("customers", 2, "cleanup.policy=compact");
        String countries = server.topic("countries", 1, "cleanup.policy=compact");
        String output = server.topic("out", 1);
        server.write(
            List.of(new ProducerRecord<>(customers, "ada", "Ada"), new ProducerRecord<>(countries, "ada", "UK"),
                new ProducerRecord<>(orders, "o1", "ada"), new ProducerRecord<>(payments, "ada", "20")));
        StreamsBuilder builder = new StreamsBuilder();
        KStream<String, String> stream = builder.stream(orders);
        stream.selectKey((order, customer) -> customer)
            .join(builder.<String, String>stream(payments),
                (a, b) -> b, JoinWindows.ofTimeDifferenceWithNoGrace(Duration.ofHours(1)))
            .selectKey((key, value) -> "paid")
            .to(output);
        stream.join(builder.<String, String>globalTable(countries), (order, customer) -> customer, (a, b) -> b)
            .selectKey((key, value) -> "country")
            .to(output);
        stream.toTable()
            .join(builder.<String, String>table(customers), (String customer) -> customer, (a, b) -> b)
            .toStream()
            .selectKey((key, value) -> "name")
            .to(output);
        try (App app = new App(server, builder)) {
            app.expectTable(output, Map.of("paid", "20", "country", "UK", "name", "Ada"));
        }
    }

    /** Restores a changelog of several segments, with a deleted key. */
    @Program("streams-restore")
    static void restore(Server server) throws Exception {
        String table = server.topic("table", 1);
        String input = server.topic("in", 1);
        String output = server.topic("out", 1);
        List<ProducerRecord<String, String>> rows = new ArrayList<>();
        Server.numbers(0, 4_000, 1_000).forEach(value -> rows.add(new ProducerRecord<>(table, value.trim(), value)));
        rows.add(new ProducerRecord<>(table, "7", null));
        server.write(rows);
        Map<String, String> expected =
            Server.numbers(0, 4_000).stream().collect(Collectors.toMap(key -> key, key -> key));
        expected.put("7", "deleted");
        for (boolean isRestart : List.of(false, true)) {
            StreamsBuilder builder = new StreamsBuilder();
            var store = Materialized.<String, String>as(Stores.persistentKeyValueStore("rows"));
            builder.<String, String>stream(input)
                .leftJoin(builder.table(table, store), (probe, row) -> row == null ? "deleted" : row.trim())
                .to(output);
            try (App app = new App(server, builder, "topic." + Server.SMALL_SEGMENTS)) {
                if (isRestart) {
                    server.write(
                        expected.keySet().stream().map(key -> new ProducerRecord<>(input, key, "probe")).toList());
                    app.expectTable(output, expected);
                } else {
                    TopicPartition partition = new TopicPartition(table, 0);
                    Expect.eventually("the table's offset", server.end(partition),
                        () -> server.committed(server.name("app")).get(partition));
                }
            }
        }
    }

    /** A changelog must shrink to about one record per key, or each restore takes longer than the last. */
    @Program("streams-changelog-is-compacted")
    static void compacted(Server server) throws Exception {
        String input = server.topic("in", 1);
        server.write(input, List.of("a ".repeat(1_000).trim()));
        try (App app = new App(server, wordCount(server), "statestore.cache.max.bytes=0", "topic.segment.ms=1000",
                 "topic.min.cleanable.dirty.ratio=0.01")) {
            app.expectTable(server.name("out"), Map.of("a", "1000"));
            Expect.eventually("the changelog's records for one key", 1L, 90, () -> {
                server.write(input, List.of("b"));
                return server.read(server.name("app-counts-changelog"))
                    .stream()
                    .filter(each -> each.key().equals("a"))
                    .count();
            });
        }
        // a new instance has an empty state directory, and restores its store from the survivors
        try (App app = new App(server, wordCount(server), "statestore.cache.max.bytes=0")) {
            server.write(input, List.of("a"));
            Expect.eventually("the count after the restore", "1001", 90, () -> app.table(server.name("out")).get("a"));
        }
    }
}
