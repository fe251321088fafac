package main

// Topics, their metadata and their configs.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var unknownID = [16]byte{7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7}

type topic struct {
	s       *run
	name    string
	id      [16]byte
	leaders []int32
	epochs  []int32
}

// newTopic describes a topic with the default replication. A config is NAME=VALUE, or NAME for a null value.
func newTopic(name string, partitions int32, configs ...string) kmsg.CreateTopicsRequestTopic {
	wanted := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: -1}
	for _, config := range configs {
		key, value := splitConfig(config)
		wanted.Configs = append(wanted.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: value})
	}
	return wanted
}

func replicated(name string, partitions int32, replicas int16, configs ...string) kmsg.CreateTopicsRequestTopic {
	wanted := newTopic(name, partitions, configs...)
	wanted.ReplicationFactor = replicas
	return wanted
}

// assigned describes a topic by the replicas of each partition.
func assigned(name string, replicas ...[]int32) kmsg.CreateTopicsRequestTopic {
	wanted := newTopic(name, -1)
	for partition, nodes := range replicas {
		wanted.ReplicaAssignment = append(wanted.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(partition), Replicas: nodes})
	}
	return wanted
}

func splitConfig(config string) (string, *string) {
	if key, value, hasValue := strings.Cut(config, "="); hasValue {
		return key, &value
	}
	return config, nil
}

func creation(topics ...kmsg.CreateTopicsRequestTopic) *kmsg.CreateTopicsRequest {
	return &kmsg.CreateTopicsRequest{Topics: topics, TimeoutMillis: 30_000}
}

// create gives small segments to topics without a size of their own, because Catenary reserves a segment for each
// partition.
func (s *run) create(request *kmsg.CreateTopicsRequest) []kmsg.CreateTopicsResponseTopic {
	hasSize := func(c kmsg.CreateTopicsRequestTopicConfig) bool { return c.Name == "segment.bytes" }
	for i, wanted := range request.Topics {
		if strings.Contains(wanted.Topic, s.prefix) {
			s.created = append(s.created, wanted.Topic)
		}
		if !slices.ContainsFunc(wanted.Configs, hasSize) {
			request.Topics[i].Configs = append(wanted.Configs,
				kmsg.CreateTopicsRequestTopicConfig{Name: "segment.bytes", Value: &s.segmentBytes})
		}
	}
	return ask(s.controller(), request).Topics
}

// tryCreate returns the error code for one topic.
func (s *run) tryCreate(wanted kmsg.CreateTopicsRequestTopic) string {
	return code(s.create(creation(wanted))[0].ErrorCode)
}

// tryConfigs adds a line for each list of configs, which are separated by spaces: is a topic with them accepted?
func (s *run) tryConfigs(lists ...string) {
	for _, configs := range lists {
		s.say(
			"%s: %s",
			configs,
			s.tryCreate(newTopic(s.name(fmt.Sprint("c", len(s.created))), 1, strings.Fields(configs)...)),
		)
	}
}

func showCreated(topics []kmsg.CreateTopicsResponseTopic) string {
	return set(topics, func(t kmsg.CreateTopicsResponseTopic) string { return t.Topic + " " + code(t.ErrorCode) })
}

// topic creates a topic and waits until it can be used. The topics of a scenario are named t1, t2 and so on.
func (s *run) topic(partitions int32, configs ...string) *topic {
	return s.topicOf(newTopic(s.name(fmt.Sprint("t", len(s.created)+1)), partitions, configs...))
}

func (s *run) topicOf(wanted kmsg.CreateTopicsRequestTopic) *topic {
	s.unpinned(func() {
		number := s.create(creation(wanted))[0].ErrorCode
		if code(number) == "INVALID_CONFIG" {
			panic(stop("the topic's configs are refused"))
		}
		must("creating a topic", number)
	})
	return s.ready(wanted.Topic, int(wanted.NumPartitions))
}

