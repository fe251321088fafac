import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.connect.mirror.*;

/**
 * Reads the two clusters of a MirrorMaker file, with that file's logins and filters. It answers the requests of
 * mirror-reader.ts, in the shapes of types.ts.
 */
public class MirrorReader {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final PrintStream ANSWERS = new PrintStream(System.out, true, UTF_8);
    private static final Duration PATIENCE = Duration.ofSeconds(60);
    private static final int HASH_BYTES = 18;

    private final DefaultTopicFilter topicFilter = new DefaultTopicFilter();
    private final DefaultGroupFilter groupFilter = new DefaultGroupFilter();
    private final MessageDigest sha256 = MessageDigest.getInstance("SHA-256");
    private final Map<String, Object> flowSettings;
    private final ReplicationPolicy policy;
    private final Cluster source;
    private final Cluster copy;

    public static void main(String[] args) throws Exception {
        System.setOut(System.err);
        String failure = args[0] + " can't be used";
        try {
            var reader = new MirrorReader(Utils.propsToStringMap(Utils.loadProps(args[0])));
            var input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
            for (String line = input.readLine(); line != null; line = input.readLine()) {
                JsonNode request = JSON.readTree(line);
                Cluster cluster = request.get("side").asText().equals("source") ? reader.source : reader.copy;
                failure = "A request to the cluster " + cluster.alias + " has failed. Check its address and your login";
                answer(cluster.handle(request));
            }
        } catch (Exception e) {
            answer(Map.of("error", failure + ": " + reasonOf(e)));
        }
        System.exit(0);
    }

    private static void answer(Object value) throws Exception {
        ANSWERS.println("answer " + JSON.writeValueAsString(value));
    }

    private static String reasonOf(Throwable error) {
        if (error.getCause() == null) {
            return Objects.requireNonNullElse(error.getMessage(), error.toString());
        }
        return (error instanceof ExecutionException ? "" : error.getMessage() + ": ") + reasonOf(error.getCause());
    }

    private MirrorReader(Map<String, String> file) throws Exception {
        var config = new MirrorMakerConfig(file);
        var flows = config.clusterPairs().stream().filter(flow -> "true".equals(file.get(flow + ".enabled"))).toList();
        if (flows.size() != 1) {
            throw new IllegalArgumentException("It must enable one direction, as in kafka->catenary.enabled=true");
        }
        flowSettings = new HashMap<>(file);
        flowSettings.putAll(Utils.entriesWithPrefix(file, flows.get(0) + "."));
        topicFilter.configure(flowSettings);
        groupFilter.configure(flowSettings);
        policy = config.clientConfig(flows.get(0).target()).replicationPolicy();
        source = new Cluster(config, flows.get(0).source());
        copy = new Cluster(config, flows.get(0).target());
    }

    /** Returns a setting's entries that match none of these names. A cluster hides what a login may not describe. */
    private List<Object> unmatched(String setting, Collection<String> names) {
        List<Object> entries = new ArrayList<>();
        for (String entry : flowSettings.getOrDefault(setting, "").toString().trim().split("\\s*,\\s*")) {
            if (!entry.isEmpty() && names.stream().noneMatch(name -> name.matches(entry))) {
                entries.add(Map.of("setting", setting, "entry", entry));
            }
        }
        return entries;
    }

    private Object digestOf(ConsumerRecord<byte[], byte[]> record) {
        List<byte[]> fields = new ArrayList<>(Arrays.asList(record.key(), record.value()));
        for (var header : record.headers()) {
            fields.add(header.key().getBytes(UTF_8));
            fields.add(header.value());
        }
        return Map.of("offset", record.offset(), "timestamp", record.timestamp(), "key", hashOf(fields.subList(0, 1)),
            "content", hashOf(fields), "isTombstone", record.value() == null);
    }

    private byte[] hashOf(List<byte[]> fields) {
        for (byte[] field : fields) {
            sha256.update(ByteBuffer.allocate(Integer.BYTES).putInt(field == null ? -1 : field.length).array());
            sha256.update(field == null ? new byte[0] : field);
        }
        return Arrays.copyOf(sha256.digest(), HASH_BYTES);
    }

