import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;

/** Programs that kill the server's nodes. */
public class Nodes {
    private static final int NODES = 3;
    private static final int RECORDS = 200_000;
    private static final int EXACT_RECORDS = 1_000_000;
    private static final int SESSION_TIMEOUT_MS = 6_000;
    /** Many, because a record that is counted twice hides a lost one with the same word. */
    private static final int WORDS = 10_000;
    /** In each round, a node is killed while a part of the records is written and counted. */
    private static final int ROUNDS = 8;
    private static final int RECORDS_PER_MS = 5;
    private static final int KILL_AFTER_MS = 2_000;
    private static final String CONTROL = System.getenv("NODE_CONTROL");

    /** Streams counts each record at least once, also when it restores its state from the changelog halfway. */
    @Program("nodes-killed-under-streams")
    static void streams(Server server) throws Exception {
        if (CONTROL == null) {
            throw new Main.NotRun("NODE_CONTROL");
        }
        String input = server.topic("in", NODES);
        for (int half = 0; half < 2; half++) {
            try (var app = new Streams.App(server, Streams.wordCount(server), "repartition.purge.interval.ms=2000",
                     "topic." + Server.SMALL_SEGMENTS)) {
                for (int round = half * ROUNDS / 2; round < (half + 1) * ROUNDS / 2; round++) {
                    countWhileKilling(server, app, round);
                }
            }
        }
        Expect.equal("the records of the input", RECORDS, server.read(input).size());
        List<Integer> counts = numbers(server.table(server.name("out")).values());
        Expect.equal("the words", WORDS, counts.size());
        Expect.equal("the counts that are too low", 0L, counts.stream().filter(n -> n < RECORDS / WORDS).count());
        System.err.printf("%d records written, %d counted, %d nodes killed%n", RECORDS,
            counts.stream().mapToInt(n -> n).sum(), ROUNDS);
    }

    /** With transactions, Streams counts each record exactly once while its instances and the nodes are killed. */
    @Program("nodes-killed-under-exactly-once")
    static void exactlyOnce(Server server) throws Exception {
        if (CONTROL == null) {
            throw new Main.NotRun("NODE_CONTROL");
        }
        server.topic("in", NODES);
        server.topic("out", 1);
        Process[] instances = {startInstance(server), startInstance(server)};
        for (int round = 0; round < ROUNDS; round++) {
            int from = round * EXACT_RECORDS / ROUNDS;
            int to = from + EXACT_RECORDS / ROUNDS;
            FutureTask<Void> writing = new FutureTask<>(() -> write(server, from, to));
            new Thread(writing, "writer").start();
            // the kills must hit transactions of this round, not an application that is still starting
            expectCounted(server, from + 1);
            control("kill", round % NODES);
            try {
                instances[round % 2].destroyForcibly().waitFor();
                instances[round % 2] = startInstance(server);
                writing.get();
            } finally {
                control("start", round % NODES);
            }
        }
        expectCounted(server, EXACT_RECORDS);
        // a record that is counted again would arrive later than the others
        Thread.sleep(2 * SESSION_TIMEOUT_MS);
        List<Integer> counts = numbers(server.table(server.name("out")).values());
        Expect.equal("the words", WORDS, counts.size());
        Expect.equal("the counts", List.of(EXACT_RECORDS / WORDS), counts.stream().distinct().toList());
        System.err.printf("%d records counted, %d nodes and %d instances killed%n",
            counts.stream().mapToInt(n -> n).sum(), ROUNDS, ROUNDS);
    }

    private static void expectCounted(Server server, int records) throws Exception {
        Expect.eventually("whether " + records + " records are counted", true, 4 * Expect.PATIENCE,
            () -> numbers(server.table(server.name("out")).values()).stream().mapToInt(n -> n).sum() >= records);
    }

    /** Starts an instance of the application in a process of its own, which can be killed. */
    private static Process startInstance(Server server) throws Exception {
        return new ProcessBuilder("java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
            "-Djava.io.tmpdir=" + System.getProperty("java.io.tmpdir"), "Nodes", server.bootstrap, server.prefix)
            .redirectError(ProcessBuilder.Redirect.INHERIT)
            .start();
    }

    /** Runs an instance until it is killed. The arguments are the server's address and the prefix of its topics. */
    public static void main(String[] args) throws Exception {
        Server server = new Server(args[0], args[1]);
        new Streams.App(server, Streams.wordCount(server), "processing.guarantee=exactly_once_v2",
            "consumer.session.timeout.ms=" + SESSION_TIMEOUT_MS, "consumer.heartbeat.interval.ms=1000");
        Thread.currentThread().join();
    }

    /** The node stays down until the round's records are counted. */
    private static void countWhileKilling(Server server, Streams.App app, int round) throws Exception {
        int from = round * RECORDS / ROUNDS;
        int to = from + RECORDS / ROUNDS;
        FutureTask<Void> writing = new FutureTask<>(() -> write(server, from, to));
        new Thread(writing, "writer").start();
        Thread.sleep(KILL_AFTER_MS);
        control("kill", round % NODES);
        try {
            writing.get();
            Expect.eventually("the words that were counted often enough in round " + round, (long) WORDS,
                2 * Expect.PATIENCE,
                () -> numbers(app.table(server.name("out")).values()).stream().filter(n -> n >= to / WORDS).count());
        } finally {
            control("start", round % NODES);
        }
    }

    private static Void write(Server server, int from, int to) throws Exception {
        try (var producer = server.producer()) {
            List<Future<RecordMetadata>> sent = new ArrayList<>();
            for (int index = from; index < to; index++) {
                sent.add(producer.send(new ProducerRecord<>(server.name("in"), "" + index, "w" + index % WORDS)));
                if (index % RECORDS_PER_MS == 0) {
                    Thread.sleep(1);
                }
            }
            for (Future<RecordMetadata> each : sent) {
                each.get();
            }
        }
        return null;
    }

    private static List<Integer> numbers(Collection<String> texts) {
        return texts.stream().map(Integer::valueOf).toList();
    }

    private static void control(String action, int node) throws Exception {
        HttpRequest request = HttpRequest.newBuilder(URI.create(CONTROL + "/" + action + "/" + node)).build();
        var response = HttpClient.newHttpClient().send(request, BodyHandlers.ofString());
        Expect.that(response.statusCode() == 200, "could not " + action + " node " + node + ": " + response.body());
    }
}