// ready waits until all brokers name the same leaders for a topic, and these serve it.
func (s *run) ready(name string, partitions int) *topic {
	t := &topic{s: s, name: name}
	s.unpinned(func() {
		s.await("a topic", func() bool {
			t.leaders = nil
			for _, node := range s.nodes {
				found := ask(s.node(node), metadataOf(name)).Topics[0]
				leaders, epochs := make([]int32, len(found.Partitions)), make([]int32, len(found.Partitions))
				for _, p := range found.Partitions {
					leaders[p.Partition], epochs[p.Partition] = p.Leader, p.LeaderEpoch
				}
				if len(leaders) < max(1, partitions) || slices.Contains(leaders, -1) ||
					t.leaders != nil && !slices.Equal(leaders, t.leaders) {
					return false
				}
				t.id, t.leaders, t.epochs = found.TopicID, leaders, epochs
			}
			for partition := range t.leaders {
				if t.lookUp(t.leader(partition), t.lookup(partition, latest)).ErrorCode != 0 {
					return false
				}
			}
			return true
		})
	})
	return t
}

// settle waits until all brokers have applied the administrative changes so far: they know a topic that was created
// later.
func (s *run) settle() {
	s.topicOf(newTopic(s.name(fmt.Sprint("marker", len(s.created))), 1))
	time.Sleep(500 * time.Millisecond)
}

// missing returns a topic that doesn't exist.
func (s *run) missing() *topic {
	return &topic{s: s, name: s.name("missing"), id: unknownID, leaders: s.nodes[:1]}
}

// leader returns the connection to a partition's leader, or to the first partition's if the partition doesn't exist.
func (t *topic) leader(partition int) *conn {
	if partition < 0 || partition >= len(t.leaders) {
		partition = 0
	}
	return t.s.node(t.leaders[partition])
}

func (t *topic) follower() *conn { return t.s.node(t.s.other(t.leaders[0])) }

// neighbors creates a topic, and returns two of its partitions that have the same leader.
func (s *run) neighbors() (*topic, int, int) {
	t := s.topic(4)
	for second, leader := range t.leaders {
		if first := slices.Index(t.leaders, leader); first < second {
			return t, first, second
		}
	}
	panic("four partitions have four leaders")
}

func deletion(names ...string) *kmsg.DeleteTopicsRequest {
	request := &kmsg.DeleteTopicsRequest{TopicNames: names, TimeoutMillis: 30_000}
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	return request
}

func deletionOf(topics ...kmsg.DeleteTopicsRequestTopic) *kmsg.DeleteTopicsRequest {
	return &kmsg.DeleteTopicsRequest{Topics: topics, TimeoutMillis: 30_000}
}

func (s *run) delete(request *kmsg.DeleteTopicsRequest) string {
	return set(ask(s.controller(), request).Topics, func(t kmsg.DeleteTopicsResponseTopic) string {
		return text(t.Topic) + " " + code(t.ErrorCode)
	})
}

// remove deletes a topic and waits until all brokers have forgotten it.
func (t *topic) remove() {
	t.s.unpinned(func() { must("deleting a topic", ask(t.s.controller(), deletion(t.name)).Topics[0].ErrorCode) })
	t.s.settle()
}

func (t *topic) recreate() *topic {
	t.remove()
	return t.s.topicOf(newTopic(t.name, int32(len(t.leaders))))
}

func metadataOf(names ...string) *kmsg.MetadataRequest {
	request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return request
}

func (s *run) metadata(names ...string) *kmsg.MetadataResponse {
	return ask(s.any(), metadataOf(names...))
}

// autoCreate asks for a topic's metadata, and allows the broker to create it.
func (s *run) autoCreate(name string) *kmsg.MetadataResponse {
	request := metadataOf(name)
	request.AllowAutoTopicCreation = true
	s.created = append(s.created, name)
	return ask(s.any(), request)
}

