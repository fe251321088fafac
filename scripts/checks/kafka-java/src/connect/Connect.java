import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Map;
import org.apache.kafka.common.TopicPartition;

/** Kafka Connect in distributed mode with the file connectors. */
public class Connect {
    private static final Path INPUT = Path.of("input.txt").toAbsolutePath();
    private static final Path OUTPUT = Path.of("output.txt").toAbsolutePath();

    private static void append(int from, int to) throws Exception {
        Files.write(INPUT, Server.numbers(from, to), StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    }

    private static void source(Server server, Worker worker) throws Exception {
        worker.connector(server.name("source"), "connector.class=FileStreamSource", "file=" + INPUT,
            "topic=" + server.name("lines"), "topic.creation.default.partitions=1",
            "topic.creation.default.replication.factor=-1");
    }

    private static void sink(Server server, Worker worker) throws Exception {
        Files.createFile(OUTPUT);
        worker.connector(
            server.name("sink"), "connector.class=FileStreamSink", "file=" + OUTPUT, "topics=" + server.name("lines"));
    }

    private static void expectLines(Server server, Worker worker, int count) throws Exception {
        Expect.eventually("the topic's records", Server.numbers(0, count), () -> {
            worker.checkNotFailed("the source");
            return Server.values(server.read(server.name("lines")));
        });
    }

    /** Copies a file through a topic, and continues after a restart of the worker. */
    @Program("connect-files")
    static void files(Server server) throws Exception {
        append(0, 100);
        try (Worker worker = new Worker(server)) {
            source(server, worker);
            expectLines(server, worker, 100);
            sink(server, worker);
            Expect.eventually("the output", Server.numbers(0, 100), () -> Files.readAllLines(OUTPUT));
        }
        append(100, 200);
        try (Worker worker = new Worker(server)) {
            Expect.eventually("the output after a restart", Server.numbers(0, 200), () -> Files.readAllLines(OUTPUT));
        }
    }

    /**
     * The worker reads all of its offset topic at each start, so that topic must shrink to one record per connector.
     */
    @Program("connect-compacted-offsets")
    static void compacted(Server server) throws Exception {
        String[] settings = {"offset.storage.partitions=1", "offset.storage.segment.ms=1000",
            "offset.storage.min.cleanable.dirty.ratio=0.01"};
        int[] lines = {1};
        append(0, 1);
        try (Worker worker = new Worker(server, settings)) {
            source(server, worker);
            Expect.eventually("whether the first offset record was removed", true, 90, () -> {
                append(lines[0], ++lines[0]);
                var records = server.read(server.name("offset"));
                return !records.isEmpty() && records.get(0).offset() > 0;
            });
        }
        append(lines[0], ++lines[0]);
        try (Worker worker = new Worker(server, settings)) {
            expectLines(server, worker, lines[0]);
        }
    }

    @Program("connect-exactly-once")
    static void exactlyOnce(Server server) throws Exception {
        append(0, 100);
        try (Worker worker = new Worker(server, "exactly.once.source.support=enabled")) {
            source(server, worker);
            expectLines(server, worker, 100);
        }
    }

    /** Removes one offset of a sink through the REST API, so that it reads that partition again. */
    @Program("connect-remove-sink-offset")
    static void removeOffset(Server server) throws Exception {
        TopicPartition partition = new TopicPartition(server.topic("lines", 1), 0);
        String name = server.name("sink");
        server.write(partition.topic(), Server.numbers(0, 3));
        try (Worker worker = new Worker(server, "offset.storage.partitions=1")) {
            sink(server, worker);
            Expect.eventually("the sink's offset", Map.of(partition, 3L), () -> server.committed("connect-" + name));
            worker.stop(name);
            worker.request("PATCH", "/connectors/" + name + "/offsets",
                "{\"offsets\":[{\"partition\":{\"kafka_topic\":\"" + partition.topic()
                    + "\",\"kafka_partition\":0},\"offset\":null}]}");
            Expect.equal("the sink's offsets", Map.of(), server.committed("connect-" + name));
        }
    }
}
