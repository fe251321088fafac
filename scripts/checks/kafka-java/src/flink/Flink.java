import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** Flink's source and sink, in a local cluster. */
public class Flink {
    /** Copies a topic of several segments up to its current end. */
    private static void copy(Server server, DeliveryGuarantee guarantee) throws Exception {
        String input = server.topic("in", 2, Server.SMALL_SEGMENTS);
        String output = server.topic("out", 2);
        server.write(input, Server.numbers(0, 6_000, 1_000));
        var source = KafkaSource.<String>builder()
                         .setBootstrapServers(server.bootstrap)
                         .setTopics(input)
                         .setGroupId(server.name("g"))
                         .setStartingOffsets(OffsetsInitializer.earliest())
                         .setBounded(OffsetsInitializer.latest())
                         .setValueOnlyDeserializer(new SimpleStringSchema())
                         .build();
        var sink = KafkaSink.<String>builder()
                       .setBootstrapServers(server.bootstrap)
                       .setDeliveryGuarantee(guarantee)
                       .setTransactionalIdPrefix(server.prefix)
                       .setProperty("transaction.timeout.ms", "600000")
                       .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                               .setTopic(output)
                               .setValueSerializationSchema(new SimpleStringSchema())
                               .build())
                       .build();
        var environment = StreamExecutionEnvironment.createLocalEnvironment(2,
            Configuration.fromMap(
                Map.of("execution.checkpointing.interval", "1 s", "restart-strategy.type", "none", "rest.bind-address",
                    "127.0.0.1", "rest.bind-port", "" + Jvm.freePort(), "jobmanager.bind-host", "127.0.0.1")));
        environment.fromSource(source, WatermarkStrategy.noWatermarks(), "input").sinkTo(sink);
        environment.execute();
        Expect.eventually(
            "the copy", Server.numbers(0, 6_000), () -> Server.sorted(Server.values(server.read(output))));
    }

    @Program("flink-at-least-once")
    static void atLeastOnce(Server server) throws Exception {
        copy(server, DeliveryGuarantee.AT_LEAST_ONCE);
    }

    @Program("flink-exactly-once")
    static void exactlyOnce(Server server) throws Exception {
        copy(server, DeliveryGuarantee.EXACTLY_ONCE);
    }
}
