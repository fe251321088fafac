// Verifies a proof of Catenary without a cluster, and prints its records as JSON. Copy it into your program.
//
//	go run verify.go STREAM-ID [RECOVERY-ID...] < PROOF
//
// It needs only the standard library of Go 1.19. "Proof file" in docs/reference/formats.md has the rules. This leaves
// out the last one, which only detects accidental changes of what no hash covers, and verifies one proof per file.
package main

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"math/big"
	"os"
	"reflect"
	"strings"
	"time"
	"unicode/utf8"
)

// Record has nil for a missing key or value. In a stream without records, the value is the block's data.
type Record struct {
	Height     uint64
	Token      string
	Time       time.Time
	OwnTime    *uint64 // in ms since 1970, if the writer has set it
	Key, Value []byte
	Headers    []Header
}

type Header struct {
	Name  string
	Value []byte
}

// MarshalJSON returns the record in Catenary's JSON form.
func (r Record) MarshalJSON() ([]byte, error) {
	headers := [][2]any{}
	for _, h := range r.Headers {
		headers = append(headers, [2]any{h.Name, bytesJSON(h.Value)})
	}
	when := r.Time.UTC().Format("2006-01-02T15:04:05.000Z")
	fields := map[string]any{"height": r.Height, "token": r.Token, "time": when, "key": bytesJSON(r.Key), "headers": headers}
	if r.OwnTime != nil {
		fields["recordTime"] = *r.OwnTime
	}
	if r.Value == nil {
		fields["tombstone"] = true
	} else if utf8.Valid(r.Value) && json.Valid(r.Value) {
		fields["json"] = json.RawMessage(r.Value)
	} else {
		fields["value"] = bytesJSON(r.Value)
	}
	return json.Marshal(fields)
}

func bytesJSON(data []byte) any {
	if data == nil {
		return nil
	} else if utf8.Valid(data) {
		return string(data)
	}
	return map[string][]byte{"base64": data}
}

// Absent counts the records in a proof's range that lack their data. No hash covers the reason.
type Absent struct{ Erased, LeftOut int }

// Verify returns the proven records, and counts those without data. It doesn't check their authors' signatures. The id
// of the stream, which covers its partitions, and those of recoveries must come from a source that you trust.
func Verify(file []byte, streamID string, recoveries ...string) (records []Record, absent Absent, err error) {
	defer func() {
		if problem := recover(); problem != nil { // a failed check, or a length beyond the input
			records, absent, err = nil, Absent{}, fmt.Errorf("the proof is invalid: %v", problem)
		}
	}()
	var p proof
	check(json.Unmarshal(file, &p) == nil && p.Version == 4, "it is malformed, has several proofs, or another version")
	expected, c := id(streamID), follow(p.sealed, recoveries)
	check(bytes.Equal(id(p.Receipt.Segment), c.last.id), "its seals don't lead to its receipt. Prove without --seals")
	c.checkCertificate(p.Receipt, c.last)
	blocks, absent := p.blocks(c.last.number(fieldBaseHeight))
	if p.Compacted != nil {
		companion := c.stream
		c = follow(*p.Compacted, recoveries)
		blocks = []block{survivor(blocks, companion, parse(c.last.one(fieldCompacted)))}
	}
	if !bytes.Equal(c.stream, expected) {
		check(bytes.Equal(c.genesis.one(fieldPartitionOf), expected) && p.Link != nil, "it is of another stream")
		whole := follow(p.Link.sealed, recoveries)
		check(bytes.Equal(whole.stream, expected), "its link is of another stream")
		if len(p.Link.Signatures) > 0 {
			whole.last.checkMajority(p.Link.Signatures, []byte("catenary/partition/1"), c.stream)
		} else {
			check(whole.last.hasMajority(c.signed), "the stream's shards haven't confirmed the partition")
		}
	}
	records = []Record{}
	for _, b := range blocks {
		r := Record{Value: b.data}
		if string(parse(c.first.one(fieldSettings)).one(fieldContent)) == "records" {
			r = b.record()
		}
		r.Height, r.Token, r.Time = b.height, b.token, time.UnixMicro(int64(uintOf(b.head[16:23])))
		records = append(records, r)
	}
	return records, absent, nil
}

// The numbers of the fields in descriptor.proto.
const (
	fieldStream, fieldNumber, fieldPredecessor, fieldBaseHeight, fieldShards = 1, 2, 3, 4, 8
	fieldSettings, fieldLastRecovery, fieldCompacted                         = 10, 13, 14
	fieldSuccessor, fieldRecovery, fieldVotes                                = 2, 4, 5
	fieldDescriptor, fieldPartitionOf, fieldContent                          = 1, 6, 10
	fieldCompanion, fieldPlanHeight, fieldManifestHeight, fieldPlanHash      = 1, 2, 3, 14
)

