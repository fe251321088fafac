import java.nio.file.Path;
import org.apache.spark.sql.Encoders;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.Trigger;

/** Spark's source and sink, with the default failOnDataLoss=true. Spark cuts ranges of offsets by arithmetic. */
public class Spark {
    private static SparkSession session() throws Exception {
        return SparkSession.builder()
            .master("local[2]")
            .config("spark.ui.enabled", "false")
            .config("spark.driver.host", "127.0.0.1")
            .config("spark.driver.bindAddress", "127.0.0.1")
            .config("spark.driver.port", Jvm.freePort())
            .config("spark.blockManager.port", Jvm.freePort())
            .getOrCreate();
    }

    @Program("spark-batch")
    static void batch(Server server) throws Exception {
        String input = server.topic("in", 1, Server.SMALL_SEGMENTS);
        server.write(input, Server.numbers(0, 4_000, 1_000));
        var values = session()
                         .read()
                         .format("kafka")
                         .option("kafka.bootstrap.servers", server.bootstrap)
                         .option("subscribe", input)
                         .option("minPartitions", 7)
                         .load()
                         .selectExpr("cast(value as string)")
                         .as(Encoders.STRING())
                         .collectAsList();
        Expect.equal("the values", Server.numbers(0, 4_000), Server.sorted(values));
    }

    /** Copies a topic in small steps, and continues from its checkpoint. */
    @Program("spark-streaming")
    static void streaming(Server server) throws Exception {
        String input = server.topic("in", 1, Server.SMALL_SEGMENTS);
        String output = server.topic("out", 1);
        SparkSession session = session();
        for (int end : new int[] {2_000, 4_000}) {
            server.write(input, Server.numbers(end - 2_000, end, 1_000));
            session.readStream()
                .format("kafka")
                .option("kafka.bootstrap.servers", server.bootstrap)
                .option("subscribe", input)
                .option("startingOffsets", "earliest")
                .option("maxOffsetsPerTrigger", 700)
                .load()
                .select("value")
                .writeStream()
                .format("kafka")
                .option("kafka.bootstrap.servers", server.bootstrap)
                .option("topic", output)
                .option("checkpointLocation", Path.of("checkpoint").toAbsolutePath().toString())
                .trigger(Trigger.AvailableNow())
                .start()
                .awaitTermination();
            Expect.equal("the copy", Server.numbers(0, end), Server.sorted(Server.values(server.read(output))));
        }
    }
}
