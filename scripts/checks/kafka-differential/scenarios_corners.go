package main

// Requests that name something twice, or have unusual values, and the first steps of a transaction.

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// transaction is a transactional producer, with a connection to its coordinator.
type transaction struct {
	producer
	s           *run
	name        string
	coordinator *conn
}

func (s *run) transaction() *transaction {
	tx := &transaction{s: s, name: s.name("tx")}
	s.await("a transactional producer", func() bool {
		found := s.find(1, tx.name)[0]
		if found.ErrorCode != 0 {
			return false
		}
		tx.coordinator = s.dial(s.addresses[found.NodeID])
		return tx.init(60_000) == "ok"
	})
	return tx
}

func (tx *transaction) init(timeoutMs int32) string {
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID, request.TransactionTimeoutMillis = &tx.name, timeoutMs
	response := ask(tx.coordinator, request)
	if response.ErrorCode == 0 {
		tx.producer = producer{response.ProducerID, response.ProducerEpoch}
	}
	return code(response.ErrorCode)
}

func (tx *transaction) add(p producer, t *topic, partitions ...int32) string {
	request := &kmsg.AddPartitionsToTxnRequest{TransactionalID: tx.name, ProducerID: p.id, ProducerEpoch: p.epoch}
	request.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: t.name, Partitions: partitions}}
	return set(ask(tx.coordinator, request).Topics[0].Partitions, func(p kmsg.AddPartitionsToTxnResponseTopicPartition) string {
		return fmt.Sprint(p.Partition, " ", code(p.ErrorCode))
	})
}

func (tx *transaction) end(p producer, commit bool) (shown string) {
	request := &kmsg.EndTxnRequest{TransactionalID: tx.name, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit}
	tx.s.await("the end of a transaction", func() bool {
		shown = code(ask(tx.coordinator, request).ErrorCode)
		return shown != "CONCURRENT_TRANSACTIONS"
	})
	return shown
}

func (tx *transaction) produce(t *topic, b batch) string {
	request := t.production(0, b.edited(func(b *kmsg.RecordBatch) { b.Attributes |= 0x10 }).encode())
	request.TransactionID = &tx.name
	return showProduced(t.submit(request))
}

func init() {
	scenario("transaction/commit-and-repeat", func(s *run) {
		t, tx := s.topic(1), s.transaction()
		s.say("nothing begun: %s", tx.end(tx.producer, true))
		s.say("not added: %s", tx.produce(t, values("a").from(tx.producer, 0)))
		s.say("%s %s", tx.add(tx.producer, t, 0), tx.produce(t, values("a").from(tx.producer, 0)))
		s.say("%s, again %s, abort %s", tx.end(tx.producer, true), tx.end(tx.producer, true), tx.end(tx.producer, false))
	})
	scenario("transaction/wrong-producer", func(s *run) {
		t, tx := s.topic(1), s.transaction()
		old := tx.producer
		s.say("timeout of 0: %s, again: %s", tx.init(0), tx.init(60_000))
		s.say("old epoch: %s %s", tx.add(old, t, 0), tx.end(old, true))
		other := producer{old.id + 1, 0}
		s.say("other id: %s %s", tx.add(other, t, 0), tx.end(other, true))
		s.say("unknown partition: %s", tx.add(tx.producer, t, 0, 1))
	})
	scenario("produce/invalid-topic-and-partition", func(s *run) {
		t, invalid := s.topic(1), s.missing()
		invalid.name = "with space"
		s.say("%s, %s", t.produceTo(-1, values("a")), invalid.produce(values("a")))
		s.say("%s, %s", invalid.fetch(0), invalid.offsetAt(latest))
	})
	scenario("produce/header-name-is-not-utf-8", func(s *run) {
		s.say("%s", s.topic(1).produce(keyed(nil, []byte("a"), kmsg.Header{Key: "caf\xe9"})))
	})
	scenario("produce/batch-claims-append-time", func(s *run) {
		s.roundTrip(timed(s.at(-day)).edited(func(b *kmsg.RecordBatch) { b.Attributes = 8 }), s.timeOf)
	})
	scenario("produce/no-topics", func(s *run) {
		s.say("topics=%d", len(ask(s.any(), &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000}).Topics))
	})
	scenario("fetch/partition-named-twice", func(s *run) {
		t := s.five()
		s.say("%s", list(t.readAll(t.fetchingAt(position(0, 0), position(0, 3))), showFetched))
	})
	scenario("fetch/aborted-transactions-by-isolation", func(s *run) {
		t := s.five()
		for _, level := range []int8{0, 1} {
			request := t.fetching(0)
			request.IsolationLevel = level
			s.say("%d: null=%t", level, t.read(request).AbortedTransactions == nil)
		}
	})
	scenario("metadata/topic-named-twice", func(s *run) {
		t := s.topic(1)
		s.say("%s", showTopics(s.metadata(t.name, t.name)))
	})
	scenario("offset-commit/negative-offsets", func(s *run) {
		t, g := s.topic(2), s.group()
		s.say("%s", g.outsider().commit(t, mark(0, -1), mark(1, -7)))
		s.say("%s", g.offsets(t, 0, 1))
	})
	scenario("offset-fetch/partition-named-twice", func(s *run) {
		t := s.topic(1)
		s.say("%s", s.group().store(t, mark(0, 4)).offsets(t, 0, 0, 7))
	})
	scenario("delete-records/negative-offset", func(s *run) {
		s.say("%s", s.five().trim(-2))
	})
	scenario("create-partitions/unknown-topic-and-same-count", func(s *run) {
		s.say("%s %s", s.grow(growth(s.name("missing"), 2)), s.grow(growth(s.topic(2).name, 2)))
	})
	scenario("describe-configs/documentation", func(s *run) {
		t := s.topic(1)
		request := configsOf(topicResource, t.name, "retention.ms")
		request.IncludeDocumentation = true
		c := ask(t.leader(0), request).Resources[0].Configs[0]
		s.say("%s documented=%t", c.ConfigType, c.Documentation != nil)
	})
	scenario("describe-configs/other-resources", func(s *run) {
		for _, kind := range []kmsg.ConfigResourceType{8, 16} {
			name := map[kmsg.ConfigResourceType]string{8: fmt.Sprint(s.nodes[0]), 16: s.name("metrics")}[kind]
			s.say("%d: %s", kind, code(ask(s.node(s.nodes[0]), configsOf(kind, name)).Resources[0].ErrorCode))
		}
	})
	scenario("incremental-alter-configs/unknown-key", func(s *run) {
		t := s.topic(1)
		s.say("set: %s, delete: %s", t.change("set no.such.key=1"), t.change("delete no.such.key"))
	})
	scenario("incremental-alter-configs/lags-contradict", func(s *run) {
		s.say("%s", s.topic(1).change("set min.compaction.lag.ms=900000", "set max.compaction.lag.ms=600000"))
	})
	scenario("create-topics/config-corners", func(s *run) {
		s.tryConfigs("retention.ms", "cleanup.policy=delete,delete", "cleanup.policy=Compact", "compression.gzip.level=0",
			"segment.bytes=100000", "min.insync.replicas=0", "preallocate=TRUE", "retention.ms=-2")
	})
	scenario("elect-leaders/unknown-partition", func(s *run) {
		s.say("%s", s.topic(1).elect(0, 1))
	})
	scenario("leave-group/unknown-group", func(s *run) {
		g := s.group()
		s.say("%s", g.leave(g.member("A").unknown()))
	})
	scenario("describe-groups/empty-name", func(s *run) {
		g := s.groupNamed("")
		s.say("%s", code(g.description().ErrorCode))
	})
}
