package main

// Writing and reading records, and looking up offsets.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	latest       = -1
	earliest     = -2
	maxTimestamp = -3
	day          = 24 * time.Hour
)

type entry struct {
	key, value []byte
	time       int64
	headers    []kmsg.Header
}

// batch is a record batch before it is encoded.
type batch struct {
	entries  []entry
	producer int64
	epoch    int16
	sequence int32
	codec    kgo.CompressionCodec
	// edit changes the header or the compressed records before the checksum is computed.
	edit func(*kmsg.RecordBatch)
}

func batchOf(entries ...entry) batch {
	return batch{entries: entries, producer: -1, epoch: -1, sequence: -1, codec: kgo.NoCompression()}
}

// values returns a batch of records without keys that have the present time.
func values(texts ...string) batch {
	var entries []entry
	for _, text := range texts {
		entries = append(entries, entry{value: []byte(text), time: time.Now().UnixMilli()})
	}
	return batchOf(entries...)
}

// timed returns a batch with one record for each time.
func timed(times ...int64) batch {
	var entries []entry
	for _, ms := range times {
		entries = append(entries, entry{value: []byte("v"), time: ms})
	}
	return batchOf(entries...)
}

func keyed(key, value []byte, headers ...kmsg.Header) batch {
	return batchOf(entry{key, value, time.Now().UnixMilli(), headers})
}

// noise returns text that can't be compressed.
func noise(length int) string {
	random := make([]byte, length)
	rand.NewChaCha8([32]byte{}).Read(random)
	return string(random)
}

func (b batch) compressed(codec kgo.CompressionCodec) batch { b.codec = codec; return b }
func (b batch) edited(edit func(*kmsg.RecordBatch)) batch   { b.edit = edit; return b }

func (b batch) from(p producer, sequence int32) batch {
	b.producer, b.epoch, b.sequence = p.id, p.epoch, sequence
	return b
}

func (b batch) encode() []byte {
	header := kmsg.RecordBatch{PartitionLeaderEpoch: -1, Magic: 2, FirstTimestamp: b.entries[0].time, MaxTimestamp: -1}
	header.ProducerID, header.ProducerEpoch, header.FirstSequence = b.producer, b.epoch, b.sequence
	header.NumRecords, header.LastOffsetDelta = int32(len(b.entries)), int32(len(b.entries)-1)
	for i, e := range b.entries {
		record := kmsg.Record{OffsetDelta: int32(i), Key: e.key, Value: e.value, Headers: e.headers}
		record.TimestampDelta64 = e.time - header.FirstTimestamp
		record.Length = int32(len(record.AppendTo(nil)) - 1)
		header.Records = record.AppendTo(header.Records)
		header.MaxTimestamp = max(header.MaxTimestamp, e.time)
	}
	if compressor, _ := kgo.DefaultCompressor(b.codec); compressor != nil {
		packed, codec := compressor.Compress(new(bytes.Buffer), header.Records)
		header.Records, header.Attributes = packed, int16(codec)
	}
	if b.edit != nil {
		b.edit(&header)
	}
	encoded := header.AppendTo(nil)
	binary.BigEndian.PutUint32(encoded[8:], uint32(len(encoded)-12))
	binary.BigEndian.PutUint32(encoded[17:], crc32.Checksum(encoded[21:], crc32.MakeTable(crc32.Castagnoli)))
	return encoded
}

type produced = kmsg.ProduceResponseTopicPartition

// production builds a Produce request with acks=all.
func (t *topic) production(partition int, records []byte) *kmsg.ProduceRequest {
	partitions := []kmsg.ProduceRequestTopicPartition{{Partition: int32(partition), Records: records}}
	topics := []kmsg.ProduceRequestTopic{{Topic: t.name, TopicID: t.id, Partitions: partitions}}
	return &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000, Topics: topics}
}

func (t *topic) submit(request *kmsg.ProduceRequest) produced {
	return ask(t.leader(int(request.Topics[0].Partitions[0].Partition)), request).Topics[0].Partitions[0]
}

func (t *topic) produceTo(partition int, b batch) string {
	return showProduced(t.submit(t.production(partition, b.encode())))
}
func (t *topic) produce(b batch) string { return t.produceTo(0, b) }

// produceRepeating repeats a batch once after NOT_ENOUGH_REPLICAS, as clients do.
func (t *topic) produceRepeating(b batch) string {
	p := t.submit(t.production(0, b.encode()))
	if p.ErrorCode == kerr.NotEnoughReplicas.Code {
		return t.produce(b)
	}
	return showProduced(p)
}

func showProduced(p produced) string {
	return fmt.Sprintf("%s offset=%d", code(p.ErrorCode), p.BaseOffset)
}

