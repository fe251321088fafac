import java.lang.ProcessBuilder.Redirect;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** A distributed worker of Kafka Connect, in its own process. The workers of one run form one cluster. */
public class Worker implements AutoCloseable {
    private static final int START_SECONDS = 180;
    private static final Pattern TRACE = Pattern.compile("\"trace\":\"(.*?)\"[,}]");

    private final HttpClient http = HttpClient.newHttpClient();
    private final String url;
    private final Process process;

    Worker(Server server, String... settings) throws Exception {
        url = "http://127.0.0.1:" + Jvm.freePort();
        List<String> lines =
            new ArrayList<>(List.of("bootstrap.servers=" + server.bootstrap, "group.id=" + server.name("workers"),
                "listeners=" + url, "key.converter=org.apache.kafka.connect.storage.StringConverter",
                "value.converter=org.apache.kafka.connect.storage.StringConverter", "offset.flush.interval.ms=500",
                "plugin.discovery=service_load", "scheduled.rebalance.max.delay.ms=0"));
        for (String kind : List.of("config", "offset", "status")) {
            lines.add(kind + ".storage.topic=" + server.name(kind));
            lines.add(kind + ".storage.replication.factor=-1");
        }
        lines.addAll(List.of(settings));
        Path file = Files.write(Files.createTempFile("worker", ".properties"), lines);
        process = Jvm.command("org.apache.kafka.connect.cli.ConnectDistributed", List.of(file.toString()))
                      .redirectOutput(Redirect.DISCARD)
                      .start();
        Expect.eventually("the worker's health", "no error", START_SECONDS, () -> {
            Expect.that(process.isAlive(), "the worker exited during its start");
            return Expect.errorOf(() -> request("GET", "/health", ""));
        });
    }

    /** Returns the body of the response, and throws if its status is an error. */
    String request(String method, String path, String body) throws Exception {
        HttpRequest request = HttpRequest.newBuilder(URI.create(url + path))
                                  .header("Content-Type", "application/json")
                                  .method(method, HttpRequest.BodyPublishers.ofString(body))
                                  .build();
        HttpResponse<String> response = http.send(request, HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() >= 300) {
            throw new IllegalStateException(method + " " + path + " returned " + response.body());
        }
        return response.body();
    }

    void connector(String name, String... settings) throws Exception {
        request("PUT", "/connectors/" + name + "/config",
            Server.settings(settings)
                .entrySet()
                .stream()
                .map(entry -> "\"" + entry.getKey() + "\":\"" + entry.getValue() + "\"")
                .collect(Collectors.joining(",", "{", "}")));
    }

    /** Throws if a connector or one of its tasks has failed. */
    void checkNotFailed(String name) throws Exception {
        Matcher trace = TRACE.matcher(request("GET", "/connectors?expand=status", ""));
        if (trace.find()) {
            String[] causes = trace.group(1).split("Caused by: ");
            throw new AssertionError(name + " failed: " + causes[causes.length - 1].split("\\\\n")[0]);
        }
    }

    void stop(String name) throws Exception {
        request("PUT", "/connectors/" + name + "/stop", "");
        Expect.eventually("whether the connector has stopped", true, () -> {
            String status = request("GET", "/connectors/" + name + "/status", "");
            return status.contains("STOPPED") && status.contains("\"tasks\":[]");
        });
    }

    @Override
    public void close() throws InterruptedException {
        process.destroy();
        process.waitFor();
    }
}
