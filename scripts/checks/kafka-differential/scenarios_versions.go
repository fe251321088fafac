package main

// The newest versions, and fields that few clients use.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func withSynonyms(c config) string {
	return c.Name + " " + list(c.ConfigSynonyms, func(s kmsg.DescribeConfigsResponseResourceConfigConfigSynonym) string {
		return s.Name + "=" + strings.Trim(text(s.Value), `"`) + " " + s.Source.String()
	})
}

func init() {
	scenario("api-versions/newest-versions-are-offered", func(s *run) {
		for _, key := range []kmsg.Key{0, 1, 2, 3, 8, 9, 10, 18, 19, 22, 32, 35, 42, 45, 46, 60, 66, 68, 69, 74, 75} {
			s.say("%s v%d", key.Name(), s.versions[key][1])
		}
	})
	scenario("api-versions/newest-versions-for-transactions", func(s *run) {
		for _, key := range []kmsg.Key{kmsg.AddPartitionsToTxn, kmsg.EndTxn, kmsg.TxnOffsetCommit} {
			s.say("%s v%d", key.Name(), s.versions[key][1])
		}
	})
	scenario("api-versions/invalid-software-name", func(s *run) {
		for _, name := range []string{"my-client.js", "my client", "@my/client", ""} {
			s.say("%q: %s", name, code(ask(s.dial(s.bootstrap), apiVersions(name, "1")).ErrorCode))
		}
	})
	scenario("api-versions/v5-checks-the-broker", func(s *run) {
		cluster := s.metadata().ClusterID
		s.use(kmsg.ApiVersions, 5)
		check := func(cluster *string, node int32) string {
			request := apiVersions("tester", "1")
			request.ClusterID, request.NodeID = cluster, node
			return code(ask(s.dial(s.addresses[s.nodes[0]]), request).ErrorCode)
		}
		s.say("neither: %s, both: %s", check(nil, -1), check(cluster, s.nodes[0]))
		s.say("only the cluster: %s, only the node: %s", check(cluster, -1), check(nil, s.nodes[0]))
		s.say("another cluster: %s, another node: %s", check(ptr("other"), s.nodes[0]), check(cluster, s.nodes[1]))
	})
	scenario("fetch/v18", func(s *run) {
		t := s.five()
		s.use(kmsg.Fetch, 18)
		s.say("%s", t.fetch(3))
		s.say("unknown partition: %s", showFetched(t.read(t.fetchingAt(position(1, 0)))))
	})
	scenario("fetch/session-by-topic-id", func(s *run) {
		t := s.five()
		s.use(kmsg.Fetch, 13)
		request := t.fetching(3)
		request.SessionEpoch = 0
		first := ask(t.leader(0), request)
		s.say("%s same id=%t", showSession(first), first.Topics[0].TopicID == t.id)
		request.SessionID, request.SessionEpoch, request.Topics = first.SessionID, 1, nil
		s.say("%s", showSession(ask(t.leader(0), request)))
		s.use(kmsg.Fetch, 12)
		request.SessionEpoch = 2
		s.say("by name: %s", code(ask(t.leader(0), request).ErrorCode))
	})
	scenario("fetch/id-of-a-topic-that-was-created-again", func(s *run) {
		old := s.five()
		t := old.recreate().fill(values("new"))
		old.leaders = t.leaders
		s.use(kmsg.Fetch, 13)
		s.use(kmsg.Produce, 13)
		s.say("%s, %s", old.fetch(0), old.produce(values("a")))
		s.say("%s", t.fetch(0))
	})
	scenario("fetch/unknown-topic-id-does-not-wait", func(s *run) {
		t := s.missing()
		s.use(kmsg.Fetch, 13)
		s.say("%s", t.timedRead(t.fetching(0), 5*time.Second))
	})
	scenario("produce/v12", func(s *run) {
		t := s.topic(1)
		s.use(kmsg.Produce, 12)
		s.say("%s", t.produce(values("a")))
		s.use(kmsg.Produce, 13)
		s.say("unknown partition: %s", t.produceTo(1, values("a")))
	})
	scenario("produce/header-with-empty-name", func(s *run) {
		s.roundTrip(keyed(nil, []byte("a"), kmsg.Header{Value: []byte("x")}, kmsg.Header{}), headersOf)
	})
	scenario("produce/control-batch", func(s *run) {
		s.say("%s", s.topic(1).produce(values("a").edited(func(b *kmsg.RecordBatch) { b.Attributes = 0x20 })))
	})
	scenario("offset-fetch/v10-names-all-topics-by-id", func(s *run) {
		t := s.topic(1)
		g := s.group().store(t, mark(0, 4))
		s.use(kmsg.OffsetFetch, 10)
		request := g.asking(t, 0)
		request.Groups[0].Topics = nil
		topics := ask(g.coordinator(), request).Groups[0].Topics
		s.say("topics=%d same id=%t", len(topics), topics[0].TopicID == t.id)
	})
	scenario("list-offsets/special-times-in-each-version", func(s *run) {
		t := s.five()
		for _, special := range []int64{-4, -5, -6} {
			s.eachVersion(kmsg.ListOffsets, 7, 11, func() string { return fmt.Sprint(special, " ", t.offsetAt(special)) })
		}
	})
	scenario("delete-groups/v3", func(s *run) {
		g := s.group()
		s.use(kmsg.DeleteGroups, 3)
		s.say("%s", g.delete())
	})
	scenario("describe-log-dirs/v5", func(s *run) {
		s.use(kmsg.DescribeLogDirs, 5)
		request := &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}}
		s.say("cordoned=%t", ask(s.any(), request).Dirs[0].IsCordoned)
	})
	scenario("list-transactions/pattern", func(s *run) {
		for _, pattern := range []string{s.name(".*"), "("} {
			request := kmsg.NewPtrListTransactionsRequest()
			request.TransactionalIDPattern = &pattern
			response := ask(s.any(), request)
			s.say("%s ids=%d", code(response.ErrorCode), len(response.TransactionStates))
		}
	})
	scenario("describe-configs/synonyms", func(s *run) {
		t := s.topic(1, "cleanup.policy=compact", "retention.ms=60000")
		request := configsOf(topicResource, t.name, "cleanup.policy", "compression.type", "delete.retention.ms",
			"flush.ms", "leader.replication.throttled.replicas", "max.message.bytes", "remote.storage.enable",
			"retention.bytes", "retention.ms", "segment.jitter.ms", "segment.ms")
		request.IncludeSynonyms = true
		for _, line := range slices.Sorted(slices.Values(each(ask(t.leader(0), request).Resources[0].Configs, withSynonyms))) {
			s.say("%s", line)
		}
		s.say("unasked: %s", withSynonyms(t.configs("cleanup.policy")[0]))
	})
	scenario("describe-configs/synonyms-of-a-broker", func(s *run) {
		request := configsOf(brokerResource, fmt.Sprint(s.nodes[0]), "log.cleanup.policy", "num.partitions")
		request.IncludeSynonyms = true
		configs := ask(s.node(s.nodes[0]), request).Resources[0].Configs
		s.say("%s", set(configs, withSynonyms))
	})
	scenario("describe-configs/timeouts-of-a-group", func(s *run) {
		request := configsOf(32, s.name("g"), "consumer.session.timeout.ms")
		s.say("%s", set(ask(s.any(), request).Resources[0].Configs, withSource))
		s.say("no name: %s", code(ask(s.any(), configsOf(32, "")).Resources[0].ErrorCode))
	})
	scenario("create-partitions/timeout-zero", func(s *run) {
		t := s.topic(1)
		request := growth(t.name, 2)
		request.TimeoutMillis = 0
		s.say("%s", s.grow(request))
		s.say("%s", s.exists(t.name))
	})
	scenario("delete-topics/timeout-zero", func(s *run) {
		t := s.topic(1)
		request := deletion(t.name)
		request.TimeoutMillis = 0
		s.say("%s", s.delete(request))
		s.say("%s", s.exists(t.name))
	})
	scenario("create-topics/timeout-negative", func(s *run) {
		request := creation(newTopic(s.name("t"), 1))
		request.TimeoutMillis = -1
		s.say("%s", showCreated(s.create(request)))
	})
	scenario("create-topics/timeout-zero-with-validate-only", func(s *run) {
		request := creation(newTopic(s.name("t"), 1))
		request.TimeoutMillis, request.ValidateOnly = 0, true
		s.say("%s", showCreated(s.create(request)))
	})
}
