package main

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	scenario("produce/offsets-count-from-zero", func(s *run) {
		t := s.topic(1)
		s.say("%s, %s", t.produce(values("a", "b", "c")), t.produce(values("d")))
		s.say("%s", t.fetch(0))
	})
	scenario("produce/v13-by-topic-id", func(s *run) {
		s.use(kmsg.Produce, 13)
		s.say("%s, %s", s.topic(1).produce(values("a")), s.missing().produce(values("a")))
	})
	scenario("produce/acks-one", func(s *run) {
		t := s.topic(1)
		request := t.production(0, values("a").encode())
		request.Acks = 1
		s.say("%s, %s", showProduced(t.submit(request)), showProduced(t.submit(request)))
	})
	scenario("produce/acks-zero", func(s *run) {
		t := s.topic(1)
		request := t.production(0, values("a").encode())
		request.Acks = 0
		t.leader(0).send(request)
		s.say("%s", t.produce(values("b")))
		s.say("%s", t.fetch(0))
	})
	scenario("produce/acks-zero-fails", func(s *run) {
		request, c := s.missing().production(0, values("a").encode()), s.dial(s.bootstrap)
		request.Acks = 0
		c.send(request)
		time.Sleep(time.Second)
		s.say("%s", c.state())
	})
	scenario("produce/acks-two", func(s *run) {
		t := s.topic(1)
		request := t.production(0, values("a").encode())
		request.Acks = 2
		s.say("%s, %s", showProduced(t.submit(request)), t.bounds())
	})
	scenario("produce/timeout-zero-with-acks-one", func(s *run) {
		t := s.topic(1)
		request := t.production(0, values("a").encode())
		request.Acks, request.TimeoutMillis = 1, 0
		for range 3 {
			s.say("%s", showProduced(t.submit(request)))
		}
	})
	scenario("produce/timeout-zero-with-one-replica", func(s *run) {
		t := s.topicOf(replicated(s.name("t"), 1, 1))
		request := t.production(0, values("a").encode())
		request.TimeoutMillis = 0
		for range 3 {
			s.say("%s", showProduced(t.submit(request)))
		}
	})
	scenario("produce/largest-timeout", func(s *run) {
		t := s.topic(1)
		request := t.production(0, values("a").encode())
		request.TimeoutMillis = math.MaxInt32
		s.say("%s", showProduced(t.submit(request)))
	})
	scenario("produce/unknown-partition", func(s *run) {
		t := s.topic(2)
		s.say("%s, %s", t.produceTo(2, values("a")), t.produceTo(-1, values("a")))
	})
	scenario("produce/follower-names-the-leader", func(s *run) {
		t := s.topic(1)
		r := ask(t.follower(), t.production(0, values("a").encode()))
		s.say(
			"leader=%t addresses=%d",
			r.Topics[0].Partitions[0].CurrentLeader.LeaderID == t.leaders[0],
			len(r.Brokers),
		)
	})
	scenario("produce/one-of-several-partitions-fails", func(s *run) {
		t, first, second := s.neighbors()
		request := t.production(first, values("a").encode())
		for _, partition := range []int{9, second} {
			request.Topics[0].Partitions = append(request.Topics[0].Partitions,
				t.production(partition, values("b").encode()).Topics[0].Partitions...)
		}
		s.say("%s", set(ask(t.leader(first), request).Topics[0].Partitions, showProduced))
	})
	scenario("produce/pipelined-requests-keep-their-order", func(s *run) {
		t := s.topic(1)
		sizes := []int{900_000, 1, 300_000, 2, 3}
		for _, size := range sizes {
			t.leader(0).
				send(t.production(0, values(strings.Repeat("x", size)).compressed(kgo.GzipCompression()).encode()))
		}
		for range sizes {
			s.say("%s", showProduced(t.leader(0).receive().(*kmsg.ProduceResponse).Topics[0].Partitions[0]))
		}
		s.say("%s", t.fetch(0))
	})
	scenario("produce/log-start-offset", func(s *run) {
		t := s.five()
		s.say("%d", t.submit(t.production(0, values("f").encode())).LogStartOffset)
	})
	scenario("produce/no-append-time-or-message", func(s *run) {
		t := s.topic(1)
		p := t.submit(t.production(0, values("a").encode()))
		s.say("time=%d message=%s records=%d", p.LogAppendTime, text(p.ErrorMessage), len(p.ErrorRecords))
	})
	scenario("produce/empty-transactional-id", func(s *run) {
		// Clients whose strings can't be null send this without using transactions.
		t := s.topic(1)
		request := t.production(0, values("a").encode())
		request.TransactionID = ptr("")
		s.say("%s", showProduced(t.submit(request)))
	})
	scenario("produce/snappy", func(s *run) {
		s.roundTrip(values("a", "b").compressed(kgo.SnappyCompression()), offsetAndValue)
	})
	scenario("produce/snappy-in-the-java-format", func(s *run) {
		s.roundTrip(values("a", "b").compressed(kgo.SnappyCompression()).edited(func(b *kmsg.RecordBatch) {
			header := binary.BigEndian.AppendUint32(
				[]byte("\x82SNAPPY\x00\x00\x00\x00\x01\x00\x00\x00\x01"),
				uint32(len(b.Records)),
			)
			b.Records = append(header, b.Records...)
		}), offsetAndValue)
	})
	scenario("produce/lz4", func(s *run) {
		s.roundTrip(values("a", strings.Repeat("b", 200_000)).compressed(kgo.Lz4Compression()), offsetAndValue)
	})
	scenario("produce/zstd-before-v7", func(s *run) {
		s.use(kmsg.Produce, 6)
		s.say("%s", s.topic(1).produce(values("a").compressed(kgo.ZstdCompression())))
	})
	scenario("produce/binary-key-and-value", func(s *run) {
		s.roundTrip(keyed([]byte{0, 0xff, 0xfe}, []byte{0xc3, 0x28, 0}), keyAndValue)
	})
	scenario("produce/large-key", func(s *run) {
		s.roundTrip(keyed([]byte(noise(100_000)), []byte("v")), keyAndValue)
	})
	scenario("produce/headers-keep-order-and-repeats", func(s *run) {
		s.roundTrip(
			keyed(
				nil,
				[]byte("v"),
				kmsg.Header{Key: "b", Value: []byte("1")},
				kmsg.Header{Key: "a", Value: []byte("2")},
				kmsg.Header{Key: "b", Value: []byte("3")},
			),
			headersOf,
		)
	})
	scenario("produce/headers-null-and-empty", func(s *run) {
		s.roundTrip(keyed(nil, []byte("v"), kmsg.Header{Key: "null"}, kmsg.Header{Key: "empty", Value: []byte{}},
			kmsg.Header{Key: "größe", Value: []byte{0xff}}), headersOf)
	})
	scenario("produce/header-with-a-stack-trace", func(s *run) {
		s.roundTrip(keyed(nil, []byte("v"), kmsg.Header{Key: "trace", Value: []byte(noise(100_000))}), headersOf)
	})
	scenario("produce/header-with-long-name", func(s *run) {
		s.roundTrip(keyed(nil, []byte("v"), kmsg.Header{Key: strings.Repeat("n", 300)}), headersOf)
	})
	scenario("produce/a-hundred-headers", func(s *run) {
		s.roundTrip(keyed(nil, []byte("v"), slices.Repeat([]kmsg.Header{{Key: "retry"}}, 100)...), headerCount)
	})
	scenario("produce/no-time", func(s *run) {
		s.roundTrip(timed(-1, -1), s.timeOf)
	})
	scenario("produce/time-before-1970", func(s *run) {
		s.roundTrip(timed(-86_400_000), s.timeOf)
	})
	scenario("produce/time-two-hours-ahead", func(s *run) {
		s.roundTrip(timed(s.at(2*time.Hour)), s.timeOf)
	})
	scenario("produce/time-in-microseconds", func(s *run) {
		s.roundTrip(timed(1_700_000_000_000_000), s.timeOf)
	})
	scenario("produce/time-outside-the-topics-limit", func(s *run) {
		s.roundTrip(timed(s.at(-time.Hour)), s.timeOf, "message.timestamp.before.max.ms=60000")
	})
	scenario("produce/log-append-time", func(s *run) {
		t := s.topic(1, "message.timestamp.type=LogAppendTime")
		s.say("%s", s.time(t.submit(t.production(0, timed(s.at(-time.Hour)).encode())).LogAppendTime))
		s.say("%s", list(recordsOf(t.read(t.fetching(0))), s.timeOf))
	})
	scenario("produce/no-key-on-a-compacted-topic", func(s *run) {
		t := s.topic(1, "cleanup.policy=compact")
		now := time.Now().UnixMilli()
		p := t.submit(
			t.production(0, batchOf(entry{[]byte("k"), nil, now, nil}, entry{nil, []byte("v"), now, nil}).encode()),
		)
		s.say(
			"%s records=%s",
			showProduced(p),
			list(p.ErrorRecords, func(r kmsg.ProduceResponseTopicPartitionErrorRecord) string {
				return fmt.Sprint(r.RelativeOffset)
			}),
		)
	})
	scenario("produce/record-of-a-million-bytes", func(s *run) {
		s.roundTrip(values(noise(1_000_000)), offsetAndValue)
	})
	scenario("produce/largest-record-of-the-java-client", func(s *run) {
		// With the default max.request.size of 1 MiB, the Java producer sends values of up to 1,048,489 bytes.
		s.say("%s", s.topic(1).produce(values(noise(1_048_489))))
	})
	scenario("produce/record-too-large", func(s *run) {
		t := s.topic(1)
		s.say("%s, %s", t.produce(values(noise(1_100_000))), t.produce(values("a")))
	})
	scenario("produce/batch-too-large", func(s *run) {
		s.say("%s", s.topic(1).produce(values(noise(600_000), noise(600_000))))
	})
	scenario("produce/large-record-that-compresses-well", func(s *run) {
		s.roundTrip(values(strings.Repeat("json", 500_000)).compressed(kgo.GzipCompression()), offsetAndValue)
	})
	scenario("produce/larger-than-the-topics-limit", func(s *run) {
		s.say("%s", s.topic(1, "max.message.bytes=1000").produce(values(noise(2000))))
	})
	scenario("produce/twenty-thousand-records", func(s *run) {
		t := s.topic(1)
		s.say("%s, %s", t.produce(values(slices.Repeat([]string{"v"}, 20_000)...)), t.bounds())
		s.say("%d", len(recordsOf(t.read(t.fetching(0)))))
	})
	scenario("produce/leader-epoch-of-the-batch-is-ignored", func(s *run) {
		s.roundTrip(values("a").edited(func(b *kmsg.RecordBatch) { b.PartitionLeaderEpoch = 7 }), offsetAndValue)
	})
	scenario("produce/batch-copied-with-its-base-offset", func(s *run) {
		s.roundTrip(values("a", "b").edited(func(b *kmsg.RecordBatch) { b.FirstOffset = 100 }), offsetAndValue)
	})
	scenario("produce/max-timestamp-left-unset", func(s *run) {
		t := s.topic(1)
		s.say(
			"%s",
			t.produce(timed(s.at(0), s.at(time.Second)).edited(func(b *kmsg.RecordBatch) { b.MaxTimestamp = -1 })),
		)
		s.say("%s", s.time(batchesOf(t.read(t.fetching(0)))[0].MaxTimestamp))
	})
	scenario("produce/wrong-checksum", func(s *run) {
		t, encoded := s.topic(1), values("a").encode()
		binary.BigEndian.PutUint32(encoded[17:], crc32.ChecksumIEEE(encoded[21:]))
		s.say("%s, %s", showProduced(t.submit(t.production(0, encoded))), t.bounds())
	})
	scenario("produce/two-batches-for-a-partition", func(s *run) {
		t := s.topic(1)
		s.say("%s", showProduced(t.submit(t.production(0, append(values("a").encode(), values("b").encode()...)))))
	})
	scenario("produce/no-batch", func(s *run) {
		t := s.topic(1)
		s.say("%s", showProduced(t.submit(t.production(0, []byte{}))))
	})
	scenario("produce/old-message-format", func(s *run) {
		t := s.topic(1)
		encoded := (&kmsg.MessageV1{Magic: 1, Timestamp: s.at(0), Value: []byte("a")}).AppendTo(nil)
		binary.BigEndian.PutUint32(encoded[8:], uint32(len(encoded)-12))
		binary.BigEndian.PutUint32(encoded[12:], crc32.ChecksumIEEE(encoded[16:]))
		s.say("%s", showProduced(t.submit(t.production(0, encoded))))
	})

	scenario("init-producer-id/each-version", func(s *run) {
		seen := map[int64]bool{}
		s.eachVersion(kmsg.InitProducerID, 0, 5, func() string {
			r := s.initProducer(-1, -1)
			defer func() { seen[r.ProducerID] = true }()
			return fmt.Sprintf(
				"%s new id=%t epoch=%d",
				code(r.ErrorCode),
				r.ProducerID >= 0 && !seen[r.ProducerID],
				r.ProducerEpoch,
			)
		})
	})
	scenario("init-producer-id/id-and-epoch-left-at-zero", func(s *run) {
		// A client that doesn't know these fields of v3 leaves them at zero. Two such producers must not be confused.
		t := s.topic(1)
		first, second := s.initProducer(0, 0), s.initProducer(0, 0)
		s.say("different ids=%t", first.ProducerID != second.ProducerID)
		s.say("%s", t.produce(values("a").from(producer{second.ProducerID, second.ProducerEpoch}, 0)))
		s.say("%s", t.produce(values("b").from(producer{first.ProducerID, first.ProducerEpoch}, 0)))
	})
	scenario("init-producer-id/id-without-epoch", func(s *run) {
		s.say("%s", code(s.initProducer(s.producer().id, -1).ErrorCode))
	})
	scenario("init-producer-id/empty-transactional-id", func(s *run) {
		request := kmsg.NewPtrInitProducerIDRequest()
		request.TransactionalID = ptr("")
		s.say("%s", code(ask(s.any(), request).ErrorCode))
	})

	scenario("idempotence/sequences-in-order", func(s *run) {
		t, p := s.topic(1), s.producer()
		s.say("%s, %s", t.produce(values("a", "b").from(p, 0)), t.produce(values("c").from(p, 2)))
		s.say("%s", t.fetch(0))
	})
	scenario("idempotence/retry-of-the-last-batch", func(s *run) {
		t, p := s.topic(1).fill(values("x")), s.producer()
		b := values("a", "b").from(p, 0)
		s.say("%s, %s, %s", t.produce(b), t.produce(b), t.bounds())
	})
	scenario("idempotence/retry-of-the-sixth-last", func(s *run) {
		t, p := s.topic(1), s.producer()
		for sequence := range int32(6) {
			t.fill(values("a").from(p, sequence))
		}
		s.say("%s, %s", t.produce(values("a").from(p, 0)), t.bounds())
	})
	scenario("idempotence/retry-with-more-records", func(s *run) {
		t, p := s.topic(1), s.producer()
		t.fill(values("a", "b").from(p, 0))
		s.say("%s", t.produce(values("a", "b", "c").from(p, 0)))
		s.say("%s", t.fetch(0))
	})
	scenario("idempotence/new-records-with-a-used-sequence", func(s *run) {
		// A producer that has lost its count starts at 0 again. An error tells it that nothing was written.
		t, p := s.topic(1), s.producer()
		t.fill(values("a", "b", "c").from(p, 0))
		s.say("%s", t.produce(values("new").from(p, 0)))
		s.say("%s", t.fetch(0))
	})
	scenario("idempotence/gap", func(s *run) {
		t, p := s.topic(1), s.producer()
		t.fill(values("a").from(p, 0))
		s.say(
			"%s, %s, %s",
			t.produce(values("c").from(p, 2)),
			t.produce(values("b").from(p, 1)),
			t.produce(values("c").from(p, 2)),
		)
	})
	scenario("idempotence/pipelined-after-a-refused-batch", func(s *run) {
		t, p := s.topic(1), s.producer()
		t.fill(values("a").from(p, 0))
		for _, b := range []batch{values(noise(1_100_000)).from(p, 1), values("c").from(p, 2), values("b").from(p, 1)} {
			t.leader(0).send(t.production(0, b.encode()))
		}
		for range 3 {
			s.say("%s", showProduced(t.leader(0).receive().(*kmsg.ProduceResponse).Topics[0].Partitions[0]))
		}
	})
	scenario("idempotence/first-sequence-not-zero-on-empty-partition", func(s *run) {
		s.say("%s", s.topic(1).produce(values("a").from(s.producer(), 5)))
	})
	scenario("idempotence/first-sequence-not-zero", func(s *run) {
		// The state of a producer that was quiet for a day is gone, and it continues with its next sequence.
		t, p := s.five(), s.producer()
		s.say("%s, %s", t.produceRepeating(values("f").from(p, 5)), t.produce(values("g").from(p, 6)))
	})
	scenario("idempotence/sequence-wraps", func(s *run) {
		t, p := s.five(), s.producer()
		s.say("%s", t.produceRepeating(values("f", "g", "h").from(p, math.MaxInt32-1)))
		s.say("%s", t.produce(values("i").from(p, 1)))
	})
	scenario("idempotence/topic-created-again", func(s *run) {
		t, p := s.topic(1), s.producer()
		t = t.fill(values("a").from(p, 0)).recreate()
		s.say("%s", t.produceRepeating(values("b").from(p, 1)))
	})
	scenario("idempotence/sequences-are-per-partition", func(s *run) {
		t, first, second := s.neighbors()
		p := s.producer()
		s.say("%s, %s", t.produceTo(first, values("a").from(p, 0)), t.produceTo(second, values("b").from(p, 0)))
	})
	scenario("idempotence/new-epoch-starts-at-zero", func(s *run) {
		t, p := s.topic(1), s.producer()
		t.fill(values("a").from(p, 0))
		s.say("%s, %s", t.produce(values("b").from(p.bumped(), 0)), t.produce(values("c").from(p.bumped(), 1)))
	})
	scenario("idempotence/new-epoch-continues-the-sequence", func(s *run) {
		t, p := s.topic(1), s.producer()
		t.fill(values("a").from(p, 0))
		s.say("%s", t.produce(values("b").from(p.bumped(), 1)))
	})
	scenario("idempotence/refused-batch-does-not-raise-the-epoch", func(s *run) {
		t, p := s.topic(1), s.producer()
		t.fill(values("a").from(p, 0))
		t.produce(values(noise(1_100_000)).from(p.bumped(), 0))
		s.say("%s", t.produce(values("b").from(p, 1)))
	})
	scenario("idempotence/epochs-are-per-partition", func(s *run) {
		// After an error in one partition, the Java producer raises its epoch, and retries other partitions in the old
		// one.
		t, first, second := s.neighbors()
		p := s.producer()
		t.fillPartition(second, values("a").from(p, 0)).fillPartition(first, values("x").from(p.bumped(), 0))
		s.say("retry: %s", t.produceTo(second, values("a").from(p, 0)))
		s.say("next: %s", t.produceTo(second, values("b").from(p, 1)))
	})
	scenario("idempotence/old-id-works-after-init", func(s *run) {
		t, p := s.topic(1), s.producer()
		t.fill(values("a").from(p, 0))
		ask(t.leader(0), &kmsg.InitProducerIDRequest{ProducerID: p.id, ProducerEpoch: p.epoch})
		s.say("%s", t.produce(values("b").from(p, 1)))
	})
	scenario("idempotence/id-without-sequence", func(s *run) {
		s.say("%s", s.topic(1).produce(values("a").from(s.producer(), -1)))
	})
	scenario("idempotence/sequence-without-id", func(s *run) {
		t, b := s.topic(1), values("a").from(producer{-1, 0}, 0)
		s.say("%s, %s", t.produce(b), t.produce(b))
	})
	scenario("idempotence/fetched-batch-names-its-producer", func(s *run) {
		t, p := s.topic(1), s.producer()
		b := batchesOf(t.fill(values("a").from(p, 0)).read(t.fetching(0)))[0]
		s.say("same id=%t epoch=%d sequence=%d", b.ProducerID == p.id, b.ProducerEpoch, b.FirstSequence)
	})

	scenario("fetch/each-version", func(s *run) {
		t := s.five()
		s.eachVersion(kmsg.Fetch, 4, 12, func() string { return t.fetch(0) })
	})
	scenario("fetch/by-topic-id", func(s *run) {
		t := s.five()
		s.eachVersion(kmsg.Fetch, 13, 17, func() string { return t.fetch(3) + ", " + s.missing().fetch(0) })
	})
	scenario("fetch/middle-of-a-batch", func(s *run) {
		t := s.five()
		s.say("%s", t.fetch(1))
		s.say("%s", t.fetch(4))
	})
	scenario("fetch/at-the-end", func(s *run) {
		s.say("%s", s.five().fetch(5))
	})
	scenario("fetch/empty-partition", func(s *run) {
		t := s.topic(1)
		s.say("%s, %s", t.fetch(0), t.fetch(1))
	})
	scenario("fetch/beyond-the-end", func(s *run) {
		t := s.five()
		s.say("%s, %s", t.fetch(6), t.fetch(1_000_000))
	})
	scenario("fetch/largest-offset", func(s *run) {
		s.say("%s", s.five().fetch(math.MaxInt64))
	})
	scenario("fetch/negative-offsets", func(s *run) {
		t := s.five()
		s.say("%s", t.fetch(-1))
		s.say("%s", t.fetch(-2))
	})
	scenario("fetch/fields-when-out-of-range", func(s *run) {
		t := s.five()
		p := t.read(t.fetching(9))
		s.say("%s end=%d stable=%d start=%d", code(p.ErrorCode), p.HighWatermark, p.LastStableOffset, p.LogStartOffset)
	})
	scenario("fetch/fields", func(s *run) {
		t := s.five()
		request := t.fetching(0)
		request.Rack = "zone-a"
		p := t.read(request)
		s.say(
			"end=%d stable=%d start=%d replica=%d",
			p.HighWatermark,
			p.LastStableOffset,
			p.LogStartOffset,
			p.PreferredReadReplica,
		)
	})
	scenario("fetch/read-committed", func(s *run) {
		t := s.five()
		request := t.fetching(3)
		request.IsolationLevel = 1
		p := t.read(request)
		s.say("%s stable=%d aborted=%d", showFetched(p), p.LastStableOffset, len(p.AbortedTransactions))
	})
	scenario("fetch/unknown-topic", func(s *run) {
		t := s.missing()
		p := t.read(t.fetching(0))
		s.say("%s end=%d", code(p.ErrorCode), p.HighWatermark)
	})
	scenario("fetch/no-topics", func(s *run) {
		request := s.missing().fetching(0)
		request.Topics = nil
		s.say("%s", showSession(ask(s.any(), request)))
	})
	scenario("fetch/partition-limit-of-one-byte", func(s *run) {
		t := s.five()
		request := t.fetching(0)
		request.Topics[0].Partitions[0].PartitionMaxBytes = 1
		s.say("%s", showFetched(t.read(request)))
	})
	scenario("fetch/limits-left-at-zero", func(s *run) {
		t := s.five()
		request := t.fetching(0)
		request.MaxBytes, request.Topics[0].Partitions[0].PartitionMaxBytes = 0, 0
		s.say("%s", showFetched(t.read(request)))
	})
	scenario("fetch/partition-limit-between-batches", func(s *run) {
		t := s.topic(1).fill(values(noise(1000)), values(noise(1000)), values(noise(1000)))
		request := t.fetching(0)
		request.Topics[0].Partitions[0].PartitionMaxBytes = 2600
		s.say("%s", showFetched(t.read(request)))
	})
	scenario("fetch/client-rotates-its-partitions", func(s *run) {
		// The Java consumer moves a partition that had records to the end of its next request, so that none starves.
		t, first, second := s.neighbors()
		t.fillPartition(first, values("a"), values("b")).fillPartition(second, values("x"), values("y"))
		for _, request := range []*kmsg.FetchRequest{
			t.fetchingAt(position(first, 0), position(second, 0)),
			t.fetchingAt(position(second, 0), position(first, 1)),
		} {
			request.MaxBytes = 1
			s.say("%s", list(t.readAll(request), showFetched))
		}
	})
	scenario("fetch/large-batch-after-an-empty-partition", func(s *run) {
		t, first, second := s.neighbors()
		t.fillPartition(second, values(noise(5000)))
		request := t.fetchingAt(position(first, 0), position(second, 0))
		request.MaxBytes = 100
		s.say("%s", list(t.readAll(request), showFetched))
	})
	scenario("fetch/waits-for-max-wait", func(s *run) {
		t := s.five()
		s.say("%s", t.timedRead(t.fetching(5), 2*time.Second))
	})
	scenario("fetch/min-bytes-zero-does-not-wait", func(s *run) {
		t := s.five()
		request := t.fetching(5)
		request.MinBytes = 0
		s.say("%s", t.timedRead(request, 5*time.Second))
	})
	scenario("fetch/waits-for-min-bytes", func(s *run) {
		t := s.five()
		request := t.fetching(3)
		request.MinBytes = 10_000
		s.say("%s", t.timedRead(request, 2*time.Second))
	})
	scenario("fetch/min-bytes-with-a-backlog", func(s *run) {
		// Consumers tuned for throughput set both limits to the same size. A batch rarely ends exactly there.
		t := s.topic(1).fill(slices.Repeat([]batch{values(noise(3000))}, 10)...)
		request := t.fetching(0)
		request.MinBytes, request.Topics[0].Partitions[0].PartitionMaxBytes = 10_000, 10_000
		s.say("%s", t.timedRead(request, 4*time.Second))
	})
	scenario("fetch/error-does-not-wait", func(s *run) {
		t := s.five()
		s.say("%s", t.timedRead(t.fetching(9), 5*time.Second))
	})
	scenario("fetch/new-record-ends-the-wait", func(s *run) {
		t := s.five()
		request, c := t.fetching(5), s.dial(s.addresses[t.leaders[0]])
		request.MaxWaitMillis = 20_000
		start := time.Now()
		c.send(request)
		time.Sleep(300 * time.Millisecond)
		t.fill(values("f"))
		s.say("%s early=%t", showSession(c.receive().(*kmsg.FetchResponse)), time.Since(start) < 10*time.Second)
	})
	scenario("fetch/from-a-follower-in-v10", func(s *run) {
		t := s.five()
		s.use(kmsg.Fetch, 10)
		s.say("%s", showSession(ask(t.follower(), t.fetching(0))))
	})
	scenario("fetch/from-a-follower", func(s *run) {
		t := s.five()
		time.Sleep(2 * time.Second)
		s.say("%s", showSession(ask(t.follower(), t.fetching(3))))
	})
	scenario("fetch/leader-epoch-from-metadata", func(s *run) {
		t := s.five()
		request := t.fetching(3)
		request.Topics[0].Partitions[0].CurrentLeaderEpoch = t.epochs[0]
		s.say("%s", showFetched(t.read(request)))
	})
	scenario("fetch/leader-epoch-from-the-future", func(s *run) {
		t := s.five()
		request := t.fetching(3)
		request.Topics[0].Partitions[0].CurrentLeaderEpoch = 1000
		s.say("%s", showFetched(t.read(request)))
	})
	scenario("fetch/batch-header", func(s *run) {
		t := s.topic(1).fill(timed(s.at(0), s.at(2*time.Second), s.at(time.Second)))
		b := batchesOf(t.read(t.fetching(0)))[0]
		s.say("magic=%d attributes=%d last delta=%d max time=%s producer=%d", b.Magic, b.Attributes, b.LastOffsetDelta,
			s.time(b.MaxTimestamp), b.ProducerID)
	})
	scenario("fetch/batch-stays-compressed", func(s *run) {
		t := s.topic(1).fill(values(strings.Repeat("a", 10_000)).compressed(kgo.Lz4Compression()))
		s.say("codec=%d", batchesOf(t.read(t.fetching(0)))[0].Attributes&7)
	})
	scenario("fetch/session", func(s *run) {
		t := s.five()
		request := t.fetching(3)
		request.SessionEpoch = 0
		s.say("%s", showSession(ask(t.leader(0), request)))
	})
	scenario("fetch/closing-an-unknown-session", func(s *run) {
		t := s.five()
		request := t.fetching(3)
		request.SessionID = 4711
		s.say("%s", showSession(ask(t.leader(0), request)))
	})

	scenario("list-offsets/each-version", func(s *run) {
		t := s.five()
		s.eachVersion(kmsg.ListOffsets, 1, 8, func() string { return t.offsetAt(earliest) + ", " + t.offsetAt(latest) })
	})
	scenario("list-offsets/v9-and-v10", func(s *run) {
		t := s.five()
		s.eachVersion(kmsg.ListOffsets, 9, 10, func() string { return t.offsetAt(latest) + ", " + t.offsetAt(-5) })
	})
	scenario("list-offsets/read-committed", func(s *run) {
		t := s.five()
		request := t.lookup(0, latest)
		request.IsolationLevel = 1
		s.say("%s", s.showListed(t.lookUp(t.leader(0), request)))
	})
	scenario("list-offsets/time-of-a-record", func(s *run) {
		t := s.topic(1)
		for _, ms := range t.live() {
			s.say("%s", t.offsetAt(ms))
		}
	})
	scenario("list-offsets/time-between-records", func(s *run) {
		t := s.topic(1)
		s.say("%s", t.offsetAt(t.live()[0]+1))
	})
	scenario("list-offsets/time-just-after-the-last-record", func(s *run) {
		t := s.topic(1)
		ms := s.now("created")
		time.Sleep(100 * time.Millisecond) // as with linger.ms
		s.say("%s", t.fill(timed(ms)).offsetAt(ms+1))
	})
	scenario("list-offsets/time-tomorrow", func(s *run) {
		s.say("%s", s.five().offsetAt(s.at(day)))
	})
	scenario("list-offsets/time-in-microseconds", func(s *run) {
		s.say("%s", s.five().offsetAt(s.at(0)*1000))
	})
	scenario("list-offsets/time-inside-a-compressed-batch", func(s *run) {
		t := s.topic(1).
			fill(timed(s.at(-3*time.Second), s.at(-2*time.Second), s.at(-time.Second)).
				compressed(kgo.GzipCompression()))
		s.say("%s", t.offsetAt(s.at(-2500*time.Millisecond)))
	})
	scenario("list-offsets/times-out-of-order", func(s *run) {
		t := s.topic(1).fill(timed(s.at(-3*time.Hour)), timed(s.at(-time.Hour)), timed(s.at(-2*time.Hour)))
		s.say("%s", t.offsetAt(s.at(-2*time.Hour)))
	})
	scenario("list-offsets/time-after-imported-records", func(s *run) {
		t := s.topic(1).fill(timed(s.at(-3*day), s.at(-2*day)))
		s.say("%s", t.offsetAt(s.at(-day)))
	})
	scenario("list-offsets/time-of-a-clock-that-is-ahead", func(s *run) {
		t := s.topic(1).fill(timed(s.at(0)), timed(s.at(10*time.Minute)))
		s.say("%s", t.offsetAt(s.at(5*time.Minute)))
	})
	scenario("list-offsets/max-timestamp", func(s *run) {
		t := s.topic(1).fill(timed(s.at(-3*time.Second), s.at(0), s.at(-time.Second)), timed(s.at(-2*time.Second)))
		s.say("%s", t.offsetAt(maxTimestamp))
	})
	scenario("list-offsets/max-timestamp-twice", func(s *run) {
		s.say("%s", s.topic(1).fill(timed(s.at(-time.Second), s.at(0), s.at(0)), timed(s.at(0))).offsetAt(maxTimestamp))
	})
	scenario("list-offsets/max-timestamp-before-v7", func(s *run) {
		s.use(kmsg.ListOffsets, 6)
		s.say("%s", s.five().offsetAt(maxTimestamp))
	})
	scenario("list-offsets/earliest-local", func(s *run) {
		s.say("%s", s.five().offsetAt(-4))
	})
	scenario("list-offsets/unknown-negative-time", func(s *run) {
		s.say("%s", s.five().offsetAt(-1000))
	})
	scenario("list-offsets/partition-named-twice", func(s *run) {
		// A client asks for the start and the end in one request.
		t := s.five()
		request := t.lookup(0, earliest)
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, t.lookup(0, latest).Topics[0].Partitions...)
		s.say("%s", list(ask(t.leader(0), request).Topics[0].Partitions, s.showListed))
	})
	scenario("list-offsets/topic-listed-for-each-partition", func(s *run) {
		t, first, second := s.neighbors()
		request := t.lookup(first, latest)
		request.Topics = append(request.Topics, t.lookup(second, latest).Topics...)
		var found []listed
		for _, topic := range ask(t.leader(first), request).Topics {
			found = append(found, topic.Partitions...)
		}
		s.say("%s", list(found, s.showListed))
	})
	scenario("list-offsets/leader-epoch", func(s *run) {
		t := s.five()
		s.say("%s", t.epoch(t.lookUp(t.leader(0), t.lookup(0, latest)).LeaderEpoch))
	})

	scenario("delete-records/each-version", func(s *run) {
		t := s.five()
		s.eachVersion(kmsg.DeleteRecords, 0, 2, func() string { return t.trim(3) })
		s.say("%s, %s, %s", t.bounds(), t.fetch(2), t.fetch(3))
	})
	scenario("delete-records/middle-of-a-batch", func(s *run) {
		t := s.five()
		s.say("%s, %s, %s", t.trim(1), t.bounds(), t.fetch(0))
		s.say(
			"first offset at or after 1 is served=%t",
			slices.ContainsFunc(recordsOf(t.read(t.fetching(1))), func(r stored) bool {
				return r.offset == 1
			}),
		)
	})
	scenario("delete-records/everything", func(s *run) {
		t := s.five()
		s.say("%s, %s, %s", t.trim(-1), t.bounds(), t.fetch(5))
		s.say("%s", t.produce(values("f")))
	})
	scenario("delete-records/up-to-the-end", func(s *run) {
		t := s.five()
		s.say("%s, %s", t.trim(5), t.offsetAt(0))
	})
	scenario("delete-records/beyond-the-end", func(s *run) {
		t := s.five()
		s.say("%s, %s", t.trim(6), t.bounds())
	})
	scenario("delete-records/before-the-start", func(s *run) {
		t := s.five()
		s.say("%s, %s, %s", t.trim(3), t.trim(1), t.trim(0))
	})
	scenario("delete-records/empty-partition", func(s *run) {
		t := s.topic(1)
		s.say("%s, %s", t.trim(0), t.trim(-1))
	})
	scenario("delete-records/unknown-topic-and-partition", func(s *run) {
		t := s.topic(1)
		s.say("%s, %s", s.missing().trim(0), t.trimAt(t.leader(0), 3, 0))
	})
	scenario("delete-records/at-a-follower", func(s *run) {
		t := s.five()
		s.say("%s", t.trimAt(t.follower(), 0, 3))
	})
	scenario("delete-records/compacted-topic", func(s *run) {
		for _, policy := range []string{"compact", "compact,delete"} {
			s.say("%s: %s", policy, s.topic(1, "cleanup.policy="+policy).fill(keyed([]byte("k"), []byte("v"))).trim(1))
		}
	})
	scenario("delete-records/start-in-other-responses", func(s *run) {
		t := s.five()
		t.trim(3)
		s.say("Fetch %d, Produce %d", t.read(t.fetching(4)).LogStartOffset,
			t.submit(t.production(0, values("f").encode())).LogStartOffset)
	})

	scenario("offset-for-leader-epoch/current-epoch", func(s *run) {
		t := s.five()
		s.eachVersion(kmsg.OffsetForLeaderEpoch, 2, 4,
			func() string { return t.endOfEpoch(t.leader(0), 0, t.epochs[0], t.epochs[0]) })
	})
	scenario("offset-for-leader-epoch/empty-partition", func(s *run) {
		t := s.topic(1)
		s.say("%s", t.endOfEpoch(t.leader(0), 0, -1, t.epochs[0]))
	})
	scenario("offset-for-leader-epoch/epoch-from-the-future", func(s *run) {
		t := s.five()
		s.say("%s", t.endOfEpoch(t.leader(0), 0, -1, 1000))
	})
	scenario("offset-for-leader-epoch/no-epoch", func(s *run) {
		t := s.five()
		s.say("%s", t.endOfEpoch(t.leader(0), 0, -1, -1))
	})
	scenario("offset-for-leader-epoch/unknown-topic-and-partition", func(s *run) {
		t := s.topic(1)
		s.say("%s, %s", s.missing().endOfEpoch(s.any(), 0, -1, 0), t.endOfEpoch(t.leader(0), 3, -1, 0))
	})
	scenario("offset-for-leader-epoch/at-a-follower", func(s *run) {
		t := s.five()
		s.say("%s", t.endOfEpoch(t.follower(), 0, -1, t.epochs[0]))
	})

	scenario("describe-producers/two", func(s *run) {
		t := s.topic(1)
		t.fill(values("a", "b", "c").from(s.producer(), 0), values("d").from(s.producer(), 0))
		s.say("%s", t.producersAt(t.leader(0), 0))
	})
	scenario("describe-producers/after-a-new-epoch", func(s *run) {
		t, p := s.topic(1), s.producer()
		t.fill(values("a", "b").from(p, 0), values("c").from(p.bumped(), 0))
		s.say("%s", t.producersAt(t.leader(0), 0))
	})
	scenario("describe-producers/unknown-topic-and-partition", func(s *run) {
		t := s.topic(1)
		s.say("%s, %s", s.missing().producersAt(s.any(), 0), t.producersAt(t.leader(0), 3))
	})
	scenario("describe-producers/at-a-follower", func(s *run) {
		t := s.topic(1).fill(values("a").from(s.producer(), 0))
		s.say("%s", t.producersAt(t.follower(), 0))
	})
}
