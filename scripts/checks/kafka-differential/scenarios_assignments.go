package main

// Assignments of replicas. Brokers appear as their positions in the cluster's list: 0, 1 and 2.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// brokers returns the ids at these positions. A position beyond the list is an unknown broker.
func (s *run) brokers(positions ...int) []int32 {
	ids := []int32{}
	for _, position := range positions {
		ids = append(ids, append(slices.Clone(s.nodes), 4711)[position])
	}
	return ids
}

func (t *topic) reassigning(partition int32, replicas []int32) *kmsg.AlterPartitionAssignmentsRequest {
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	partitions := []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: replicas}}
	request.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: t.name, Partitions: partitions}}
	return request
}

func (s *run) reassign(request *kmsg.AlterPartitionAssignmentsRequest) string {
	response := ask(s.controller(), request)
	return code(response.ErrorCode) + " " + code(response.Topics[0].Partitions[0].ErrorCode)
}

// replicas waits until no reassignment is in progress, and all brokers report the same replicas.
func (t *topic) replicas() string {
	s := t.s
	var shown []string
	s.await("the replicas", func() bool {
		all := make([]int32, len(t.leaders))
		for i := range all {
			all[i] = int32(i)
		}
		moving := s.reassignments(kmsg.ListPartitionReassignmentsRequestTopic{Topic: t.name, Partitions: all})
		shown = each(s.nodes, func(node int32) string {
			partitions := ask(s.node(node), metadataOf(t.name)).Topics[0].Partitions
			return set(partitions, func(p kmsg.MetadataResponseTopicPartition) string {
				position := func(id int32) string { return fmt.Sprint(slices.Index(s.nodes, id)) }
				return fmt.Sprint(p.Partition, ":", strings.Join(each(p.Replicas, position), ""))
			})
		})
		return moving == "ok topics=0" && len(slices.Compact(shown)) == 1
	})
	return shown[0]
}

func (t *topic) leaderPositions() string {
	return list(t.leaders, func(id int32) string { return fmt.Sprint(slices.Index(t.s.nodes, id)) })
}

func init() {
	scenario("create-topics/assignment-is-carried-out", func(s *run) {
		t := s.topicOf(assigned(s.name("t"), s.brokers(2, 0), s.brokers(2, 1), s.brokers(1, 0)))
		s.say("%s leaders=%s", t.replicas(), t.leaderPositions())
	})
	scenario("create-topics/assignment-out-of-order", func(s *run) {
		wanted := assigned(s.name("t"), s.brokers(1), s.brokers(2))
		slices.Reverse(wanted.ReplicaAssignment)
		s.say("%s", s.topicOf(wanted).replicas())
	})
	scenario("create-topics/assignment-is-invalid", func(s *run) {
		s.say("twice: %s", s.tryCreate(assigned(s.name("a"), s.brokers(1, 1))))
		s.say("empty: %s", s.tryCreate(assigned(s.name("b"), s.brokers())))
		s.say("uneven: %s", s.tryCreate(assigned(s.name("c"), s.brokers(0), s.brokers(1, 2))))
	})
	scenario("create-partitions/assignment-is-carried-out", func(s *run) {
		t := s.topicOf(assigned(s.name("t"), s.brokers(0, 1)))
		s.say("%s", s.grow(growth(t.name, 3, s.brokers(2, 1), s.brokers(2, 0))))
		t = s.ready(t.name, 3)
		s.say("%s leaders=%s", t.replicas(), t.leaderPositions())
	})
	scenario("reassign/keeps-the-records", func(s *run) {
		t := s.topicOf(assigned(s.name("t"), s.brokers(0))).fill(values("a", "b"))
		for _, replicas := range [][]int32{s.brokers(1), s.brokers(2, 0, 1), s.brokers(1, 2, 0), s.brokers(0, 2)} {
			s.say("%s", s.reassign(t.reassigning(0, replicas)))
			s.settle()
			s.say("%s", t.replicas())
		}
		s.say("%s", list(recordsOf(s.ready(t.name, 1).read(t.fetching(0))), offsetAndValue))
	})
	scenario("reassign/one-partition-of-two", func(s *run) {
		t := s.topicOf(assigned(s.name("t"), s.brokers(0, 1), s.brokers(1, 2)))
		s.say("%s", s.reassign(t.reassigning(1, s.brokers(0))))
		s.settle()
		s.say("%s", t.replicas())
	})
	scenario("reassign/each-version", func(s *run) {
		t := s.topicOf(assigned(s.name("t"), s.brokers(1, 0)))
		s.eachVersion(kmsg.AlterPartitionAssignments, 0, 1, func() string {
			return s.reassign(t.reassigning(0, s.brokers(1, 0)))
		})
	})
	scenario("reassign/is-invalid", func(s *run) {
		t := s.topicOf(assigned(s.name("t"), s.brokers(0)))
		s.say("twice: %s", s.reassign(t.reassigning(0, s.brokers(1, 1))))
		s.say("empty: %s", s.reassign(t.reassigning(0, s.brokers())))
		s.say("unknown broker: %s", s.reassign(t.reassigning(0, s.brokers(3))))
		s.say("unknown partition: %s", s.reassign(t.reassigning(1, s.brokers(0))))
		s.say("unknown topic: %s", s.reassign(s.missing().reassigning(0, s.brokers(0))))
		s.say("nothing to cancel: %s", s.reassign(t.reassigning(0, nil)))
		request := t.reassigning(0, s.brokers(0, 1))
		request.AllowReplicationFactorChange = false
		s.say("another number: %s", s.reassign(request))
		s.say("%s", t.replicas())
	})
}
