package catenary

import (
	"encoding/base64"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"
)

const tokenLength = 107

var signaturePattern = regexp.MustCompile(`^(\w{52})\.\d{13}\.[0-9a-f]{16}\.([\w-]{85}[AQgw])$`)

// Record is a verified record. Its slices and its token share memory with the other records of its proof, so clone them
// if you keep only a few records for long.
type Record struct {
	Height uint64
	Token  string
	// Time is when the record was written, by the master's clock.
	Time time.Time
	// RecordTime is the record's own time. It is the zero time unless the writer has set one.
	RecordTime time.Time
	// Author is the peer id that has signed the record for its partition. It is empty without a valid signature.
	Author string
	// Key is nil if the record has none.
	Key     []byte
	Headers []Header
	// Value is nil in a tombstone, and in an erased record. In a stream of bytes, it is the block's data.
	Value []byte
	// Partition is the number of the record's partition, and Partitions how many the stream had at that time.
	Partition, Partitions int
	// Erased is a mark that no hash covers. An erased record has no key, headers or value.
	Erased bool
}

// Header has a nil Value if it has none.
type Header struct {
	Name  string
	Value []byte
}

func recordsOf(blocks []block, segment hash, c *chain, settings message) []Record {
	hasRecords := string(parse(c.first.one(fieldSettings)).one(fieldContent)) == "records"
	partition, partitions := int(settings.number(fieldPartition)), max(1, int(settings.number(fieldPartitions)))
	// The tokens and the headers of all records take a few allocations together.
	var tokens strings.Builder
	tokens.Grow(len(blocks) * tokenLength)
	token := []byte(segment.String() + "." + segment.String())
	d := decoder{partition: c.stream, headers: make([]Header, 0, 2*len(blocks))}

	records := make([]Record, len(blocks))
	for i := range blocks {
		b, r := &blocks[i], &records[i]
		idEncoding.Encode(token[tokenLength-52:], b.hash[:])
		tokens.Write(token)
		r.Height, r.Token, r.Time = b.height, tokens.String()[i*tokenLength:], timeOf(b.head[16:23])
		r.Partition, r.Partitions, r.Erased = partition, partitions, b.data == nil
		if hasRecords && !r.Erased {
			d.decode(b.data, r)
		} else {
			r.Value = b.data
		}
	}
	return records
}

type decoder struct {
	partition hash
	headers   []Header // the unused part of an allocation
	previous  []Header // Most records have the same names as the previous one.
}

func (d *decoder) decode(data []byte, r *Record) {
	attributes, rest := take(data, 1)
	if attributes[0]&2 != 0 {
		var own []byte
		own, rest = take(rest, 6)
		r.RecordTime = time.UnixMilli(int64(uintOf(own))).UTC()
	}
	r.Key, rest = optional(rest)
	count, rest := varint(rest)
	check(count <= uint64(len(rest)/2), "it is incomplete")
	if count > uint64(cap(d.headers)) {
		d.headers = make([]Header, 0, max(count, 1024))
	}
	r.Headers, d.headers = d.headers[:count:count], d.headers[count:count]
	for i := range r.Headers {
		length, after := varint(rest)
		name, after := take(after, length)
		if i < len(d.previous) && d.previous[i].Name == string(name) {
			r.Headers[i].Name = d.previous[i].Name
		} else {
			check(utf8.Valid(name), "the name of a header is not UTF-8")
			r.Headers[i].Name = string(name)
		}
		r.Headers[i].Value, rest = optional(after)
	}
	d.previous = r.Headers
	if count > 0 && r.Headers[count-1].Name == "catenary-signature" {
		r.Author = d.author(data, r.Headers[count-1].Value, len(data)-len(rest))
	}
	if attributes[0]&1 == 0 {
		r.Value = rest
	}
}

// author returns the peer id that has signed a record, given its last header's value and the offset of its end.
func (d *decoder) author(data, header []byte, end int) string {
	match := signaturePattern.FindSubmatch(header)
	if match == nil {
		return ""
	}
	signed := join([]byte("catenary/record/1"+d.partition.String()), data[:end-86], []byte(strings.Repeat("A", 86)), data[end:])
	signature, err := base64.RawURLEncoding.AppendDecode(nil, match[2])
	if err != nil || !hasSigned(string(match[1]), signed, signature) {
		return ""
	}
	return string(match[1])
}

func optional(data []byte) (value, rest []byte) {
	length, rest := varint(data)
	if length == 0 {
		return nil, rest
	}
	return take(rest, length-1)
}
