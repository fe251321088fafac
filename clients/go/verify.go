// Package catenary verifies the proofs of Catenary's streams, and reads a stream over HTTP without trusting a node.
//
// "Proof file" in docs/reference/formats.md has the rules. This package leaves out the last one, which only detects
// accidental changes of what no hash covers.
package catenary

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json/v2"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ProofBytesMax is the size of the largest proof.
const ProofBytesMax = 64 << 20

const (
	kindRecord, kindSeal = 1, 2
	// the flags in a block's length
	flagLeftOut, flagErased = 1 << 30, 1 << 31
	// A block in a proof begins with its producer (16 bytes), time (7), sequence (7), length (4) and kind (1).
	headBytes = 35
)

// Trust has the values that must come from a source that you trust, such as a contract.
type Trust struct {
	// StreamID also covers the stream's partitions.
	StreamID string
	// Recoveries has the ids of the recoveries to accept. An entry may have several between commas.
	Recoveries []string
	// RecoveryKeys has the peer ids of the keys whose recoveries to accept.
	RecoveryKeys []string
}

// Validate returns an error if one of the values has the wrong form.
func (t Trust) Validate() error {
	if !idPattern.MatchString(t.StreamID) {
		return fmt.Errorf("expected the id of a stream, but got %q. `catenary stream info` shows it", t.StreamID)
	}
	for _, id := range t.recoveryIDs() {
		if !idPattern.MatchString(id) {
			return fmt.Errorf("expected the id of a recovery, but got %q", id)
		}
	}
	for _, key := range t.RecoveryKeys {
		if !peerIDPattern.MatchString(key) {
			return fmt.Errorf("expected the peer id of a recovery key, but got %q", key)
		}
	}
	return nil
}

func (t Trust) recoveryIDs() []string {
	return strings.FieldsFunc(strings.Join(t.Recoveries, ","), func(letter rune) bool { return letter == ',' })
}

// Proven is what one proof shows about the blocks with heights in [From, To).
type Proven struct {
	From, To uint64
	// Records has those with their data, and those that are marked as erased.
	Records []Record
	// LeftOut has the heights of the other records.
	LeftOut []uint64
	// Recoveries has the accepted recoveries on which the proof rests.
	Recoveries []Recovery

	partition, previous hash
	segment             segment
	settings            message
	hashes              []hash
	seals               map[hash]seal
	losses              []Recovery // the recoveries of this partition
	nextHeight          uint64     // To, or the height after the gap if the last block is a recovery's seal
	isSealed            bool       // The last block is a seal.
	isCompacted         bool
}

type proofFile struct {
	history
	Version       uint64      `json:"version"`
	Receipt       certificate `json:"receipt"`
	RecoveryFrame []byte      `json:"recoveryFrame"`
	From          uint64      `json:"from"`
	To            uint64      `json:"to"`
	PrevHash      string      `json:"prevHash"`
	Blocks        []byte      `json:"blocks"`
	Path          []byte      `json:"path"`
	Compacted     *history    `json:"compacted"`
	Link          *history    `json:"link"`
}

// block is a record before it is decoded. Its data is nil if it is marked as erased.
type block struct {
	height     uint64
	head, data []byte
	hash       hash
}

// Verify checks one proof. It returns an *InvalidProofError unless the proof is valid.
func Verify(file []byte, trust Trust) (_ *Proven, err error) {
	if err := trust.Validate(); err != nil {
		return nil, err
	}
	defer catchInvalid(&err)
	var f proofFile
	check(json.Unmarshal(file, &f) == nil, "it is malformed, or has several proofs")
	check(f.Version == 4, "it has another version")
	c, r := follow(f.history, trust), f.Receipt
	check(parseID(r.Segment) == c.last.id, "its seals don't lead to its receipt. Prove without --seals")
	p := &Proven{From: f.From, To: f.To, previous: parseID(f.PrevHash), segment: c.last, nextHeight: f.To}
	if r.Recovered {
		successor := c.successor(c.last, certifiedSeal{f.RecoveryFrame, r})
		if f.To == r.End {
			p.nextHeight = successor.number(fieldBaseHeight)
		}
	} else {
		c.checkReceipt(r, c.last)
	}

	blocks, tokenSegment := p.readBlocks(&f), c.last.id
	p.losses, p.Recoveries = c.recoveries, c.recoveries
	check(len(blocks) == 0 || !p.hasLost(blocks[len(blocks)-1].height), "it has a record that a recovery has lost")
	if f.Compacted != nil {
		check(len(blocks) == 1 && len(p.hashes) == 1, "it is not of the stream's companion")
		companion := c.stream
		c = follow(*f.Compacted, trust)
		tokenSegment, blocks[0] = survivor(blocks[0], companion, parse(c.last.one(fieldCompacted)))
		p.Recoveries, p.isCompacted = slices.Concat(c.recoveries, p.Recoveries), true
	}
	p.Recoveries = slices.Concat(p.Recoveries, c.checkStream(f.Link))
	p.partition, p.seals, p.settings = c.stream, c.seals, parse(c.last.one(fieldSettings))
	p.Records = recordsOf(blocks, tokenSegment, c, p.settings)
	return p, nil
}

