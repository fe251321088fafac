package catenary

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Recovery is a restore or a recovery. It has lost all records with heights in [Cut, ResumeAt).
type Recovery struct {
	ID            string
	Cut, ResumeAt uint64
	Time          time.Time
	// Key is the peer id of the recovery key.
	Key string
}

func (r Recovery) String() string {
	const format = "recovery  %s: cut at height %d, continued at %d, %s, signed by %s"
	return fmt.Sprintf(format, r.ID, r.Cut, r.ResumeAt, appendTime(nil, r.Time), r.Key)
}

func (r Recovery) hasLost(height uint64) bool { return r.Cut <= height && height < r.ResumeAt }

type signature struct {
	PeerID      string `json:"peerId"`
	Incarnation string `json:"incarnation"`
	Signature   []byte `json:"signature"`
}

type certificate struct {
	Segment    string      `json:"segment"`
	Epoch      uint64      `json:"epoch"`
	End        uint64      `json:"end"`
	Hash       string      `json:"hash"`
	Root       string      `json:"root"`
	Signatures []signature `json:"signatures"`
	Recovered  bool        `json:"recovered"`
}

type certifiedSeal struct {
	Frame       []byte      `json:"frame"`
	Certificate certificate `json:"certificate"`
}

type history struct {
	Genesis []byte          `json:"genesis"`
	Seals   []certifiedSeal `json:"seals"`
	// Signatures confirm a partition, in a link.
	Signatures []signature `json:"signatures"`
}

// segment is a descriptor with its id.
type segment struct {
	message
	id hash
}

// seal is the last block of a segment. Its hash is the id of its successor.
type seal struct {
	message
	height    uint64
	time      time.Time
	successor segment
}

// chain is a stream as far as its seals lead. The shards of last may sign next.
type chain struct {
	trust       Trust
	stream      hash
	genesis     message
	first, last segment
	seals       map[hash]seal // by the ids of their successors
	recoveries  []Recovery
	signed      []signature // all that were verified
}

func follow(h history, trust Trust) *chain {
	c := &chain{trust: trust, genesis: parse(h.Genesis), seals: map[hash]seal{}}
	c.stream = sum([]byte("catenary/genesis/1"), h.Genesis)
	c.first = segment{parse(c.genesis.one(fieldDescriptor)), c.stream}
	c.last = c.first
	for i := 0; i < len(h.Seals); i++ {
		sealed := c.last
		if len(h.Seals[i].Certificate.Signatures) == 0 { // a skip: the next seal's signatures cover this segment's id
			sealed = c.readSeal(h.Seals[i]).successor
			i++
			check(i < len(h.Seals), "a skip is unfinished")
			c.checkSkip(sealed, h.Seals[i].Certificate)
		}
		c.last = c.successor(sealed, h.Seals[i])
	}
	return c
}

func (c *chain) claim(r certificate, s segment) []byte {
	last, root := parseID(r.Hash), parseID(r.Root)
	return join(c.stream[:], s.id[:], u64(r.Epoch), u64(r.End), last[:], root[:])
}

// checkReceipt checks that a majority of the segment's shards has signed the certificate.
func (c *chain) checkReceipt(r certificate, s segment) {
	s.checkMajority(r.Signatures, []byte("catenary/durable/3"), c.claim(r, s))
	c.signed = append(c.signed, r.Signatures...)
}

func (c *chain) checkSkip(later segment, r certificate) {
	isLater := later.number(fieldNumber) > c.last.number(fieldNumber)
	check(isLater && c.stream.is(later.one(fieldStream)), "a skip leads back")
	check(later.hasSame(c.last, fieldLastRecovery) && !r.Recovered, "a skip hides a recovery")
	check(c.last.hasMajority(r.Signatures), "a skip leads to strangers")
}

// successor verifies a seal of the segment, and returns the segment that it names.
func (c *chain) successor(sealed segment, certified certifiedSeal) segment {
	s, r := c.readSeal(certified), certified.Certificate
	next := s.successor
	if !r.Recovered {
		c.checkReceipt(r, sealed)
	}
	check(c.stream.is(next.one(fieldStream)) && sealed.id.is(next.one(fieldPredecessor)) &&
		next.number(fieldNumber) == sealed.number(fieldNumber)+1, "a seal names no successor")
	check(r.Recovered == s.has(fieldRecovery), "a recovery isn't marked as one")
	if r.Recovered {
		c.recoveries = append(c.recoveries, c.recovery(sealed, s, r))
		return next
	}

	isNext := next.number(fieldBaseHeight) == s.height+1 && next.hasSame(sealed, fieldLastRecovery)
	check(isNext, "a seal skips heights without a recovery")
	// Of the changes that need votes, these decide what a proof can show.
	isCompaction := next.has(fieldCompacted) && !next.hasSame(sealed, fieldCompacted)
	if isCompaction || !maps.Equal(sealed.shards(), next.shards()) {
		var proposal []byte
		for _, f := range s.message {
			if slices.Contains([]uint64{1, 2, 6, 7}, f.number) {
				proposal = append(proposal, f.encoded...)
			}
		}
		voted := sum(proposal)
		sealed.checkMajority(signaturesIn(s.all(fieldVotes)), []byte("catenary/vote/1"), sealed.id[:], voted[:])
	}
	return next
}