type signature struct {
	PeerID, Incarnation string
	Signature           []byte
}

type certificate struct {
	Segment, Hash, Root string
	Epoch, End          uint64
	Signatures          []signature
	Recovered           bool
}

type seal struct {
	Frame       []byte
	Certificate certificate
}

type sealed struct {
	Genesis []byte
	Seals   []seal
}

type proof struct {
	sealed
	Version, From, To uint64
	PrevHash          string
	Blocks, Path      []byte
	Receipt           certificate
	Compacted         *sealed
	Link              *struct {
		sealed
		Signatures []signature
	}
}

// segment is a descriptor with its id.
type segment struct {
	message
	id []byte
}

// chain is a stream as far as its seals lead. The shards of last may sign next.
type chain struct {
	stream      []byte
	genesis     message
	first, last segment
	recoveries  []string
	signed      []signature // all that were verified
}

func follow(s sealed, recoveries []string) *chain {
	c := &chain{stream: sum([]byte("catenary/genesis/1"), s.Genesis), genesis: parse(s.Genesis), recoveries: recoveries}
	c.first = segment{parse(c.genesis.one(fieldDescriptor)), c.stream}
	c.last = c.first
	for i := 0; i < len(s.Seals); i++ {
		ended := c.last
		if len(s.Seals[i].Certificate.Signatures) == 0 { // a skip: the next seal's signatures cover this segment's id
			_, ended = s.Seals[i].read()
			i++
			check(i < len(s.Seals), "a skip is unfinished")
			c.checkSkip(ended, s.Seals[i].Certificate)
		}
		c.last = c.successor(ended, s.Seals[i])
	}
	return c
}

// checkCertificate checks that a majority of the segment's shards has signed it, or that it is an accepted recovery.
func (c *chain) checkCertificate(r certificate, s segment) {
	claim := join(c.stream, s.id, u64(r.Epoch), u64(r.End), id(r.Hash), id(r.Root))
	if !r.Recovered {
		s.checkMajority(r.Signatures, []byte("catenary/durable/3"), claim)
		c.signed = append(c.signed, r.Signatures...)
		return
	}
	// An entry may have several ids between commas, as `catenary stream recoveries` prints them.
	for _, accepted := range strings.Split(strings.Join(c.recoveries, ","), ",") {
		if accepted != "" && bytes.Equal(id(accepted), sum([]byte("catenary/recovered/1"), claim)) {
			return
		}
	}
	panic("it rests on a recovery that isn't accepted")
}

func (c *chain) checkSkip(later segment, r certificate) {
	isLater := later.number(fieldNumber) > c.last.number(fieldNumber)
	check(isLater && bytes.Equal(later.one(fieldStream), c.stream), "a skip leads back")
	isSameHistory := bytes.Equal(later.one(fieldLastRecovery), c.last.one(fieldLastRecovery))
	check(isSameHistory && !r.Recovered, "a skip hides a recovery")
	check(c.last.hasMajority(r.Signatures), "a skip leads to strangers")
}

func (c *chain) successor(ended segment, s seal) segment {
	m, next := s.read()
	c.checkCertificate(s.Certificate, ended)
	check(bytes.Equal(next.one(fieldStream), c.stream) && bytes.Equal(next.one(fieldPredecessor), ended.id) &&
		next.number(fieldNumber) == ended.number(fieldNumber)+1, "a seal names no successor")
	check(s.Certificate.Recovered == (m.one(fieldRecovery) != nil), "a recovery isn't marked as one")
	// Of the changes that need votes, these decide what a proof can show.
	isCompaction := next.one(fieldCompacted) != nil && !bytes.Equal(next.one(fieldCompacted), ended.one(fieldCompacted))
	if !s.Certificate.Recovered && (isCompaction || !reflect.DeepEqual(ended.shards(), next.shards())) {
		var proposal []byte
		var votes []signature
		for _, f := range m {
			switch f.number {
			case 1, 2, 6, 7:
				proposal = append(proposal, f.encoded...)
			case fieldVotes:
				vote := parse(f.value)
				votes = append(votes, signature{string(vote.one(1)), hex.EncodeToString(vote.one(2)), vote.one(3)})
			}
		}
		ended.checkMajority(votes, []byte("catenary/vote/1"), ended.id, sum(proposal))
	}
	return next
}

