import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.common.TopicPartition;

/** MirrorMaker 2, with which users move from Kafka to another server. */
public class Mirror {
    /**
     * Mirrors the topic "t" as "from.t", with its configs and the offset of a group. The source is the server under
     * test, unless MIRROR_SOURCE has the address of another one.
     */
    @Program("mirror-maker")
    static void mirror(Server target) throws Exception {
        String other = System.getenv("MIRROR_SOURCE");
        Server source = other == null ? target : new Server(other, "mirror-" + target.prefix);
        TopicPartition partition = new TopicPartition(source.topic("t", 1, "retention.ms=86400000"), 0);
        String from = target.name("from");
        String to = target.name("to");
        String copy = from + "." + partition.topic();
        source.write(partition.topic(), Server.numbers(0, 100));
        source.commit(source.name("g"), partition, 100);
        List<String> lines =
            new ArrayList<>(List.of("clusters=" + from + "," + to, from + ".bootstrap.servers=" + source.bootstrap,
                to + ".bootstrap.servers=" + target.bootstrap, from + "->" + to + ".enabled=true",
                "topics=" + partition.topic(), "groups=" + source.name("g"), "sync.group.offsets.enabled=true",
                "offset.lag.max=0", "emit.heartbeats.enabled=false", "replication.factor=-1",
                "offset.storage.partitions=1", "status.storage.partitions=1", "plugin.discovery=service_load",
                to + ".plugin.discovery=service_load", to + ".offset.flush.interval.ms=1000"));
        List.of("checkpoints.topic", "offset-syncs.topic", "offset.storage", "status.storage", "config.storage")
            .forEach(kind -> lines.add(kind + ".replication.factor=-1"));
        List.of("sync.group.offsets", "emit.checkpoints", "refresh.groups", "refresh.topics")
            .forEach(job -> lines.add(job + ".interval.seconds=2"));
        Path file = Files.write(Path.of("mirror.properties"), lines);
        Jvm.command("org.apache.kafka.connect.mirror.MirrorMaker", List.of(file.toString()))
            .redirectOutput(Redirect.DISCARD)
            .start();
        Expect.eventually("the copy's records", Server.numbers(0, 100), 240, () -> Server.values(target.read(copy)));
        Expect.equal("the copy's retention.ms", "86400000", target.configOf(copy).get("retention.ms").value());
        Expect.eventually("the group's offset in the copy", 100L, 120,
            () -> target.committed(source.name("g")).get(new TopicPartition(copy, 0)));
    }
}