// fillPartition writes batches that a scenario needs before it can start.
func (t *topic) fillPartition(partition int, batches ...batch) *topic {
	t.s.unpinned(func() {
		for _, b := range batches {
			must("Produce", t.submit(t.production(partition, b.encode())).ErrorCode)
		}
	})
	return t
}

func (t *topic) fill(batches ...batch) *topic { return t.fillPartition(0, batches...) }

// five returns a topic with the batches a, b, c and d, e.
func (s *run) five() *topic { return s.topic(1).fill(values("a", "b", "c"), values("d", "e")) }

// roundTrip writes a batch to a new topic and reads it back.
func (s *run) roundTrip(b batch, show func(stored) string, configs ...string) {
	t := s.topic(1, configs...)
	s.say("%s", t.produce(b))
	s.say("%s", list(recordsOf(t.read(t.fetching(0))), show))
}

type producer struct {
	id    int64
	epoch int16
}

func (s *run) initProducer(id int64, epoch int16) (response *kmsg.InitProducerIDResponse) {
	request := &kmsg.InitProducerIDRequest{TransactionTimeoutMillis: 60_000, ProducerID: id, ProducerEpoch: epoch}
	s.await("a producer id", func() bool { // Kafka fetches a block of ids when it is first asked
		response = ask(s.any(), request)
		return code(response.ErrorCode) != "COORDINATOR_LOAD_IN_PROGRESS"
	})
	return response
}

func (s *run) producer() producer {
	response := s.initProducer(-1, -1)
	must("InitProducerId", response.ErrorCode)
	return producer{response.ProducerID, response.ProducerEpoch}
}

func (p producer) bumped() producer { return producer{p.id, p.epoch + 1} }

type fetched = kmsg.FetchResponseTopicPartition

func position(partition int, offset int64) kmsg.FetchRequestTopicPartition {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = int32(partition), offset, 8<<20
	return p
}

// fetchingAt builds a Fetch request without a session that doesn't wait.
func (t *topic) fetchingAt(positions ...kmsg.FetchRequestTopicPartition) *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	request.MinBytes, request.MaxBytes, request.SessionEpoch = 1, 50<<20, -1
	request.Topics = []kmsg.FetchRequestTopic{{Topic: t.name, TopicID: t.id, Partitions: positions}}
	return request
}

func (t *topic) fetching(offset int64) *kmsg.FetchRequest { return t.fetchingAt(position(0, offset)) }

func (t *topic) readAll(request *kmsg.FetchRequest) []fetched {
	response := ask(t.leader(int(request.Topics[0].Partitions[0].Partition)), request)
	must("Fetch", response.ErrorCode)
	return response.Topics[0].Partitions
}

func (t *topic) read(request *kmsg.FetchRequest) fetched { return t.readAll(request)[0] }
func (t *topic) fetch(offset int64) string               { return showFetched(t.read(t.fetching(offset))) }

// timedRead shows a response, and whether it took the whole time that the request allowed.
func (t *topic) timedRead(request *kmsg.FetchRequest, wait time.Duration) string {
	request.MaxWaitMillis = int32(wait.Milliseconds())
	start := time.Now()
	shown := showFetched(t.read(request))
	return fmt.Sprintf("%s waited=%t", shown, time.Since(start) > wait*9/10)
}

func showFetched(p fetched) string {
	if p.ErrorCode != 0 {
		return code(p.ErrorCode)
	}
	return fmt.Sprintf("ok end=%d %s", p.HighWatermark, list(recordsOf(p), offsetAndValue))
}

func showSession(response *kmsg.FetchResponse) string {
	return fmt.Sprintf("%s session=%t %s", code(response.ErrorCode), response.SessionID != 0,
		list(response.Topics, func(t kmsg.FetchResponseTopic) string { return list(t.Partitions, showFetched) }))
}

// batchesOf decodes the complete batches of a response. As clients do, it ignores a last one that is cut off.
func batchesOf(p fetched) (batches []kmsg.RecordBatch) {
	for rest := p.RecordBatches; len(rest) >= 12; {
		length := 12 + int(binary.BigEndian.Uint32(rest[8:]))
		if length > len(rest) {
			break
		}
		var b kmsg.RecordBatch
		if b.ReadFrom(rest[:length]) != nil ||
			uint32(b.CRC) != crc32.Checksum(rest[21:length], crc32.MakeTable(crc32.Castagnoli)) {
			breakOff("a batch is damaged")
		}
		batches, rest = append(batches, b), rest[length:]
	}
	return batches
}

type stored struct {
	entry
	offset int64
}