func (p *Proven) hasLost(height uint64) bool {
	return slices.ContainsFunc(p.losses, func(r Recovery) bool { return r.hasLost(height) })
}

func (p *Proven) tokenOf(block hash) string { return p.segment.id.String() + "." + block.String() }

// readBlocks returns the records of the proven range, if the chain through all blocks leads to the receipt.
func (p *Proven) readBlocks(f *proofFile) []block {
	count := min(f.To-f.From, uint64(len(f.Blocks)/(headBytes+32)))
	blocks := make([]block, 0, count)
	p.hashes = make([]hash, 0, count)
	last, height := p.previous, f.From
	for rest := f.Blocks; len(rest) > 0; height++ {
		var head, body []byte
		head, rest = take(rest, headBytes)
		length, isProven := uintOf(head[30:34]), height < f.To
		isRecord := head[34] == kindRecord && isProven
		if length < flagLeftOut {
			check(isRecord, "a block is out of place")
			body, rest = take(rest, max(32, 16+length))
			last = hashOf(head, height, sha256.Sum256(body), last)
			blocks = append(blocks, block{height, head, body[len(body)-int(length):], last})
		} else {
			check(length < flagLeftOut+flagErased, "a block is out of place")
			body, rest = take(rest, 32)
			last = hashOf(head, height, hash(body), last)
			if isRecord && length&flagErased != 0 {
				blocks = append(blocks, block{height, head, nil, last})
			} else if isRecord {
				p.LeftOut = append(p.LeftOut, height)
			}
		}
		if isProven {
			p.hashes, p.isSealed = append(p.hashes, last), head[34] == kindSeal
		}
	}

	base, r := p.segment.number(fieldBaseHeight), f.Receipt
	check(base <= f.From && f.From <= f.To && f.To <= height && height <= r.End && base < height, "its range is wrong")
	if height == r.End {
		check(last == parseID(r.Hash) && len(f.Path) == 0, "its blocks don't end with the receipt's hash")
	} else {
		check(height%16 == 0, "its path is wrong")
		check(root(last, height/16-base/16-1, r.End/16-base/16-1, f.Path) == parseID(r.Root), "its path is wrong")
	}
	return blocks
}

// hashOf returns the hash of a block, given its head in a proof.
func hashOf(head []byte, height uint64, dataHash, previous hash) hash {
	var hashed [112]byte
	copy(hashed[0:], dataHash[:])
	copy(hashed[32:], head[:23])
	binary.LittleEndian.PutUint64(hashed[56:], height)
	copy(hashed[64:], head[23:30])
	hashed[72] = head[34]
	binary.LittleEndian.PutUint32(hashed[76:], binary.LittleEndian.Uint32(head[30:])%flagLeftOut)
	copy(hashed[80:], previous[:])
	return sha256.Sum256(hashed[:])
}

// root computes the root of a tree as in RFC 9162, given the indexes of a leaf and of the last one.
func root(leaf hash, index, last uint64, path []byte) hash {
	node := sum([]byte{0}, leaf[:])
	for ; last > 0; index, last = index/2, last/2 {
		var other []byte
		if index%2 == 1 {
			other, path = take(path, 32)
			node = sum([]byte{1}, other, node[:])
		} else if index < last {
			other, path = take(path, 32)
			node = sum([]byte{1}, node[:], other)
		}
	}
	check(len(path) == 0, "its path is wrong")
	return node
}

// survivor returns the segment and the record that a compaction has kept in a block of the companion.
func survivor(b block, companion hash, generation message) (hash, block) {
	check(companion.is(generation.one(fieldCompanion)), "it is not of the stream's companion")
	check(b.data != nil, "it lacks its survivor's data")
	producer := sum([]byte("compactor\x00b" + idEncoding.EncodeToString(generation.one(fieldPlanHash))))
	isInside := generation.number(fieldPlanHeight) < b.height && b.height < generation.number(fieldManifestHeight)
	check(isInside && bytes.Equal(b.head[:16], producer[:16]), "it is not of the latest compaction")
	origin, salted := take(b.data, 64+headBytes)
	head, height := origin[64:], uintOf(b.head[23:30])-1
	length := uintOf(head[30:34])
	check(uint64(len(salted)) == max(32, 16+length), "its survivor is malformed")
	data := salted[len(salted)-int(length):]
	return hash(origin[:32]), block{height, head, data, hashOf(head, height, sum(salted), hash(origin[32:64]))}
}

func timeOf(microseconds []byte) time.Time { return time.UnixMicro(int64(uintOf(microseconds))).UTC() }
