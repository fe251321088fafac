package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	scenario("create-topics/each-version", func(s *run) {
		s.eachVersion(
			kmsg.CreateTopics,
			2,
			7,
			func() string { return s.tryCreate(newTopic(s.name(fmt.Sprint(len(s.created))), 2)) },
		)
	})
	scenario("create-topics/exists", func(s *run) {
		t := s.topic(2)
		r := s.create(creation(newTopic(t.name, 5)))[0]
		s.say("%s partitions=%d replicas=%d message=%t",
			code(r.ErrorCode), r.NumPartitions, r.ReplicationFactor, r.ErrorMessage != nil)
		s.say("%s", s.exists(t.name))
	})
	scenario("create-topics/exists-and-config-is-refused", func(s *run) {
		// Applications create their topics at each start, and go on only if the answer is that they exist.
		s.say("%s", s.tryCreate(newTopic(s.topic(1).name, 1, "no.such.config=1")))
	})
	scenario("create-topics/two-clients-concurrently", func(s *run) {
		s.created = append(s.created, s.name("t"))
		for _, node := range s.nodes {
			s.node(node).send(creation(newTopic(s.name("t"), 4, "segment.bytes="+s.segmentBytes)))
		}
		s.say("%s", set(s.nodes, func(node int32) string {
			return code(s.node(node).receive().(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
		}))
		s.say("%s", s.exists(s.name("t")))
	})
	scenario("create-topics/named-twice", func(s *run) {
		s.say("%s", showCreated(s.create(creation(newTopic(s.name("t"), 1), newTopic(s.name("t"), 2)))))
		s.say("%s", s.exists(s.name("t")))
	})
	scenario("create-topics/one-of-several-fails", func(s *run) {
		s.say(
			"%s",
			showCreated(
				s.create(creation(newTopic(s.name("good"), 1), newTopic(s.name("bad"), 0), newTopic("a b", 1))),
			),
		)
		s.say("%s", s.exists(s.name("good")))
	})
	scenario("create-topics/invalid-names", func(s *run) {
		for _, name := range []string{"", ".", "..", "a/b", "a,b", "größe", strings.Repeat("x", 250)} {
			s.say("%s %s", text(&name), s.tryCreate(newTopic(name, 1)))
		}
	})
	scenario("create-topics/longest-name", func(s *run) {
		name := s.name(strings.Repeat("x", 249-len(s.prefix)))
		s.say("%s", s.topicOf(newTopic(name, 2)).produceTo(1, values("a")))
	})
	scenario("create-topics/names-differ-in-case", func(s *run) {
		lower, upper := s.topicOf(newTopic(s.name("t"), 1)), s.topicOf(newTopic(s.name("T"), 1))
		s.say("%s, %s", lower.produce(values("a")), upper.produce(values("b")))
	})
	scenario("create-topics/dot-and-underscore-collide", func(s *run) {
		s.topicOf(newTopic(s.name("a.b"), 1))
		s.say("%s", s.tryCreate(newTopic(s.name("a_b"), 1)))
	})
	scenario("create-topics/name-with-leading-punctuation", func(s *run) {
		for _, start := range []string{"_", "-", ".x", "0"} {
			s.say("%s %s", start, s.tryCreate(newTopic(start+s.name("t"), 1)))
		}
	})
	scenario("create-topics/invalid-partitions", func(s *run) {
		s.say("%s, %s", s.tryCreate(newTopic(s.name("a"), 0)), s.tryCreate(newTopic(s.name("b"), -2)))
	})
	scenario("create-topics/invalid-replication", func(s *run) {
		s.say("%s, %s", s.tryCreate(replicated(s.name("a"), 1, 0)), s.tryCreate(replicated(s.name("b"), 1, -2)))
	})
	scenario("create-topics/more-replicas-than-brokers", func(s *run) {
		s.say("%s", s.tryCreate(replicated(s.name("t"), 1, 4)))
		s.say("%s", s.exists(s.name("t")))
	})
	scenario("create-topics/one-replica", func(s *run) {
		t := s.topicOf(replicated(s.name("t"), 1, 1))
		s.say("%s replicas=%d", t.produce(values("a")), len(s.metadata(t.name).Topics[0].Partitions[0].Replicas))
	})
	scenario("create-topics/assignment", func(s *run) {
		s.say("%s", s.tryCreate(assigned(s.name("t"), s.nodes, s.nodes)))
		s.say("%s", s.exists(s.name("t")))
	})
	scenario("create-topics/assignment-with-unknown-broker", func(s *run) {
		s.say("%s", s.tryCreate(assigned(s.name("t"), []int32{4711})))
	})
	scenario("create-topics/timeout-zero", func(s *run) {
		request := creation(newTopic(s.name("t"), 1))
		request.TimeoutMillis = 0
		s.say("%s", showCreated(s.create(request)))
		s.say("%s", s.exists(s.name("t")))
	})
	scenario("create-topics/no-topics", func(s *run) {
		s.say("%s", showCreated(s.create(creation())))
	})
	scenario("create-topics/validate-only", func(s *run) {
		request := creation(newTopic(s.name("t"), 3, "retention.ms=60000"))
		request.ValidateOnly = true
		r := s.create(request)[0]
		s.say(
			"%s partitions=%d replicas=%d configs=%t",
			code(r.ErrorCode),
			r.NumPartitions,
			r.ReplicationFactor,
			len(r.Configs) > 0,
		)
		s.say("%s", s.exists(s.name("t")))
	})
	scenario("create-topics/validate-only-id", func(s *run) {
		request := creation(newTopic(s.name("t"), 1))
		request.ValidateOnly = true
		s.say("zero=%t", s.create(request)[0].TopicID == [16]byte{})
	})
	scenario("create-topics/validate-only-finds-mistakes", func(s *run) {
		request := creation(newTopic(s.topic(1).name, 1), newTopic(s.name("config"), 1, "retention.ms=soon"),
			newTopic(s.name("count"), 0))
		request.ValidateOnly = true
		s.say("%s", showCreated(s.create(request)))
	})
	scenario("create-topics/validate-only-too-many-replicas", func(s *run) {
		request := creation(replicated(s.name("t"), 1, 5))
		request.ValidateOnly = true
		s.say("%s", showCreated(s.create(request)))
	})
	scenario("create-topics/config-unknown", func(s *run) {
		s.tryConfigs("retention.msec=1", "log.retention.hours=1")
	})
	scenario("create-topics/config-not-a-number", func(s *run) {
		s.tryConfigs("retention.ms=7d", "retention.ms=", "retention.bytes=1.5", "retention.ms=-2")
	})
	scenario("create-topics/config-largest-long", func(s *run) {
		s.tryConfigs("retention.ms=9223372036854775807", "retention.bytes=9223372036854775807")
	})
	scenario("create-topics/config-retention-of-a-century", func(s *run) {
		s.tryConfigs("retention.ms=3153600000000", "retention.ms=31536000000000", "retention.bytes=1099511627776")
	})
	scenario("create-topics/config-short-retention", func(s *run) {
		s.tryConfigs("retention.ms=1", "retention.ms=1000", "retention.bytes=1", "retention.bytes=1024")
	})
	scenario("create-topics/config-with-spaces", func(s *run) {
		s.say("%s", s.tryCreate(newTopic(s.name("t"), 1, "retention.ms= 60000 ", "cleanup.policy=compact, delete")))
	})
	scenario("create-topics/config-cleanup-policies", func(s *run) {
		s.tryConfigs(
			"cleanup.policy=delete",
			"cleanup.policy=compact",
			"cleanup.policy=compact,delete",
			"cleanup.policy=Compact",
			"cleanup.policy=forever",
		)
	})
	scenario("create-topics/config-empty-cleanup-policy", func(s *run) {
		s.tryConfigs("cleanup.policy=")
	})
	scenario("create-topics/config-segment-bytes-large", func(s *run) {
		s.tryConfigs("segment.bytes=52428800", "segment.bytes=2147483647")
	})
	scenario("create-topics/config-min-insync-replicas-all", func(s *run) {
		s.tryConfigs("min.insync.replicas=3")
	})
	scenario("create-topics/config-min-insync-above-replicas", func(s *run) {
		// A production template with the replication of a developer's machine.
		s.say("%s", s.tryCreate(replicated(s.name("t"), 1, 1, "min.insync.replicas=2")))
	})
	scenario("create-topics/config-log-append-time", func(s *run) {
		s.tryConfigs("message.timestamp.type=LogAppendTime")
	})
	scenario("create-topics/config-unclean-election", func(s *run) {
		s.tryConfigs("unclean.leader.election.enable=false", "unclean.leader.election.enable=true")
	})
	scenario("create-topics/config-tuning-with-invalid-values", func(s *run) {
		s.tryConfigs(
			"compression.type=zip",
			"segment.ms=soon",
			"min.cleanable.dirty.ratio=2",
			"unclean.leader.election.enable=yes",
		)
	})
	scenario("create-topics/config-defaults-of-tiered-storage", func(s *run) {
		// Tools that copy a topic pass on all its configs, also those at their defaults.
		s.tryConfigs("remote.storage.enable=false", "local.retention.ms=-2", "local.retention.bytes=-2")
	})
	scenario("create-topics/config-defaults-of-throttling", func(s *run) {
		s.tryConfigs("leader.replication.throttled.replicas=", "follower.replication.throttled.replicas=")
	})
	scenario("create-topics/config-removed-in-kafka-4", func(s *run) {
		s.tryConfigs(
			"message.format.version=3.0",
			"message.timestamp.difference.max.ms=1000",
			"message.downconversion.enable=true",
		)
	})
	scenario("create-topics/copy-of-described-configs", func(s *run) {
		copied := newTopic(s.name("copy"), 1)
		for _, c := range s.topic(1, "retention.ms=60000").configs() {
			copied.Configs = append(copied.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: c.Name, Value: c.Value})
		}
		s.say("%s", s.tryCreate(copied))
	})

	scenario("delete-topics/each-version", func(s *run) {
		s.eachVersion(kmsg.DeleteTopics, 1, 6, func() string {
			return code(ask(s.controller(), deletion(s.topic(1).name)).Topics[0].ErrorCode)
		})
	})
	scenario("delete-topics/by-name", func(s *run) {
		t := s.topic(3)
		s.say("%s", s.delete(deletion(t.name)))
		s.say("%s", s.exists(t.name))
		s.say("%s", s.delete(deletion(t.name)))
	})
	scenario("delete-topics/id-in-the-response", func(s *run) {
		t := s.topic(1)
		s.say("same id=%t", ask(s.controller(), deletion(t.name)).Topics[0].TopicID == t.id)
	})
	scenario("delete-topics/name-and-stale-id", func(s *run) {
		t := s.topic(1)
		t.recreate()
		s.say("%s", s.delete(deletionOf(kmsg.DeleteTopicsRequestTopic{Topic: &t.name, TopicID: t.id})))
		s.say("%s", s.exists(t.name))
	})
	scenario("delete-topics/known-unknown-and-invalid", func(s *run) {
		s.say("%s", s.delete(deletion(s.topic(1).name, s.name("missing"), "a b")))
	})
	scenario("delete-topics/named-twice", func(s *run) {
		t := s.topic(1)
		s.say("%s", s.delete(deletion(t.name, t.name)))
		s.say("%s", s.exists(t.name))
	})
	scenario("delete-topics/create-again-is-empty", func(s *run) {
		t := s.five().recreate()
		s.say("%s, %s", t.bounds(), t.produce(values("x")))
		s.say("%s", t.fetch(0))
	})
	scenario("delete-topics/create-again-immediately", func(s *run) {
		t := s.topic(3)
		c := s.controller()
		s.say("%s", code(ask(c, deletion(t.name)).Topics[0].ErrorCode))
		s.say("%s", showCreated(ask(c, creation(newTopic(t.name, 2, "segment.bytes="+s.segmentBytes))).Topics))
		s.say("%s", s.exists(t.name))
	})
	scenario("delete-topics/create-again-immediately-on-each-broker", func(s *run) {
		// Any broker can be named as the controller.
		t, answers := s.topic(1), map[string]bool{}
		for _, node := range slices.Repeat(s.nodes, 3) {
			deleted := ask(s.node(node), deletion(t.name)).Topics[0]
			created := ask(s.node(node), creation(newTopic(t.name, 1, "segment.bytes="+s.segmentBytes))).Topics[0]
			answers[code(deleted.ErrorCode)+" then "+code(created.ErrorCode)] = true
			s.settle()
		}
		s.say("%s", set(slices.Collect(maps.Keys(answers)), itself))
	})
	scenario("delete-topics/produce-and-fetch-afterwards", func(s *run) {
		t := s.five()
		t.remove()
		s.say("%s, %s, %s", t.produce(values("x")), t.fetch(0), t.offsetAt(latest))
	})

	scenario("create-partitions/each-version", func(s *run) {
		t, count := s.topic(2), int32(2)
		s.eachVersion(kmsg.CreatePartitions, 0, 3, func() string { count++; return s.grow(growth(t.name, count)) })
		s.say("%s", s.exists(t.name))
	})
	scenario("create-partitions/from-one", func(s *run) {
		t := s.five()
		g := s.group().store(t, mark(0, 3))
		s.say("%s", s.grow(growth(t.name, 3)))
		grown := s.ready(t.name, 3)
		s.say("same id=%t %s", grown.id == t.id, grown.fetch(0))
		s.say("%s %s", grown.produceTo(2, values("x")), g.numbers(grown, 0, 2))
	})
	scenario("create-partitions/keeps-configs-and-replicas", func(s *run) {
		t := s.topicOf(replicated(s.name("t"), 2, 2, "retention.ms=60000"))
		s.say("%s", s.grow(growth(t.name, 3)))
		t = s.ready(t.name, 3)
		s.say("%s", t.overrides())
		s.say("%s", set(s.metadata(t.name).Topics[0].Partitions, func(p kmsg.MetadataResponseTopicPartition) string {
			return fmt.Sprint("replicas=", len(p.Replicas))
		}))
	})
	scenario("create-partitions/fewer", func(s *run) {
		t := s.topic(3)
		s.say("%s %s %s", s.grow(growth(t.name, 2)), s.grow(growth(t.name, 0)), s.grow(growth(t.name, -1)))
	})
	scenario("create-partitions/validate-only", func(s *run) {
		t := s.topic(2)
		request := growth(t.name, 4)
		request.ValidateOnly = true
		s.say("%s", s.grow(request))
		s.say("%s", s.exists(t.name))
	})
	scenario("create-partitions/named-twice", func(s *run) {
		t := s.topic(2)
		request := growth(t.name, 3)
		request.Topics = append(request.Topics, growth(t.name, 4).Topics...)
		s.say("%s", s.grow(request))
		s.say("%s", s.exists(t.name))
	})
	scenario("create-partitions/too-few-assignments", func(s *run) {
		s.say("%s", s.grow(growth(s.topic(2).name, 4, s.nodes)))
	})
	scenario("create-partitions/empty-assignments", func(s *run) {
		request := growth(s.topic(2).name, 3)
		request.Topics[0].Assignment = []kmsg.CreatePartitionsRequestTopicAssignment{}
		s.say("%s", s.grow(request))
	})

	scenario("describe-configs/each-version", func(s *run) {
		t := s.topic(1, "retention.ms=60000")
		s.eachVersion(kmsg.DescribeConfigs, 1, 4, func() string { return set(t.configs("retention.ms"), withSource) })
	})
	scenario("describe-configs/nothing-is-set", func(s *run) {
		s.say("%s", s.topic(1).overrides())
	})
	scenario("describe-configs/nothing-is-set-after-auto-create", func(s *run) {
		s.autoCreate(s.name("new"))
		s.say("%s", s.ready(s.name("new"), 1).overrides())
	})
	scenario("describe-configs/only-retention-is-set", func(s *run) {
		s.say("%s", s.topic(1, "retention.ms=60000").overrides())
	})
	scenario("describe-configs/compact-is-set", func(s *run) {
		s.say("%s", s.topic(1, "cleanup.policy=compact").overrides())
	})
	scenario("describe-configs/compact-and-delete", func(s *run) {
		s.say(
			"%s",
			set(
				s.topic(1, "cleanup.policy=compact,delete", "retention.ms=60000").configs("cleanup.policy"),
				withSource,
			),
		)
	})
	scenario("describe-configs/set-to-the-default", func(s *run) {
		s.say("%s", set(s.topic(1, "retention.bytes=-1").configs("retention.bytes"), withSource))
	})
	scenario("describe-configs/tuning-is-remembered", func(s *run) {
		s.say("%s", s.topic(1, "compression.type=lz4", "segment.ms=600000").overrides())
	})
	scenario("describe-configs/segment-bytes", func(s *run) {
		s.say("%s", set(s.topic(2, "segment.bytes=5242880").configs("segment.bytes"), withSource))
	})
	scenario("describe-configs/default-retention", func(s *run) {
		s.say("%s", set(s.topic(1).configs("retention.ms", "retention.bytes"), withSource))
	})
	scenario("describe-configs/default-cleanup-policy", func(s *run) {
		s.say("%s", set(s.topic(1).configs("cleanup.policy"), withSource))
	})
	scenario("describe-configs/common-topic-configs-exist", func(s *run) {
		t := s.topic(1)
		for _, key := range strings.Fields(`compression.type delete.retention.ms max.message.bytes
			message.timestamp.type
			min.compaction.lag.ms min.insync.replicas segment.bytes segment.ms unclean.leader.election.enable`) {
			s.say("%s %d", key, len(t.configs(key)))
		}
	})
	scenario("describe-configs/empty-list-of-keys", func(s *run) {
		t := s.topic(1)
		s.say("as many as with null=%t", len(t.configs([]string{}...)) == len(t.configs()))
	})
	scenario("describe-configs/unknown-key", func(s *run) {
		s.say("%s", set(s.topic(1).configs("no.such.config", "retention.ms"), nameOnly))
	})
	scenario("describe-configs/invalid-topic-name", func(s *run) {
		s.say("%s", code(ask(s.any(), configsOf(topicResource, "a b")).Resources[0].ErrorCode))
	})
	scenario("describe-configs/broker-defaults-for-topics", func(s *run) {
		// Kafka Streams, Connect and administration tools read these.
		for _, key := range strings.Fields(`auto.create.topics.enable default.replication.factor delete.topic.enable
			log.cleanup.policy log.retention.ms message.max.bytes min.insync.replicas num.partitions
			offsets.retention.minutes`) {
			s.say("%s %d", key, len(s.brokerConfigs(key)))
		}
	})
	scenario("describe-configs/cluster-wide-defaults", func(s *run) {
		r := ask(s.any(), configsOf(brokerResource, "")).Resources[0]
		isOther := func(c config) bool { return c.Source != kmsg.ConfigSourceDynamicDefaultBrokerConfig }
		s.say("%s only dynamic defaults=%t", code(r.ErrorCode), !slices.ContainsFunc(r.Configs, isOther))
	})
	scenario("describe-configs/another-broker", func(s *run) {
		for _, name := range []string{fmt.Sprint(s.nodes[1]), "4711", "first"} {
			s.say("%s", code(ask(s.node(s.nodes[0]), configsOf(brokerResource, name)).Resources[0].ErrorCode))
		}
	})
	scenario("describe-configs/group", func(s *run) {
		r := ask(s.any(), configsOf(32, s.name("g"))).Resources[0]
		s.say("%s configs=%t", code(r.ErrorCode), len(r.Configs) > 0)
	})

	scenario("incremental-alter-configs/set", func(s *run) {
		t := s.topic(2, "retention.bytes=5000000")
		s.eachVersion(kmsg.IncrementalAlterConfigs, 0, 1, func() string { return t.change("set retention.ms=60000") })
		s.say("%s", t.overrides())
	})
	scenario("incremental-alter-configs/delete", func(s *run) {
		t := s.topic(1, "retention.ms=60000", "retention.bytes=5000000")
		s.say("%s", t.change("delete retention.ms"))
		s.say("%s", t.overrides())
	})
	scenario("incremental-alter-configs/append-to-the-default", func(s *run) {
		t := s.topic(1)
		s.say("%s", t.change("append cleanup.policy=compact"))
		s.say("%s", t.overrides())
	})
	scenario("incremental-alter-configs/subtract", func(s *run) {
		t := s.topic(1, "cleanup.policy=compact,delete")
		s.say("%s", t.change("subtract cleanup.policy=compact"))
		s.say("%s", t.overrides())
	})
	scenario("incremental-alter-configs/subtract-the-last-value", func(s *run) {
		t := s.topic(1, "cleanup.policy=delete")
		s.say("%s", t.change("subtract cleanup.policy=delete"))
		s.say("%s", t.overrides())
	})
	scenario("incremental-alter-configs/append-to-a-number", func(s *run) {
		s.say("%s", s.topic(1).change("append retention.ms=1"))
	})
	scenario("incremental-alter-configs/one-invalid-value", func(s *run) {
		t := s.topic(1)
		s.say("%s", t.change("set retention.bytes=5000000", "set retention.ms=soon"))
		s.say("%s", t.overrides())
	})
	scenario("incremental-alter-configs/set-null", func(s *run) {
		s.say("%s", s.topic(1).change("set retention.ms"))
	})
	scenario("incremental-alter-configs/config-named-twice", func(s *run) {
		s.say("%s", s.topic(1).change("set retention.ms=60000", "set retention.ms=70000"))
	})
	scenario("incremental-alter-configs/topic-named-twice", func(s *run) {
		t := s.topic(1)
		request := increments(topicResource, t.name, "set retention.ms=60000")
		request.Resources = append(
			request.Resources,
			increments(topicResource, t.name, "set retention.bytes=5000000").Resources...)
		s.say("%s", s.increment(request))
	})
	scenario("incremental-alter-configs/unknown-topic", func(s *run) {
		s.say("%s", s.missing().change("set retention.ms=60000"))
	})
	scenario("incremental-alter-configs/no-changes", func(s *run) {
		s.say("%s", s.topic(1).change())
	})
	scenario("incremental-alter-configs/validate-only", func(s *run) {
		t := s.topic(1)
		for _, change := range []string{"set retention.ms=60000", "set retention.ms=soon"} {
			request := increments(topicResource, t.name, change)
			request.ValidateOnly = true
			s.say("%s", s.increment(request))
		}
		s.say("%s", t.overrides())
	})
	scenario("incremental-alter-configs/limit-takes-effect", func(s *run) {
		t := s.topic(1)
		s.say("%s", t.change("set max.message.bytes=2000"))
		s.settle()
		s.say("%s, %s", t.produce(values(noise(3000))), t.produce(values(noise(1000))))
	})
	scenario("incremental-alter-configs/static-broker-config", func(s *run) {
		r := ask(
			s.node(s.nodes[0]),
			increments(brokerResource, fmt.Sprint(s.nodes[0]), "set auto.create.topics.enable=false"),
		)
		s.say("%s", code(r.Resources[0].ErrorCode))
	})

	scenario("alter-configs/replaces-all", func(s *run) {
		t := s.topic(2, "retention.bytes=5000000")
		s.eachVersion(
			kmsg.AlterConfigs,
			0,
			2,
			func() string { return s.replace(replacement(t.name, "retention.ms=60000")) },
		)
		s.say("%s", t.overrides())
	})
	scenario("alter-configs/empty-list-resets", func(s *run) {
		t := s.topic(1, "retention.ms=60000")
		s.say("%s", s.replace(replacement(t.name)))
		s.say("%s", t.overrides())
	})
	scenario("alter-configs/null-value", func(s *run) {
		s.say("%s", s.replace(replacement(s.topic(1).name, "retention.ms")))
	})
	scenario("alter-configs/unknown-topic", func(s *run) {
		s.say("%s", s.replace(replacement(s.name("missing"), "retention.ms=60000")))
	})
	scenario("alter-configs/validate-only", func(s *run) {
		t := s.topic(1, "retention.ms=60000")
		request := replacement(t.name, "retention.ms=70000")
		request.ValidateOnly = true
		s.say("%s", s.replace(request))
		s.say("%s", t.overrides())
	})
	scenario("alter-configs/write-back-all-described", func(s *run) {
		// A client without IncrementalAlterConfigs changes one config like this.
		t := s.topic(1, "retention.ms=60000")
		all := each(
			t.configs(),
			func(c config) string { return strings.Replace(c.Name+"="+*c.Value, "=60000", "=70000", 1) },
		)
		s.say("%s", s.replace(replacement(t.name, all...)))
		s.settle()
		s.say("%s", set(t.configs("retention.ms"), withSource))
	})

	scenario("list-config-resources/brokers", func(s *run) {
		s.topic(1)
		s.say("%s", s.resources(4))
	})
	scenario("list-config-resources/empty-list-is-all-types", func(s *run) {
		s.topic(1)
		s.say("%s", s.resources())
	})
	scenario("list-config-resources/group-without-configs", func(s *run) {
		s.group().store(s.topic(1), mark(0, 0))
		s.say("%s", s.resources(32))
	})
	scenario("list-config-resources/unknown-type", func(s *run) {
		s.say("%s", s.resources(0))
	})
	scenario("list-config-resources/v0-has-only-client-metrics", func(s *run) {
		s.topic(1)
		s.use(kmsg.ListConfigResources, 0)
		s.say("%s", s.resources())
	})
}