func showTopics(response *kmsg.MetadataResponse) string {
	return set(response.Topics, func(t kmsg.MetadataResponseTopic) string {
		return fmt.Sprintf("%s %s partitions=%d", text(t.Topic), code(t.ErrorCode), len(t.Partitions))
	})
}

// exists shows a topic's metadata after all changes so far.
func (s *run) exists(name string) (shown string) {
	s.settle()
	s.unpinned(func() { shown = "afterwards " + showTopics(s.metadata(name)) })
	return shown
}

const (
	topicResource  = kmsg.ConfigResourceTypeTopic
	brokerResource = kmsg.ConfigResourceTypeBroker
)

// configsOf asks for these configs, or for all if none is named.
func configsOf(kind kmsg.ConfigResourceType, name string, keys ...string) *kmsg.DescribeConfigsRequest {
	resource := kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name, ConfigNames: keys}
	return &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{resource}}
}

type config = kmsg.DescribeConfigsResponseResourceConfig

func (t *topic) configs(keys ...string) []config {
	found := ask(t.leader(0), configsOf(topicResource, t.name, keys...)).Resources[0]
	must("DescribeConfigs", found.ErrorCode)
	return found.Configs
}

// brokerConfigs asks the first broker for its own configs.
func (s *run) brokerConfigs(keys ...string) []config {
	found := ask(s.node(s.nodes[0]), configsOf(brokerResource, fmt.Sprint(s.nodes[0]), keys...)).Resources[0]
	must("DescribeConfigs", found.ErrorCode)
	return found.Configs
}

// overrides shows the configs that are set on the topic itself, after all changes so far.
func (t *topic) overrides() string {
	t.s.settle()
	isInherited := func(c config) bool {
		return c.Source != kmsg.ConfigSourceDynamicTopicConfig || withValue(c) == "segment.bytes="+t.s.segmentBytes
	}
	return "set on the topic: " + set(slices.DeleteFunc(t.configs(), isInherited), withValue)
}

func nameOnly(c config) string   { return c.Name }
func withValue(c config) string  { return c.Name + "=" + strings.Trim(text(c.Value), `"`) }
func withSource(c config) string { return withValue(c) + " " + c.Source.String() }

// increments builds an IncrementalAlterConfigs request. A change is an operation and a config, as in "set
// retention.ms=1".
func increments(kind kmsg.ConfigResourceType, name string, changes ...string) *kmsg.IncrementalAlterConfigsRequest {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, change := range changes {
		verb, config, _ := strings.Cut(change, " ")
		key, value := splitConfig(config)
		op := kmsg.IncrementalAlterConfigOp(slices.Index([]string{"set", "delete", "append", "subtract"}, verb))
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: op, Value: value})
	}
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
}

func (s *run) increment(request *kmsg.IncrementalAlterConfigsRequest) string {
	return set(ask(s.controller(), request).Resources, func(r kmsg.IncrementalAlterConfigsResponseResource) string {
		return r.ResourceName + " " + code(r.ErrorCode)
	})
}

func (t *topic) change(changes ...string) string {
	return t.s.increment(increments(topicResource, t.name, changes...))
}

func replacement(name string, configs ...string) *kmsg.AlterConfigsRequest {
	resource := kmsg.AlterConfigsRequestResource{ResourceType: topicResource, ResourceName: name}
	for _, config := range configs {
		key, value := splitConfig(config)
		resource.Configs = append(resource.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: key, Value: value})
	}
	return &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{resource}}
}

func (s *run) replace(request *kmsg.AlterConfigsRequest) string {
	return set(ask(s.controller(), request).Resources, func(r kmsg.AlterConfigsResponseResource) string {
		return r.ResourceName + " " + code(r.ErrorCode)
	})
}

