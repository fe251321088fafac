import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Future;
import java.util.regex.Pattern;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.DescribeClusterOptions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.RemoveMembersFromConsumerGroupOptions;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicCollection;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The producer, the consumers and the admin client. */
public class Clients {
    private static final String EARLIEST = "auto.offset.reset=earliest";

    /** Sends values to a topic with one partition, and checks that they are read at the acknowledged offsets. */
    private static void roundTrip(Server server, String topic, List<String> values, String... settings)
        throws Exception {
        List<Long> offsets = new ArrayList<>();
        try (var producer = server.producer(settings)) {
            for (Future<RecordMetadata> sent :
                values.stream().map(v -> producer.send(new ProducerRecord<>(topic, v))).toList()) {
                offsets.add(sent.get().offset());
            }
        }
        var records = server.read(topic);
        Expect.equal("the values", values, Server.values(records));
        Expect.equal("the offsets", offsets, records.stream().map(ConsumerRecord::offset).toList());
    }

    @Program("producer-defaults")
    static void defaults(Server server) throws Exception {
        roundTrip(server, server.name("created-by-use"), Server.numbers(0, 20_000, 100));
        roundTrip(server, server.topic("segments", 1, Server.SMALL_SEGMENTS), Server.numbers(0, 5_000, 1_000));
    }

    @Program("producer-codecs")
    static void codecs(Server server) throws Exception {
        for (String codec : List.of("gzip", "snappy", "lz4", "zstd")) {
            roundTrip(server, server.topic(codec, 1), Server.numbers(0, 3_000, 500), "compression.type=" + codec);
        }
    }

    /** The limit of a topic applies to compressed batches. */
    @Program("producer-large-compressed-record")
    static void largeCompressed(Server server) throws Exception {
        roundTrip(server, server.topic("t", 1), Server.numbers(0, 1, 2_000_000), "compression.type=zstd",
            "max.request.size=3000000");
    }

    @Program("producer-large-record")
    static void largeRecord(Server server) throws Exception {
        String topic = server.topic("t", 1, "max.message.bytes=5242880");
        roundTrip(server, topic, Server.numbers(0, 1, 2_000_000), "max.request.size=5242880");
    }