// read returns a seal's message and the segment that it names, if its certificate is about its frame.
func (s seal) read() (message, segment) {
	f := s.Frame
	data, _ := take(f[132:], uintOf(f[128:132]))
	hash := sum(sum(data), f[32:48], f[24:32], f[16:24], f[48:56], []byte{2, 0, 0, 0}, f[128:132], f[64:96])
	check(bytes.Equal(hash, id(s.Certificate.Hash)) && uintOf(f[16:24])+1 == s.Certificate.End, "a seal was changed")
	m := parse(data)
	return m, segment{parse(m.one(fieldSuccessor)), hash}
}

// shards returns the incarnations in hex, by peer id.
func (s segment) shards() map[string]string {
	shards := map[string]string{}
	for _, f := range s.message {
		if f.number == fieldShards {
			shard := parse(f.value)
			shards[string(shard.one(1))] = hex.EncodeToString(shard.one(2))
		}
	}
	return shards
}

// hasMajority doesn't verify the signatures.
func (s segment) hasMajority(signatures []signature) bool {
	missing := s.shards()
	for _, each := range signatures {
		delete(missing, each.PeerID)
	}
	return 2*len(missing) < len(s.shards())
}

// checkMajority checks that different shards have signed the text and their incarnation.
func (s segment) checkMajority(signatures []signature, text ...[]byte) {
	check(s.hasMajority(signatures), "no majority has signed")
	left := s.shards()
	for _, each := range signatures {
		incarnation, err := hex.DecodeString(each.Incarnation)
		isShard := err == nil && len(incarnation) == 16 && left[each.PeerID] == each.Incarnation
		check(isShard, "a signer is repeated, or not a shard")
		delete(left, each.PeerID)
		key := new(big.Int)
		for _, digit := range each.PeerID {
			value := strings.IndexRune("123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz", digit)
			key.Mul(key, big.NewInt(58)).Add(key, big.NewInt(int64(value)))
		}
		signed := append(join(text...), incarnation...)
		check(ed25519.Verify(key.FillBytes(make([]byte, 38))[6:], signed, each.Signature), "a signature is wrong")
	}
}

type block struct {
	height     uint64
	token      string
	head, data []byte
}

// hashOf returns the hash of a block, given its 35 bytes in a proof.
func hashOf(head []byte, height uint64, dataHash, previous []byte) []byte {
	length := u64(uintOf(head[30:34]) % (1 << 30))[:4]
	return sum(dataHash, head[:23], []byte{0}, u64(height), head[23:30], []byte{0, head[34], 0, 0, 0}, length, previous)
}

// blocks returns those that have their data, if the chain through all of them leads to the receipt.
func (p proof) blocks(base uint64) (blocks []block, absent Absent) {
	hash, end, r := id(p.PrevHash), p.From, p.Receipt
	for rest := p.Blocks; len(rest) > 0; end++ {
		var head, body []byte
		head, rest = take(rest, 35)
		flags, length := head[33]>>6, uintOf(head[30:34])%(1<<30)
		check(flags == 1 || flags == 2 || flags == 0 && head[34] == 1 && end < p.To, "a block is out of place")
		if flags == 0 {
			body, rest = take(rest, saltedLength(length))
			hash = hashOf(head, end, sum(body), hash)
			blocks = append(blocks, block{end, idText(id(r.Segment)) + "." + idText(hash), head, body[len(body)-int(length):]})
		} else {
			body, rest = take(rest, 32)
			hash = hashOf(head, end, body, hash)
		}
		if isRecord := head[34] == 1 && end < p.To; isRecord && flags == 1 {
			absent.LeftOut++
		} else if isRecord && flags == 2 {
			absent.Erased++
		}
	}
	check(base <= p.From && p.From <= p.To && p.To <= end && end <= r.End && base < end, "its range is wrong")
	if end == r.End {
		check(bytes.Equal(hash, id(r.Hash)) && len(p.Path) == 0, "its blocks don't end with the receipt's hash")
	} else {
		index, last := end/16-base/16-1, r.End/16-base/16-1
		check(end%16 == 0 && bytes.Equal(root(hash, index, last, p.Path), id(r.Root)), "its path is wrong")
	}
	return blocks, absent
}

// root computes the root of a tree as in RFC 9162, given the indexes of a leaf and of the last one.
func root(leaf []byte, index, last uint64, path []byte) []byte {
	hash := sum([]byte{0}, leaf)
	for ; last > 0; index, last = index/2, last/2 {
		var other []byte
		if index%2 == 1 {
			other, path = take(path, 32)
			hash = sum([]byte{1}, other, hash)
		} else if index < last {
			other, path = take(path, 32)
			hash = sum([]byte{1}, hash, other)
		}
	}
	check(len(path) == 0, "its path is too long")
	return hash
}

