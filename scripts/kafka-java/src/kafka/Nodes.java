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
