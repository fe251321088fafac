package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	scenario("api-versions/each-version", func(s *run) {
		s.eachVersion(kmsg.ApiVersions, 0, 4, func() string {
			r := ask(s.any(), apiVersions("tester", "1.0"))
			return fmt.Sprintf("%s several=%t", code(r.ErrorCode), len(r.ApiKeys) > 10)
		})
	})
	scenario("api-versions/client-newer-than-broker", func(s *run) {
		request, c := apiVersions("tester", "1.0"), s.dial(s.bootstrap)
		request.Version = 20
		c.write(request, kmsg.NewPtrApiVersionsResponse())
		r := c.receive().(*kmsg.ApiVersionsResponse)
		isOwn := func(api kmsg.ApiVersionsResponseApiKey) bool { return api.ApiKey == request.Key() }
		s.say("%s lists itself=%t", code(r.ErrorCode), slices.ContainsFunc(r.ApiKeys, isOwn))
		s.say("%s", c.state())
	})
	scenario("api-versions/oldest-versions-are-offered", func(s *run) {
		oldest := map[kmsg.Key]int16{kmsg.Fetch: 4, kmsg.ListOffsets: 1, kmsg.OffsetCommit: 2, kmsg.OffsetFetch: 1,
			kmsg.CreateTopics: 2, kmsg.DeleteTopics: 1, kmsg.DescribeConfigs: 1}
		for _, key := range []kmsg.Key{0, 1, 2, 3, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 22, 32, 36, 42} {
			offered, isListed := s.versions[key]
			s.say("%s v%d: %t", key.Name(), oldest[key], isListed && offered[0] <= oldest[key])
		}
	})
	scenario("api-versions/finalized-metadata-version", func(s *run) {
		// Administration tools read the broker's release from this feature.
		r := ask(s.any(), apiVersions("tester", "1.0"))
		s.say("%t", slices.ContainsFunc(r.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
			return f.Name == "metadata.version"
		}))
	})
	scenario("api-versions/removed-version-of-another-api", func(s *run) {
		t := s.topic(1)
		request, c := t.fetching(0), s.dial(s.bootstrap)
		request.Version = 2
		c.write(request, request.ResponseKind())
		s.say("%s", code(c.receive().(*kmsg.FetchResponse).ErrorCode))
	})

	scenario("sasl/handshake-plain", func(s *run) {
		r := ask(s.dial(s.sasl), &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"})
		s.say("%s %v", code(r.ErrorCode), r.SupportedMechanisms)
	})
	scenario("sasl/handshake-other-mechanism", func(s *run) {
		r := ask(s.dial(s.sasl), &kmsg.SASLHandshakeRequest{Mechanism: "SCRAM-SHA-512"})
		s.say("%s %v", code(r.ErrorCode), r.SupportedMechanisms)
	})
	scenario("sasl/handshake-v0", func(s *run) {
		s.use(kmsg.SASLHandshake, 0)
		r := ask(s.dial(s.sasl), &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"})
		s.say("%s %v", code(r.ErrorCode), r.SupportedMechanisms)
	})

	scenario("metadata/each-version", func(s *run) {
		t := s.topic(2)
		s.eachVersion(kmsg.Metadata, 0, 12, func() string {
			r := s.metadata(t.name)
			return fmt.Sprintf("brokers=%d %s", len(r.Brokers), showTopics(r))
		})
	})
	scenario("metadata/v13", func(s *run) {
		s.use(kmsg.Metadata, 13)
		r := s.metadata(s.topic(1).name)
		s.say("%s %s", code(r.ErrorCode), showTopics(r))
	})
	scenario("metadata/unknown-topic", func(s *run) {
		s.say("%s", showTopics(s.metadata(s.name("missing"))))
		s.say("%s", s.exists(s.name("missing")))
	})
	scenario("metadata/known-and-unknown", func(s *run) {
		s.say("%s", showTopics(s.metadata(s.topic(3).name, s.name("missing"), "not valid")))
	})
	scenario("metadata/auto-create", func(s *run) {
		s.autoCreate(s.name("new"))
		t := s.ready(s.name("new"), 1)
		s.say("%s", showTopics(s.metadata(t.name)))
		s.say("%s", t.produce(values("a")))
	})
	scenario("metadata/auto-create-first-answer", func(s *run) {
		s.say("%s", showTopics(s.autoCreate(s.name("new"))))
		s.ready(s.name("new"), 1)
	})
	scenario("metadata/v3-always-creates", func(s *run) {
		s.use(kmsg.Metadata, 3)
		s.created = append(s.created, s.name("new"))
		s.metadata(s.name("new"))
		s.say("%s", showTopics(s.metadata(s.ready(s.name("new"), 1).name)))
	})
	scenario("metadata/invalid-names", func(s *run) {
		for _, name := range []string{"", ".", "..", "a b", "a/0", "größe", "^orders.*", strings.Repeat("x", 250)} {
			s.say("%s", showTopics(s.metadata(name)))
		}
	})
	scenario("metadata/invalid-name-with-auto-create", func(s *run) {
		s.say("%s", showTopics(s.autoCreate(s.name("a:b"))))
	})
	scenario("metadata/null-list-is-all-topics", func(s *run) {
		t := s.topic(2)
		r := ask(s.any(), &kmsg.MetadataRequest{})
		r.Topics = slices.DeleteFunc(
			r.Topics,
			func(found kmsg.MetadataResponseTopic) bool { return *found.Topic != t.name },
		)
		s.say("%s", showTopics(r))
	})
	scenario("metadata/empty-list", func(s *run) {
		s.topic(1)
		s.eachVersion(
			kmsg.Metadata,
			0,
			12,
			func() string { return fmt.Sprint("topics=", len(s.metadata().Topics) > 0) },
		)
	})
	scenario("metadata/by-id", func(s *run) {
		t := s.topic(2)
		r := ask(s.any(), &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: t.id}}})
		s.say("%s same id=%t", showTopics(r), r.Topics[0].TopicID == t.id)
	})
	scenario("metadata/by-id-with-empty-name", func(s *run) {
		// The Java admin client sends this for describeTopics with ids, because the default of the name is empty, not
		// null.
		t := s.topic(2)
		request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: t.id, Topic: ptr("")}}}
		s.say("%s", showTopics(ask(s.any(), request)))
	})
	scenario("metadata/by-id-of-deleted-topic", func(s *run) {
		t := s.topic(1)
		again := t.recreate()
		s.say("new id=%t", again.id != t.id)
		s.say(
			"%s",
			showTopics(ask(s.any(), &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: t.id}}})),
		)
	})
	scenario("metadata/replicas", func(s *run) {
		for _, p := range s.metadata(s.topic(1).name).Topics[0].Partitions {
			s.say(
				"%s replicas=%d in sync=%d offline=%d",
				code(p.ErrorCode),
				len(p.Replicas),
				len(p.ISR),
				len(p.OfflineReplicas),
			)
			s.say("the leader is in sync=%t", slices.Contains(p.ISR, p.Leader))
		}
	})
	scenario("metadata/two-replicas-seen-by-each-broker", func(s *run) {
		t := s.topicOf(replicated(s.name("t"), 1, 2))
		s.say("%s", set(s.nodes, func(node int32) string {
			return fmt.Sprint("replicas=", len(ask(s.node(node), metadataOf(t.name)).Topics[0].Partitions[0].Replicas))
		}))
	})
	scenario("metadata/leader-is-first-replica", func(s *run) {
		// Monitors report a partition whose leader isn't the first replica as having no preferred leader.
		isOther := func(p kmsg.MetadataResponseTopicPartition) bool { return p.Replicas[0] != p.Leader }
		s.say("%t", !slices.ContainsFunc(s.metadata(s.topic(6).name).Topics[0].Partitions, isOther))
	})
	scenario("metadata/leader-epoch", func(s *run) {
		s.say("known=%t", s.topic(1).epochs[0] >= 0)
	})
	scenario("metadata/controller-and-cluster-id", func(s *run) {
		first := s.metadata()
		for _, node := range s.nodes {
			r := ask(s.node(node), metadataOf())
			s.say("controller is a broker=%t same cluster=%t",
				slices.Contains(s.nodes, r.ControllerID), *r.ClusterID == *first.ClusterID)
		}
	})
	scenario("metadata/underscores-are-not-internal", func(s *run) {
		t := s.topicOf(newTopic("__"+s.name("t"), 1))
		s.say("internal=%t", s.metadata(t.name).Topics[0].IsInternal)
	})

	scenario("describe-cluster/brokers-as-in-metadata", func(s *run) {
		r := ask(s.any(), &kmsg.DescribeClusterRequest{EndpointType: 1, IncludeFencedBrokers: true})
		s.say("%s", set(r.Brokers, func(b kmsg.DescribeClusterResponseBroker) string {
			return fmt.Sprintf(
				"same address=%t fenced=%t",
				s.addresses[b.NodeID] == fmt.Sprint(b.Host, ":", b.Port),
				b.IsFenced,
			)
		}))
	})
	scenario("describe-cluster/authorized-operations", func(s *run) {
		request := &kmsg.DescribeClusterRequest{EndpointType: 1}
		s.say("%s", operations(ask(s.any(), request).ClusterAuthorizedOperations))
		request.IncludeClusterAuthorizedOperations = true
		s.say(
			"describe=%t",
			strings.Contains(operations(ask(s.any(), request).ClusterAuthorizedOperations), "DESCRIBE"),
		)
	})
	scenario("describe-cluster/controllers-asked-of-a-broker", func(s *run) {
		r := ask(s.any(), &kmsg.DescribeClusterRequest{EndpointType: 2})
		s.say("%s brokers=%d", code(r.ErrorCode), len(r.Brokers))
	})
	scenario("describe-cluster/endpoint-type-left-at-zero", func(s *run) {
		s.say("%s", code(ask(s.any(), &kmsg.DescribeClusterRequest{}).ErrorCode))
	})

	scenario("describe-topic-partitions/sorted-by-name", func(s *run) {
		first, second := s.topic(2), s.topic(1)
		s.say("%s", showPage(ask(s.any(), pageOf(2000, second.name, first.name))))
	})
	scenario("describe-topic-partitions/fields", func(s *run) {
		t := s.topic(1)
		found := ask(s.any(), pageOf(2000, t.name)).Topics[0]
		p := found.Partitions[0]
		s.say("same id=%t internal=%t read=%t", found.TopicID == t.id, found.IsInternal,
			strings.Contains(operations(found.AuthorizedOperations), "READ"))
		s.say(
			"%s same leader=%t replicas=%d in sync=%d",
			code(p.ErrorCode),
			p.LeaderID == t.leaders[0],
			len(p.Replicas),
			len(p.ISR),
		)
		s.say(
			"eligible=%d last known=%d offline=%d",
			len(p.EligibleLeaderReplicas),
			len(p.LastKnownELR),
			len(p.OfflineReplicas),
		)
	})
	scenario("describe-topic-partitions/unknown-topic", func(s *run) {
		s.say("%s", showPage(ask(s.any(), pageOf(2000, s.name("missing"), s.topic(1).name))))
		s.say("%s", s.exists(s.name("missing")))
	})
	scenario("describe-topic-partitions/pages", func(s *run) {
		request := pageOf(2, s.topic(3).name, s.topic(2).name)
		for range 3 {
			r := ask(s.any(), request)
			s.say("%s", showPage(r))
			if r.NextCursor != nil {
				request.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{
					Topic:     r.NextCursor.Topic,
					Partition: r.NextCursor.Partition,
				}
			}
		}
	})
	scenario("describe-topic-partitions/page-ends-with-a-topic", func(s *run) {
		first, second := s.topic(2), s.topic(1)
		s.say("%s", showPage(ask(s.any(), pageOf(2, first.name, second.name))))
		s.say("%s", showPage(ask(s.any(), pageOf(2, first.name))))
	})
	scenario("describe-topic-partitions/limit-left-at-zero", func(s *run) {
		s.say("%s", showPage(ask(s.any(), pageOf(0, s.topic(2).name))))
	})
	scenario("describe-topic-partitions/cursor-of-another-topic", func(s *run) {
		request := pageOf(10, s.topic(1).name)
		request.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: s.name("other")}
		s.say("%s", showPage(ask(s.any(), request)))
	})

	scenario("describe-log-dirs/named-partitions", func(s *run) {
		s.say("%s", set(s.topic(3).replicasOf(0, 2), showReplica))
	})
	scenario("describe-log-dirs/only-where-a-replica-is", func(s *run) {
		s.say("%s", set(s.topicOf(replicated(s.name("t"), 1, 1)).replicasOf(0), showReplica))
	})
	scenario("describe-log-dirs/size", func(s *run) {
		t := s.topic(1).fill(values(noise(100_000)))
		s.say("%s", set(t.replicasOf(0), func(p replica) string {
			return fmt.Sprintf(
				"plausible=%t lag=%d future=%t",
				p.Size > 100_000 && p.Size < 200_000,
				p.OffsetLag,
				p.IsFuture,
			)
		}))
	})
	scenario("describe-log-dirs/unknown-topic-and-partition", func(s *run) {
		s.say("%s", set(s.missing().replicasOf(0), showReplica))
		s.say("%s", set(s.topic(1).replicasOf(5), showReplica))
	})
	scenario("describe-log-dirs/empty-list", func(s *run) {
		s.topic(1)
		r := ask(s.any(), &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}})
		s.say("%s %s", code(r.ErrorCode), list(r.Dirs, func(d kmsg.DescribeLogDirsResponseDir) string {
			return fmt.Sprintf("%s named=%t topics=%d space=%t", code(d.ErrorCode), d.Dir != "", len(d.Topics),
				d.UsableBytes > 0 && d.TotalBytes >= d.UsableBytes)
		}))
	})

	scenario("list-reassignments/all", func(s *run) {
		s.say("%s", s.reassignments())
	})
	scenario("list-reassignments/unknown-topic", func(s *run) {
		s.say(
			"%s",
			s.reassignments(
				kmsg.ListPartitionReassignmentsRequestTopic{Topic: s.name("missing"), Partitions: []int32{0}},
			),
		)
	})

	scenario("elect-leaders/preferred-not-needed", func(s *run) {
		t := s.topic(2)
		s.eachVersion(kmsg.ElectLeaders, 0, 2, func() string { return t.elect(0, 0, 1) })
	})
	scenario("elect-leaders/unclean-not-needed", func(s *run) {
		s.say("%s", s.topic(1).elect(1, 0))
	})
	scenario("elect-leaders/unknown-topic", func(s *run) {
		s.say("%s", s.missing().elect(0, 0))
	})
	scenario("elect-leaders/null-is-all-topics", func(s *run) {
		t := s.topic(2)
		r := ask(s.controller(), &kmsg.ElectLeadersRequest{TimeoutMillis: 30_000})
		s.say("%s", code(r.ErrorCode))
		for _, found := range r.Topics {
			if found.Topic == t.name {
				s.say("%s is listed with %d partitions", t.name, len(found.Partitions))
			}
		}
	})
}