    private class Cluster {
        private final String alias;
        private final Admin admin;
        private final Consumer<byte[], byte[]> consumer;

        Cluster(MirrorMakerConfig config, String alias) {
            MirrorClientConfig client = config.clientConfig(alias);
            Map<String, Object> settings = new HashMap<>(client.consumerConfig());
            settings.remove("group.id");
            settings.putAll(Map.of("isolation.level", "read_committed", "auto.offset.reset", "none",
                "enable.auto.commit", false, "allow.auto.create.topics", false, "max.poll.records", 10_000,
                "fetch.max.wait.ms", 10));
            this.alias = alias;
            this.admin = Admin.create(client.adminConfig());
            this.consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        }

        Object handle(JsonNode request) throws Exception {
            return switch (request.get("call").asText()) {
                case "describe" -> describe();
                case "read" -> read(partitionOf(request), request.get("from").asLong());
                case "setOffsets" -> setOffsets(request.get("group").asText(), request.get("offsets"));
                case "deleteOffsets" -> deleteOffsets(request.get("group").asText(), request.get("partitions"));
                default -> throw new IllegalArgumentException("Unknown request " + request);
            };
        }

        /** Returns the name that one of the source's topics has in this cluster. */
        private String nameOf(String topic) {
            return this == source ? topic : policy.formatRemoteTopic(source.alias, topic);
        }

        private TopicPartition partitionOf(JsonNode named) {
            return new TopicPartition(nameOf(named.get("topic").asText()), named.get("partition").asInt());
        }

        /** Returns the names that this cluster's topics have in the source, or would have there. */
        private Set<String> topicsBySourceName() throws Exception {
            Set<String> topics = new TreeSet<>();
            String prefix = nameOf("");
            for (String name : admin.listTopics().names().get()) {
                // MirrorMaker writes heartbeats into the copy, whether or not the source has such a topic.
                boolean isOfMirrorMaker = this == copy && policy.isHeartbeatsTopic(name);
                if (name.startsWith(prefix) && !isOfMirrorMaker) {
                    topics.add(name.substring(prefix.length()));
                }
            }
            return topics;
        }

        private Object describe() throws Exception {
            Set<String> existing = admin.listTopics().names().get();
            Set<String> candidates = topicsBySourceName();
            candidates.addAll(source.topicsBySourceName());
            Map<String, String> sourceNames = new HashMap<>();
            List<Object> topics = new ArrayList<>();
            for (String topic : candidates) {
                boolean isSelected = topicFilter.shouldReplicateTopic(topic) && !policy.isInternalTopic(topic);
                if (isSelected && existing.contains(nameOf(topic))) {
                    sourceNames.put(nameOf(topic), topic);
                    topics.add(describeTopic(topic));
                }
            }
            String id = admin.describeCluster().clusterId().get();
            Map<String, Object> groups = describeGroups(sourceNames);
            List<Object> unmatched = unmatched("topics", sourceNames.values());
            unmatched.addAll(unmatched("groups", groups.keySet()));
            return Map.of("alias", alias, "id", id, "topics", topics, "groups", groups.values(),
                "unmatched", unmatched);
        }

        private Object describeTopic(String topic) throws Exception {
            String name = nameOf(topic);
            var resource = new ConfigResource(ConfigResource.Type.TOPIC, name);
            Config config = admin.describeConfigs(List.of(resource)).all().get().get(resource);
            int count = admin.describeTopics(List.of(name)).allTopicNames().get().get(name).partitions().size();
            long[] starts = offsetsOf(name, count, OffsetSpec.earliest(), IsolationLevel.READ_UNCOMMITTED);
            long[] ends = offsetsOf(name, count, OffsetSpec.latest(), IsolationLevel.READ_UNCOMMITTED);
            long[] stableEnds = offsetsOf(name, count, OffsetSpec.latest(), IsolationLevel.READ_COMMITTED);
            List<Object> partitions = new ArrayList<>();
            for (int index = 0; index < count; index++) {
                long end = Math.max(ends[index], stableEnds[index]);
                partitions.add(Map.of("start", starts[index], "end", end, "stableEnd", stableEnds[index]));
            }
            return Map.of("name", topic, "cleanup", config.get("cleanup.policy").value(), "partitions", partitions,
                "hasAppendTime", config.get("message.timestamp.type").value().equals("LogAppendTime"));
        }