// growth builds a CreatePartitions request, optionally with the replicas of each new partition.
func growth(name string, count int32, replicas ...[]int32) *kmsg.CreatePartitionsRequest {
	wanted := kmsg.CreatePartitionsRequestTopic{Topic: name, Count: count}
	for _, nodes := range replicas {
		wanted.Assignment = append(wanted.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: nodes})
	}
	return &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{wanted}, TimeoutMillis: 30_000}
}

func (s *run) grow(request *kmsg.CreatePartitionsRequest) string {
	return set(ask(s.controller(), request).Topics, func(t kmsg.CreatePartitionsResponseTopic) string {
		return t.Topic + " " + code(t.ErrorCode)
	})
}

func pageOf(limit int32, names ...string) *kmsg.DescribeTopicPartitionsRequest {
	request := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: limit}
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
	}
	return request
}

func showPage(response *kmsg.DescribeTopicPartitionsResponse) string {
	next := "none"
	if response.NextCursor != nil {
		next = fmt.Sprint(response.NextCursor.Topic, "/", response.NextCursor.Partition)
	}
	return list(response.Topics, func(t kmsg.DescribeTopicPartitionsResponseTopic) string {
		return text(t.Topic) + " " + code(t.ErrorCode) + " " +
			list(
				t.Partitions,
				func(p kmsg.DescribeTopicPartitionsResponseTopicPartition) string { return fmt.Sprint(p.Partition) },
			)
	}) + " next=" + next
}

type replica = kmsg.DescribeLogDirsResponseDirTopicPartition

// replicasOf returns what all brokers report about these partitions of a topic. Without partitions, it asks for
// everything.
func (t *topic) replicasOf(partitions ...int32) (found []replica) {
	t.s.settle()
	request := kmsg.NewPtrDescribeLogDirsRequest()
	if partitions != nil {
		request.Topics = []kmsg.DescribeLogDirsRequestTopic{{Topic: t.name, Partitions: partitions}}
	}
	for _, node := range t.s.nodes {
		response := ask(t.s.node(node), request)
		must("DescribeLogDirs", response.ErrorCode)
		for _, dir := range response.Dirs {
			must("DescribeLogDirs", dir.ErrorCode)
			for _, listed := range dir.Topics {
				if listed.Topic == t.name {
					found = append(found, listed.Partitions...)
				}
			}
		}
	}
	return found
}

func showReplica(p replica) string { return fmt.Sprint(p.Partition) }

func (t *topic) elect(kind int8, partitions ...int32) string {
	request := &kmsg.ElectLeadersRequest{ElectionType: kind, TimeoutMillis: 30_000}
	request.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: t.name, Partitions: partitions}}
	response := ask(t.s.controller(), request)
	return code(response.ErrorCode) + " " + set(response.Topics, func(t kmsg.ElectLeadersResponseTopic) string {
		return t.Topic + " " + set(t.Partitions, func(p kmsg.ElectLeadersResponseTopicPartition) string {
			return fmt.Sprint(p.Partition, " ", code(p.ErrorCode))
		})
	})
}

func (s *run) reassignments(topics ...kmsg.ListPartitionReassignmentsRequestTopic) string {
	response := ask(s.controller(), &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 30_000, Topics: topics})
	return fmt.Sprintf("%s topics=%d", code(response.ErrorCode), len(response.Topics))
}

// resources shows the error, this scenario's resources of these types, and the number of brokers among them.
func (s *run) resources(types ...int8) string {
	response := ask(s.any(), &kmsg.ListConfigResourcesRequest{ResourceTypes: types})
	own, brokers := []string{}, 0
	for _, resource := range response.ConfigResources {
		if kind := kmsg.ConfigResourceType(resource.Type); kind == brokerResource {
			brokers++
		} else if strings.HasPrefix(resource.Name, s.prefix) {
			own = append(own, kind.String()+" "+resource.Name)
		}
	}
	return fmt.Sprintf("%s %s brokers=%d", code(response.ErrorCode), set(own, itself), brokers)
}