    /** `npm run check -- large` names a topic of its own, with which it continues. */
    @Program("producer-largest-record-in-a-transaction")
    static void largestRecord(Server server) throws Exception {
        String topic = System.getenv("LARGE_TOPIC");
        topic = topic == null ? server.topic("t", 1, "max.message.bytes=10000000") : topic;
        String value = "0123456789abcdef".repeat(512 * 1024);
        try (var producer = server.producer("max.request.size=10000000", "transactional.id=" + server.name("id"))) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(topic, "document", value));
            producer.commitTransaction();
        }
        Expect.that(Server.values(server.read(topic)).equals(List.of(value)), "the value differs");
    }

    @Program("producer-many-headers")
    static void manyHeaders(Server server) throws Exception {
        ProducerRecord<String, String> record = new ProducerRecord<>(server.topic("t", 1), "value");
        Server.numbers(0, 100).forEach(name -> record.headers().add(name, name.getBytes()));
        server.write(List.of(record));
        Expect.equal("headers", 100, server.read(record.topic()).get(0).headers().toArray().length);
    }

    @Program("producer-log-append-time")
    static void logAppendTime(Server server) throws Exception {
        String topic = server.topic("t", 1, "message.timestamp.type=LogAppendTime");
        long time = server.write(List.of(new ProducerRecord<>(topic, 0, 1_000L, "k", "v"))).get(0).timestamp();
        Expect.that(Math.abs(time - System.currentTimeMillis()) < 600_000, "the acknowledged time is " + time);
        Expect.equal("the time that is read", time, server.read(topic).get(0).timestamp());
    }

    /** A record that is rejected must not stop the idempotent producer. */
    @Program("producer-after-a-rejection")
    static void afterRejection(Server server) throws Exception {
        String topic = server.topic("t", 1);
        List<String> errors = new ArrayList<>();
        try (var producer = server.producer("max.request.size=3000000")) {
            for (String value : List.of("1", "2".repeat(2_000_000), "3", "4")) {
                errors.add(Expect.errorOf(() -> producer.send(new ProducerRecord<>(topic, value)).get()));
            }
        }
        Expect.equal("the errors", List.of("no error", "RecordTooLargeException", "no error", "no error"), errors);
        Expect.equal("the values", List.of("1", "3", "4"), Server.values(server.read(topic)));
    }

    @Program("producer-topic-created-again")
    static void topicCreatedAgain(Server server) throws Exception {
        String topic = server.topic("t", 1);
        try (var producer = server.producer()) {
            producer.send(new ProducerRecord<>(topic, "before")).get();
            server.admin.deleteTopics(List.of(topic)).all().get();
            server.topic("t", 1);
            producer.send(new ProducerRecord<>(topic, "after")).get();
        }
        Expect.equal("the values", List.of("after"), Server.values(server.read(topic)));
    }

    @Program("producer-transactions")
    static void transactions(Server server) throws Exception {
        String topic = server.topic("t", 1);
        try (var producer = server.producer("transactional.id=" + server.name("id"))) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(topic, "aborted")).get();
            producer.abortTransaction();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(topic, "committed"));
            producer.commitTransaction();
        }
        Expect.eventually("the values", List.of("committed"), () -> Server.values(server.read(topic)));
    }

    /** Two members share four partitions. One leaves, and the other one continues at the committed offsets. */
    private static void group(Server server, String setting) throws Exception {
        String topic = server.topic("t", 4);
        String[] settings = {"group.id=" + server.name("g"), EARLIEST, setting};
        List<String> values = new ArrayList<>();
        try (var first = server.consumer(settings)) {
            try (var second = server.consumer(settings)) {
                var both = List.of(first, second);
                both.forEach(consumer -> consumer.subscribe(List.of(topic)));
                Expect.Action poll =
                    () -> both.forEach(c -> c.poll(Duration.ofMillis(100)).forEach(r -> values.add(r.value())));
                Expect.eventually("the partitions of each member", List.of(2, 2), () -> {
                    poll.run();
                    return both.stream().map(consumer -> consumer.assignment().size()).toList();
                });
                server.write(topic, Server.numbers(0, 100));
                Expect.eventually("the number of records", 100, () -> {
                    poll.run();
                    return values.size();
                });
            }
            server.write(topic, Server.numbers(100, 200));
            values.addAll(Server.values(Server.poll(first, 100)));
        }
        Expect.equal("the values", Server.numbers(0, 200), Server.sorted(values));
        Expect.equal(
            "the offsets", List.of(50L, 50L, 50L, 50L), List.copyOf(server.committed(server.name("g")).values()));
    }

    @Program("consumer-classic")
    static void classic(Server server) throws Exception {
        group(server, "group.protocol=classic");
    }

    @Program("consumer-cooperative")
    static void cooperative(Server server) throws Exception {
        group(server, "partition.assignment.strategy=" + CooperativeStickyAssignor.class.getName());
    }

    @Program("consumer-new-protocol")
    static void newProtocol(Server server) throws Exception {
        group(server, "group.protocol=consumer");
    }

    /** A static member subscribes by a regular expression of the broker, and its successor gets the same partitions. */
    @Program("consumer-new-protocol-described")
    static void newProtocolDescribed(Server server) throws Exception {
        String group = server.name("g");
        server.write(server.topic("first", 2), List.of("1"));
        for (String value : List.of("1", "2")) {
            try (var consumer = server.consumer("group.id=" + group, EARLIEST, "group.protocol=consumer",
                "group.instance.id=one", "group.remote.assignor=range")) {
                consumer.subscribe(new SubscriptionPattern(server.prefix + ".*"));
                Expect.equal("the value", List.of(value), Server.values(Server.poll(consumer, 1)));
                var described = server.admin.describeConsumerGroups(List.of(group)).all().get().get(group);
                var member = described.members().iterator().next();
                Expect.equal("the group", "Consumer Stable range one",
                    described.type() + " " + described.groupState() + " " + described.partitionAssignor() + " "
                        + member.groupInstanceId().orElseThrow());
                Expect.equal("the assignment", consumer.assignment(), member.assignment().topicPartitions());
            }
            server.write(server.topic("after-" + value, 1), List.of("2"));
        }
    }

    @Program("consumer-share")
    static void share(Server server) throws Exception {
        String topic = server.topic("t", 1);
        List<String> values = new ArrayList<>();
        var config = server.config("group.id=" + server.name("g"));
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            Expect.eventually("whether a record has arrived", true, () -> {
                server.write(topic, List.of("job"));
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> values.add(record.value()));
                return values.contains("job");
            });
        }
    }

    @Program("consumer-pattern")
    static void pattern(Server server) throws Exception {
        server.write(server.topic("first", 1), List.of("1"));
        try (var consumer = server.consumer("group.id=" + server.name("g"), EARLIEST, "metadata.max.age.ms=1000")) {
            consumer.subscribe(Pattern.compile(server.prefix + ".*"));
            Expect.equal("the first topic", List.of("1"), Server.values(Server.poll(consumer, 1)));
            server.write(server.topic("second", 1), List.of("2"));
            Expect.equal("the second topic", List.of("2"), Server.values(Server.poll(consumer, 1)));
        }
    }

    @Program("consumer-seek")
    static void seek(Server server) throws Exception {
        TopicPartition partition = new TopicPartition(server.topic("t", 1, Server.SMALL_SEGMENTS), 0);
        var written = new ArrayList<>(server.write(partition.topic(), Server.numbers(0, 2_500, 1_000)));
        Thread.sleep(20);
        written.addAll(server.write(partition.topic(), Server.numbers(2_500, 4_000, 1_000)));
        long end = written.get(3_999).offset() + 1;
        try (var consumer = server.consumer("max.poll.records=1", "auto.offset.reset=none")) {
            consumer.assign(List.of(partition));
            Expect.equal("the start", Map.of(partition, 0L), consumer.beginningOffsets(List.of(partition)));
            Expect.equal("the end", Map.of(partition, end), consumer.endOffsets(List.of(partition)));
            Expect.equal("the offset for a time", written.get(2_500).offset(),
                consumer.offsetsForTimes(Map.of(partition, written.get(2_500).timestamp())).get(partition).offset());
            for (int index : List.of(3_333, 7, 3_999)) {
                consumer.seek(partition, written.get(index).offset());
                Expect.equal("the record after a seek", "" + index, Server.poll(consumer, 1).get(0).value().trim());
            }
            Expect.equal("the lag", OptionalLong.of(0), consumer.currentLag(partition));
            consumer.seek(partition, end + 1_000);
            Expect.equal(
                "a seek beyond the end", "OffsetOutOfRangeException", Expect.errorOf(() -> Server.poll(consumer, 1)));
        }
    }

    /**
     * Frameworks seek and assign partitions on consumers that have been waiting, and expect records within a poll or
     * two.
     */
    @Program("consumer-seek-after-waiting")
    static void seekAfterWaiting(Server server) throws Exception {
        TopicPartition partition = new TopicPartition(server.topic("t", 1), 0);
        server.write(partition.topic(), List.of("1"));
        try (var consumer = server.consumer()) {
            consumer.assign(List.of(partition));
            consumer.poll(Duration.ofSeconds(12));
            long start = System.nanoTime();
            consumer.seek(partition, 0);
            Expect.equal("the values", List.of("1"), Server.values(Server.poll(consumer, 1)));
            long ms = (System.nanoTime() - start) / 1_000_000;
            Expect.that(ms < 2_000, "the record took " + ms + " ms, with fetch.max.wait.ms=500");
        }
    }

    /** Low timeouts are common in services that must fail fast. */
    @Program("consumer-short-request-timeout")
    static void shortTimeout(Server server) throws Exception {
        TopicPartition partition = new TopicPartition(server.topic("t", 1), 0);
        try (var consumer = server.consumer("request.timeout.ms=3000")) {
            consumer.assign(List.of(partition));
            consumer.poll(Duration.ofSeconds(25));
            Expect.equal("connections that were closed", 0.0,
                consumer.metrics()
                    .entrySet()
                    .stream()
                    .filter(metric -> metric.getKey().name().equals("connection-close-total"))
                    .findFirst()
                    .orElseThrow()
                    .getValue()
                    .metricValue());
        }
    }

    @Program("consumer-reset-by-duration")
    static void byDuration(Server server) throws Exception {
        String topic = server.topic("t", 1);
        long now = System.currentTimeMillis();
        server.write(
            List.of(new ProducerRecord<>(topic, 0, now - 7_200_000, "k", "old"), new ProducerRecord<>(topic, "new")));
        try (var consumer = server.consumer("auto.offset.reset=by_duration:PT1H")) {
            consumer.assign(List.of(new TopicPartition(topic, 0)));
            Expect.equal("the values", List.of("new"), Server.values(Server.poll(consumer, 1)));
        }
    }

    @Program("consumer-commit-metadata")
    static void commitMetadata(Server server) throws Exception {
        TopicPartition partition = new TopicPartition(server.topic("t", 1), 0);
        server.write(partition.topic(), Server.numbers(0, 3));
        try (var consumer = server.consumer("group.id=" + server.name("g"), EARLIEST, "enable.auto.commit=false")) {
            consumer.assign(List.of(partition));
            var offset = new OffsetAndMetadata(2, Server.poll(consumer, 3).get(1).leaderEpoch(), "note");
            consumer.commitSync(Map.of(partition, offset));
            Expect.equal("the committed offset", offset, consumer.committed(Set.of(partition)).get(partition));
        }
    }

    /** The consumer needs leader epochs to notice that a log was cut, and to ignore outdated metadata. */
    @Program("consumer-leader-epoch")
    static void leaderEpoch(Server server) throws Exception {
        String topic = server.topic("t", 1);
        server.write(topic, List.of("1"));
        Expect.that(server.read(topic).get(0).leaderEpoch().isPresent(), "the record has no leader epoch");
    }

    @Program("admin-topics")
    static void adminTopics(Server server) throws Exception {
        String topic = server.name("t");
        var request = List.of(new NewTopic(topic, Optional.of(2), Optional.empty()));
        try (Admin admin = Admin.create(server.config())) {
            Uuid id = admin.createTopics(request).topicId(topic).get();
            Expect.eventually("the topics", List.of(topic), server::topics);
            Expect.equal("a second creation", "TopicExistsException",
                Expect.errorOf(() -> admin.createTopics(request).all().get()));
            Expect.equal("the name for the id", topic,
                admin.describeTopics(TopicCollection.ofTopicIds(List.of(id))).allTopicIds().get().get(id).name());
            Expect.equal("a missing topic", "UnknownTopicOrPartitionException",
                Expect.errorOf(() -> admin.describeTopics(List.of(server.name("missing"))).allTopicNames().get()));
            admin.deleteTopics(TopicCollection.ofTopicIds(List.of(id))).all().get();
            Expect.eventually("the topics", List.of(), server::topics);
        }
    }

    @Program("admin-describe-cluster")
    static void describeCluster(Server server) throws Exception {
        try (Admin admin = Admin.create(server.config())) {
            var cluster = admin.describeCluster(new DescribeClusterOptions().includeAuthorizedOperations(true));
            Expect.that(
                cluster.nodes().get().contains(cluster.controller().get()), "the controller is not one of the nodes");
            Set<AclOperation> operations = cluster.authorizedOperations().get();
            Expect.that(
                operations != null && operations.contains(AclOperation.DESCRIBE), "the operations are " + operations);
        }
    }

    /** Operators, Terraform and MirrorMaker compare the configs that were set with those that are described as set. */
    @Program("admin-configs-as-set")
    static void configsAsSet(Server server) throws Exception {
        String[] settings = {"cleanup.policy=compact,delete", "compression.type=zstd", "min.compaction.lag.ms=1000",
            "retention.ms=86400000", "segment.ms=3600000"};
        Map<String, String> described = new TreeMap<>();
        server.configOf(server.topic("t", 1, settings))
            .entries()
            .stream()
            .filter(entry -> entry.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG)
            .forEach(entry -> described.put(entry.name(), entry.value()));
        Expect.equal("the topic's configs", new TreeMap<>(Server.settings(settings)), described);
    }

    /** Tools that copy a topic pass all its configs to the new one. */
    @Program("admin-all-default-configs")
    static void allDefaultConfigs(Server server) throws Exception {
        List<String> rejected = new ArrayList<>();
        for (String setting : List.of("follower.replication.throttled.replicas=",
                 "leader.replication.throttled.replicas=", "local.retention.bytes=-2", "local.retention.ms=-2",
                 "remote.log.copy.disable=false", "remote.log.delete.on.disable=false", "remote.storage.enable=false",
                 "segment.bytes=1073741824", "max.message.bytes=1048588", "unclean.leader.election.enable=false")) {
            if (!Expect.errorOf(() -> server.topic(setting.split("=")[0], 1, setting)).equals("no error")) {
                rejected.add(setting.split("=")[0]);
            }
        }
        Expect.that(rejected.isEmpty(), "Kafka's default values are rejected for " + rejected);
    }

    @Program("admin-remove-members")
    static void removeMembers(Server server) throws Exception {
        String topic = server.topic("t", 1);
        String group = server.name("g");
        server.write(topic, List.of("1"));
        try (var consumer = server.consumer("group.id=" + group, "group.instance.id=static", EARLIEST)) {
            consumer.subscribe(List.of(topic));
            Server.poll(consumer, 1);
        }
        try (Admin admin = Admin.create(server.config())) {
            var described = admin.describeConsumerGroups(List.of(group)).all().get().get(group);
            Expect.equal("the members", List.of("static"),
                described.members().stream().map(m -> m.groupInstanceId().get()).toList());
            Expect.equal("deleting it", "GroupNotEmptyException",
                Expect.errorOf(() -> admin.deleteConsumerGroups(List.of(group)).all().get()));
            admin.removeMembersFromConsumerGroup(group, new RemoveMembersFromConsumerGroupOptions()).all().get();
            admin.deleteConsumerGroups(List.of(group)).all().get();
        }
    }
}