        private long[] offsetsOf(String topic, int count, OffsetSpec spec, IsolationLevel level) throws Exception {
            Map<TopicPartition, OffsetSpec> asked = new HashMap<>();
            for (int index = 0; index < count; index++) {
                asked.put(new TopicPartition(topic, index), spec);
            }
            long[] offsets = new long[count];
            var found = admin.listOffsets(asked, new ListOffsetsOptions(level)).all().get();
            found.forEach((partition, result) -> offsets[partition.partition()] = result.offset());
            return offsets;
        }

        /** Returns the selected groups that have offsets in these topics, by name. */
        private Map<String, Object> describeGroups(Map<String, String> sourceNames) throws Exception {
            Map<String, Object> groups = new TreeMap<>();
            for (GroupListing listed : admin.listGroups().all().get()) {
                String group = listed.groupId();
                if (!groupFilter.shouldReplicateGroup(group) || listed.type().orElse(null) == GroupType.SHARE) {
                    continue;
                }
                SortedMap<String, Object> offsets = new TreeMap<>();
                admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get().forEach((where, at) -> {
                    String topic = sourceNames.get(where.topic());
                    if (topic != null && at != null) {
                        var offset = Map.of("topic", topic, "partition", where.partition(), "offset", at.offset());
                        offsets.put(where.toString(), offset);
                    }
                });
                if (!offsets.isEmpty()) {
                    boolean hasMembers = hasMembers(listed);
                    groups.put(group, Map.of("name", group, "hasMembers", hasMembers, "offsets", offsets.values()));
                }
            }
            return groups;
        }

        private boolean hasMembers(GroupListing listed) throws Exception {
            if (listed.type().orElse(null) == GroupType.STREAMS) {
                return listed.groupState().orElse(null) != GroupState.EMPTY;
            }
            String group = listed.groupId();
            return !admin.describeConsumerGroups(List.of(group)).all().get().get(group).members().isEmpty();
        }

        /** Returns the next records from an offset on, and the offset after them. */
        private Object read(TopicPartition partition, long from) throws Exception {
            if (!consumer.assignment().contains(partition) || consumer.position(partition) != from) {
                consumer.assign(List.of(partition));
                consumer.seek(partition, from);
            }
            List<Object> records = new ArrayList<>();
            long began = System.nanoTime();
            while (consumer.position(partition) == from) {
                if (System.nanoTime() - began > PATIENCE.toNanos()) {
                    throw new TimeoutException(partition + " has returned nothing at offset " + from);
                }
                consumer.poll(Duration.ofMillis(200)).forEach(record -> records.add(digestOf(record)));
            }
            return Map.of("records", records, "next", consumer.position(partition));
        }

        /** Commits offsets with the source's metadata, in which Kafka Streams keeps its stream time. */
        private Object setOffsets(String group, JsonNode offsets) throws Exception {
            Map<TopicPartition, OffsetAndMetadata> commits = new HashMap<>();
            var originals = source.admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get();
            for (JsonNode each : offsets) {
                String metadata = originals.get(source.partitionOf(each)).metadata();
                commits.put(partitionOf(each), new OffsetAndMetadata(each.get("offset").asLong(), metadata));
            }
            admin.alterConsumerGroupOffsets(group, commits).all().get();
            return Map.of();
        }

        private Object deleteOffsets(String group, JsonNode partitions) throws Exception {
            Set<TopicPartition> deleted = new HashSet<>();
            partitions.forEach(each -> deleted.add(partitionOf(each)));
            admin.deleteConsumerGroupOffsets(group, deleted).all().get();
            return Map.of();
        }
    }
}