// recovery checks that a recovery is accepted, by its id or by its key, and that it declares what it has lost.
func (c *chain) recovery(sealed segment, s seal, r certificate) Recovery {
	signed, fields := join([]byte("catenary/recovered/1"), c.claim(r, sealed)), parse(s.one(fieldRecovery))
	id, key := sum(signed).String(), string(fields.one(fieldSigner))
	if !slices.Contains(c.trust.recoveryIDs(), id) {
		checkf(slices.Contains(c.trust.RecoveryKeys, key), "it rests on the recovery %s, which isn't accepted", id)
		by := r.Signatures
		isByKey := len(by) == 1 && by[0].PeerID == key && by[0].Incarnation == strings.Repeat("0", 32)
		checkf(isByKey && hasSigned(key, signed, by[0].Signature), "the signature of %s is wrong", key)
	}

	next := s.successor
	base, cut, resumeAt := sealed.number(fieldBaseHeight), fields.number(fieldCut), next.number(fieldBaseHeight)
	check(base <= cut && cut <= s.height, "a recovery's cut is outside its segment")
	recorded := parse(next.one(fieldLastRecovery))
	gaps := parse(sealed.one(fieldLastRecovery)).number(fieldGaps) + resumeAt - s.height - 1
	check(resumeAt > s.height+1 && recorded.number(fieldRecoveryNumber) == next.number(fieldNumber) &&
		recorded.number(fieldGaps) == gaps, "a recovery doesn't record its gap")
	if fields.has(fieldReceipt) {
		c.checkLastReceipt(parse(fields.one(fieldReceipt)), sealed, cut)
	}
	return Recovery{id, cut, resumeAt, s.time, key}
}

func (c *chain) checkLastReceipt(receipt message, sealed segment, cut uint64) {
	stream, id, epoch, end := receipt.one(1), receipt.one(2), receipt.number(3), receipt.number(4)
	last, signatures, root, isRecovered := receipt.one(5), receipt.all(6), receipt.one(7), receipt.number(8) != 0
	isInside := c.stream.is(stream) && sealed.id.is(id) && sealed.number(fieldBaseHeight) < end && end <= cut
	check(isInside && !isRecovered, "a recovery's receipt is not of the blocks that it keeps")
	sealed.checkMajority(signaturesIn(signatures), []byte("catenary/durable/3"), stream, id, u64(epoch), u64(end), last, root)
}

// readSeal decodes a seal, if its certificate is about its frame.
func (c *chain) readSeal(certified certifiedSeal) seal {
	f, rest := take(certified.Frame, 132)
	data, _ := take(rest, uintOf(f[128:132]))
	dataHash, height := sum(data), uintOf(f[16:24])
	id := sum(dataHash[:], f[32:48], f[24:32], f[16:24], f[48:56], []byte{kindSeal, 0, 0, 0}, f[128:132], f[64:96])
	check(id == parseID(certified.Certificate.Hash) && height+1 == certified.Certificate.End, "a seal was changed")
	m := parse(data)
	c.seals[id] = seal{m, height, timeOf(f[24:31]), segment{parse(m.one(fieldSuccessor)), id}}
	return c.seals[id]
}

// checkStream checks that the chain is of the expected stream, or of a partition that its link ties to that stream. It
// returns the recoveries on which the link rests.
func (c *chain) checkStream(link *history) []Recovery {
	expected := parseID(c.trust.StreamID)
	if c.stream == expected {
		return nil
	}
	check(expected.is(c.genesis.one(fieldPartitionOf)) && link != nil, "it is of another stream")
	whole := follow(*link, c.trust)
	check(whole.stream == expected, "its link is of another stream")
	if len(link.Signatures) > 0 {
		whole.last.checkMajority(link.Signatures, []byte("catenary/partition/1"), c.stream[:])
	} else {
		check(whole.last.hasMajority(c.signed), "the stream's shards haven't confirmed the partition")
	}
	return whole.recoveries
}

func (s segment) hasSame(other segment, field uint64) bool {
	return bytes.Equal(s.one(field), other.one(field))
}

// shards returns the incarnations in hex, by peer id.
func (s segment) shards() map[string]string {
	shards := map[string]string{}
	for _, encoded := range s.all(fieldShards) {
		shard := parse(encoded)
		shards[string(shard.one(1))] = hex.EncodeToString(shard.one(2))
	}
	return shards
}

// hasMajority doesn't verify the signatures.
func (s segment) hasMajority(signatures []signature) bool {
	missing := s.shards()
	count := len(missing)
	for _, each := range signatures {
		delete(missing, each.PeerID)
	}
	return 2*len(missing) < count
}

// checkMajority checks that different shards have signed the text and their incarnation.
func (s segment) checkMajority(signatures []signature, text ...[]byte) {
	signers := map[string]bool{}
	for _, each := range signatures {
		signers[each.PeerID] = true
	}
	check(len(signers) == len(signatures) && s.hasMajority(signatures), "no majority has signed")
	shards := s.shards()
	for _, each := range signatures {
		incarnation, err := hex.DecodeString(each.Incarnation)
		check(err == nil && len(incarnation) == 16 && shards[each.PeerID] == each.Incarnation, "a signer is not a shard")
		check(hasSigned(each.PeerID, append(join(text...), incarnation...), each.Signature), "a signature is wrong")
	}
}

func signaturesIn(messages [][]byte) (signatures []signature) {
	for _, encoded := range messages {
		m := parse(encoded)
		signatures = append(signatures, signature{string(m.one(1)), hex.EncodeToString(m.one(2)), m.one(3)})
	}
	return signatures
}