// survivor returns the record that a compaction has kept in a block of the companion.
func survivor(blocks []block, companion []byte, generation message) block {
	check(len(blocks) == 1 && bytes.Equal(generation.one(fieldCompanion), companion), "it is not of the companion")
	b, plan := blocks[0], idText(generation.one(fieldPlanHash))
	isInside := generation.number(fieldPlanHeight) < b.height && b.height < generation.number(fieldManifestHeight)
	producer := sum([]byte("compactor\x00" + plan))[:16]
	check(isInside && bytes.Equal(b.head[:16], producer), "it is not of the latest compaction")
	head, salted := take(b.data, 99)
	length := uintOf(head[94:98])
	check(uint64(len(salted)) == saltedLength(length), "its survivor is malformed")
	height := uintOf(b.head[23:30]) - 1
	token := idText(head[:32]) + "." + idText(hashOf(head[64:], height, sum(salted), head[32:64]))
	return block{height, token, head[64:], salted[len(salted)-int(length):]}
}

func (b block) record() Record {
	attributes := b.data[0]
	_, rest := take(b.data, uint64(1+3*(attributes&2))) // a time has 6 bytes
	next := func(bias uint64) (field []byte) {
		var length uint64
		if length, rest = varint(rest); length >= bias {
			field, rest = take(rest, length-bias)
		}
		return field
	}
	r := Record{Key: next(1)}
	if attributes&2 != 0 {
		own := uintOf(b.data[1:7])
		r.OwnTime = &own
	}
	var count uint64
	for count, rest = varint(rest); count > 0; count-- {
		r.Headers = append(r.Headers, Header{string(next(0)), next(1)})
	}
	if attributes&1 == 0 {
		r.Value = rest
	}
	return r
}

// message is a protobuf message. The value of a number is its 8 bytes.
type message []field

type field struct {
	number         uint64
	value, encoded []byte
}

func parse(data []byte) (m message) {
	for len(data) > 0 {
		tag, rest := varint(data)
		n, rest := varint(rest)
		check(tag&7 == 0 || tag&7 == 2, "a message has an unknown type of field")
		value := u64(n)
		if tag&7 == 2 {
			value, rest = take(rest, n)
		}
		m, data = append(m, field{tag >> 3, value, data[:len(data)-len(rest)]}), rest
	}
	return m
}

// one returns nil if the field is absent.
func (m message) one(number uint64) (value []byte) {
	for _, f := range m {
		if f.number == number {
			check(value == nil, "a field is repeated")
			value = f.value
		}
	}
	return value
}

func (m message) number(number uint64) uint64 { return uintOf(m.one(number)) }

func varint(data []byte) (uint64, []byte) {
	value, size := binary.Uvarint(data)
	check(size > 0, "a number is incomplete")
	return value, data[size:]
}

func take(data []byte, count uint64) (first, rest []byte) {
	check(count <= uint64(len(data)), "it is incomplete")
	return data[:count], data[count:]
}

func saltedLength(length uint64) uint64 {
	if length < 16 {
		return 32
	}
	return 16 + length
}

var idEncoding = base32.StdEncoding.WithPadding(base32.NoPadding)

func id(text string) []byte {
	hash, err := idEncoding.DecodeString(strings.ToUpper(strings.TrimPrefix(text, "b")))
	check(err == nil && len(hash) == 32, "an id is malformed")
	return hash
}

func idText(hash []byte) string { return "b" + strings.ToLower(idEncoding.EncodeToString(hash)) }

func join(parts ...[]byte) []byte { return bytes.Join(parts, nil) }
func sum(parts ...[]byte) []byte  { hash := sha256.Sum256(join(parts...)); return hash[:] }
func u64(n uint64) []byte         { return binary.LittleEndian.AppendUint64(nil, n) }
func uintOf(data []byte) uint64   { return binary.LittleEndian.Uint64(join(data, make([]byte, 8))) }

func check(condition bool, problem string) {
	if !condition {
		panic(problem)
	}
}

func main() {
	file, err := []byte(nil), fmt.Errorf("usage: verify STREAM-ID [RECOVERY-ID...] < PROOF")
	if len(os.Args) > 1 {
		file, err = io.ReadAll(os.Stdin)
	}
	var records []Record
	var absent Absent
	if err == nil {
		records, absent, err = Verify(file, os.Args[1], os.Args[2:]...)
	}
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(records)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Fprintf(os.Stderr, summary, len(records), absent.Erased, absent.LeftOut)
}

const summary = `valid: %d with data, %d marked as erased, %d left out
not checked: the records without data, the rest of the stream, and whether its owner has rewritten it
not checked: the signatures of the records' authors
`