func recordsOf(p fetched) (records []stored) {
	for _, b := range batchesOf(p) {
		rest, err := kgo.DefaultDecompressor().Decompress(b.Records, kgo.CompressionCodecType(b.Attributes&7))
		if err != nil {
			breakOff("a batch can't be decompressed")
		}
		for range b.NumRecords {
			length, size := binary.Varint(rest)
			var r kmsg.Record
			if r.ReadFrom(rest[:size+int(length)]) != nil {
				breakOff("a record is damaged")
			}
			ms := b.FirstTimestamp + r.TimestampDelta64
			if b.Attributes&8 != 0 { // LogAppendTime
				ms = b.MaxTimestamp
			}
			records = append(
				records,
				stored{entry{r.Key, r.Value, ms, r.Headers}, b.FirstOffset + int64(r.OffsetDelta)},
			)
			rest = rest[size+int(length):]
		}
	}
	return records
}

func offsetAndValue(r stored) string {
	return fmt.Sprintf("%d:%s", r.offset, strings.Trim(data(r.value), `"`))
}
func keyAndValue(r stored) string     { return data(r.key) + "=" + data(r.value) }
func headerCount(r stored) string     { return fmt.Sprint(len(r.headers), " headers") }
func (s *run) timeOf(r stored) string { return s.time(r.time) }
func headersOf(r stored) string {
	return list(r.headers, func(h kmsg.Header) string { return data(append([]byte{}, h.Key...)) + "=" + data(h.Value) })
}

type listed = kmsg.ListOffsetsResponseTopicPartition

func (t *topic) lookup(partition int, timestamp int64) *kmsg.ListOffsetsRequest {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = int32(partition), timestamp
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: t.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}},
	}
	return request
}

func (t *topic) lookUp(c *conn, request *kmsg.ListOffsetsRequest) listed {
	return ask(c, request).Topics[0].Partitions[0]
}
func (t *topic) offsetAt(timestamp int64) string {
	return t.s.showListed(t.lookUp(t.leader(0), t.lookup(0, timestamp)))
}

func (s *run) showListed(p listed) string {
	return fmt.Sprintf("%s offset=%d time=%s", code(p.ErrorCode), p.Offset, s.time(p.Timestamp))
}

// bounds shows the first offset of partition 0 and its end.
func (t *topic) bounds() (shown string) {
	t.s.unpinned(func() {
		start, end := t.lookUp(t.leader(0), t.lookup(0, earliest)), t.lookUp(t.leader(0), t.lookup(0, latest))
		shown = fmt.Sprintf("start=%d end=%d", start.Offset, end.Offset)
	})
	return shown
}

// live writes three records with their real times, named first, second and third, and returns these.
func (t *topic) live() (times [3]int64) {
	for i, label := range []string{"first", "second", "third"} {
		times[i] = t.s.now(label)
		t.fill(timed(times[i]))
	}
	return times
}

func (t *topic) trimAt(c *conn, partition int32, offset int64) string {
	partitions := []kmsg.DeleteRecordsRequestTopicPartition{{Partition: partition, Offset: offset}}
	request := &kmsg.DeleteRecordsRequest{TimeoutMillis: 30_000}
	request.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: t.name, Partitions: partitions}}
	p := ask(c, request).Topics[0].Partitions[0]
	return fmt.Sprintf("%s start=%d", code(p.ErrorCode), p.LowWatermark)
}

func (t *topic) trim(offset int64) string { return t.trimAt(t.leader(0), 0, offset) }

// endOfEpoch asks where a leader epoch ends, as a consumer that believes in the current epoch does.
func (t *topic) endOfEpoch(c *conn, partition, current, epoch int32) string {
	request := kmsg.NewPtrOffsetForLeaderEpochRequest()
	request.ReplicaID = -1
	partitions := []kmsg.OffsetForLeaderEpochRequestTopicPartition{
		{Partition: partition, CurrentLeaderEpoch: current, LeaderEpoch: epoch},
	}
	request.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: t.name, Partitions: partitions}}
	p := ask(c, request).Topics[0].Partitions[0]
	return fmt.Sprintf("%s epoch=%s end=%d", code(p.ErrorCode), t.epoch(p.LeaderEpoch), p.EndOffset)
}

// epoch shows a leader epoch of partition 0 without its number, which a server may choose.
func (t *topic) epoch(epoch int32) string {
	if epoch >= 0 && len(t.epochs) > 0 && epoch == t.epochs[0] {
		return "current"
	}
	return fmt.Sprint(epoch)
}

func (t *topic) producersAt(c *conn, partition int32) string {
	request := &kmsg.DescribeProducersRequest{}
	request.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: t.name, Partitions: []int32{partition}}}
	p := ask(c, request).Topics[0].Partitions[0]
	type active = kmsg.DescribeProducersResponseTopicPartitionActiveProducer
	return code(p.ErrorCode) + " " + set(p.ActiveProducers, func(a active) string {
		return fmt.Sprintf("epoch=%d sequence=%d time=%s coordinator=%d transaction=%d",
			a.ProducerEpoch, a.LastSequence, t.s.time(a.LastTimestamp), a.CoordinatorEpoch, a.CurrentTxnStartOffset)
	})
}
