import io.debezium.config.Configuration;
import io.debezium.relational.history.SchemaHistoryListener;
import io.debezium.storage.kafka.history.KafkaSchemaHistory;
import java.io.File;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.sql.Connection;
import java.sql.DriverManager;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** Debezium. */
public class Debezium {
    /** A PostgreSQL server with logical decoding in the current directory. */
    static class Postgres implements AutoCloseable {
        final int port = Jvm.freePort();
        private final Path programs = findPrograms();
        private final Path data = Path.of("postgres").toAbsolutePath();

        Postgres() throws Exception {
            Files.createDirectory(data);
            if (isRoot()) { // PostgreSQL refuses to run as root
                Files.setOwner(
                    data, data.getFileSystem().getUserPrincipalLookupService().lookupPrincipalByName("nobody"));
                Files.setPosixFilePermissions(
                    data.getParent().getParent(), PosixFilePermissions.fromString("rwx--x--x"));
            }
            run("initdb", "--no-sync", "--auth=trust", "--username=postgres");
            run("pg_ctl", "start", "--log", data + "/log", "-o",
                "-c wal_level=logical -c listen_addresses=127.0.0.1 -c unix_socket_directories= -c port=" + port);
        }

        private static boolean isRoot() {
            return System.getProperty("user.name").equals("root");
        }

        private static Path findPrograms() throws Main.NotRun {
            File[] debian = new File("/usr/lib/postgresql").listFiles();
            return Stream
                .concat(Arrays.stream(System.getenv("PATH").split(":")).map(Path::of),
                    Arrays.stream(debian == null ? new File[0] : debian)
                        .map(version -> version.toPath().resolve("bin")))
                .filter(folder -> Files.exists(folder.resolve("initdb")) && Files.exists(folder.resolve("pg_ctl")))
                .findFirst()
                .orElseThrow(() -> new Main.NotRun("PostgreSQL"));
        }

        private void run(String program, String... args) throws Exception {
            List<String> command = new ArrayList<>(isRoot() ? List.of("runuser", "-u", "nobody", "--") : List.of());
            command.addAll(List.of(programs.resolve(program).toString(), "-D", data.toString()));
            command.addAll(List.of(args));
            Process process =
                new ProcessBuilder(command).redirectOutput(Redirect.DISCARD).redirectError(Redirect.INHERIT).start();
            Expect.equal("the exit code of " + program, 0, process.waitFor());
        }

        void execute(String sql) throws Exception {
            try (Connection connection =
                     DriverManager.getConnection("jdbc:postgresql://127.0.0.1:" + port + "/postgres?user=postgres")) {
                connection.createStatement().execute(sql);
            }
        }

        @Override
        public void close() throws Exception {
            run("pg_ctl", "stop", "--mode=immediate");
        }
    }

    /** Takes a snapshot, follows changes, and continues after a restart of the worker. */
    @Program("debezium-postgres")
    static void postgres(Server server) throws Exception {
        String json = "org.apache.kafka.connect.json.JsonConverter";
        try (Postgres postgres = new Postgres()) {
            postgres.execute(
                "create table orders (id int primary key, item text); insert into orders values (1, 'book')");
            try (Worker worker = new Worker(server)) {
                worker.connector("orders", "connector.class=io.debezium.connector.postgresql.PostgresConnector",
                    "plugin.name=pgoutput", "database.hostname=127.0.0.1", "database.port=" + postgres.port,
                    "database.user=postgres", "database.password=unused", "database.dbname=postgres",
                    "topic.prefix=" + server.prefix, "key.converter=" + json, "value.converter=" + json);
                expectChanges(server, worker, "r");
                postgres.execute("insert into orders values (2, 'pen'); update orders set item = 'ink' where id = 2");
                expectChanges(server, worker, "r", "c", "u");
            }
            postgres.execute("delete from orders where id = 1");
            try (Worker worker = new Worker(server)) {
                expectChanges(server, worker, "r", "c", "u", "d", "tombstone");
            }
        }
    }

    private static void expectChanges(Server server, Worker worker, String... operations) throws Exception {
        Expect.eventually("the changes", List.of(operations), 2 * Expect.PATIENCE, () -> {
            worker.checkNotFailed("the connector");
            return server.read(server.prefix + ".public.orders")
                .stream()
                .map(record
                    -> record.value() == null ? "tombstone" : record.value().replaceAll(".*\"op\":\"(.)\".*", "$1"))
                .toList();
        });
    }

    /**
     * The connectors for MySQL, SQL Server and Oracle keep a history of the schema, and check the configs of its
     * topic.
     */
    @Program("debezium-schema-history")
    static void schemaHistory(Server server) throws Exception {
        String topic = server.name("history");
        KafkaSchemaHistory history = new KafkaSchemaHistory();
        history.configure(
            Configuration.from(Map.of("schema.history.internal.kafka.bootstrap.servers", server.bootstrap,
                "schema.history.internal.kafka.topic", topic, "schema.history.internal.name", server.name("g"))),
            null, SchemaHistoryListener.NOOP, true);
        history.start();
        history.initializeStorage();
        history.record(Map.of("server", "shop"), Map.of("position", 1), "shop", "create table orders (id int)");
        history.checkStorageSettings();
        Expect.that(history.exists(), "the history is reported as missing");
        Expect.equal("records", 1, server.read(topic).size());
        Expect.equal("the topic's cleanup.policy", "delete", server.configOf(topic).get("cleanup.policy").value());
    }
}
