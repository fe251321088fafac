package catenary

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"math/big"
	"regexp"
	"strings"
)

// A seal or a genesis has a few kilobytes. The limit bounds the memory that a forged one takes.
const messageBytesMax = 1 << 20

// The numbers of the fields in descriptor.proto, with a line for each message.
const (
	fieldStream, fieldNumber, fieldPredecessor, fieldBaseHeight, fieldShards    = 1, 2, 3, 4, 8
	fieldSettings, fieldLastRecovery, fieldCompacted                            = 10, 13, 14
	fieldSuccessor, fieldProducersHash, fieldRecovery, fieldVotes, fieldDataEnd = 2, 3, 4, 5, 7
	fieldDescriptor, fieldPartitionOf                                           = 1, 6
	fieldContent, fieldPartitions, fieldPartition, fieldCompact                 = 10, 12, 13, 15
	fieldCompanion, fieldPlanHeight, fieldManifestHeight, fieldPlanHash         = 1, 2, 3, 14
	fieldSigner, fieldCut, fieldReceipt                                         = 1, 2, 3
	fieldRecoveryNumber, fieldGaps                                              = 1, 2
)

var (
	idPattern     = regexp.MustCompile(`^b[a-z2-7]{52}$`)
	peerIDPattern = regexp.MustCompile(`^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$`)
	idEncoding    = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)
)

// hash is a SHA-256. Each id is one.
type hash [sha256.Size]byte

func parseID(text string) hash {
	check(idPattern.MatchString(text), "an id is malformed")
	data, err := idEncoding.DecodeString(text[1:])
	check(err == nil, "an id is malformed")
	return hash(data)
}

func (h hash) String() string { return "b" + idEncoding.EncodeToString(h[:]) }

func (h hash) is(data []byte) bool { return bytes.Equal(h[:], data) }

func isToken(text string) bool {
	segment, block, _ := strings.Cut(text, ".")
	return idPattern.MatchString(segment) && idPattern.MatchString(block)
}

func hasSigned(peerID string, text, signature []byte) bool {
	if !peerIDPattern.MatchString(peerID) {
		return false
	}
	number := new(big.Int)
	for _, digit := range peerID {
		value := strings.IndexRune("123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz", digit)
		number.Mul(number, big.NewInt(58)).Add(number, big.NewInt(int64(value)))
	}
	key, isEd25519 := bytes.CutPrefix(number.FillBytes(make([]byte, 38)), []byte{0, 0x24, 8, 1, 0x12, 0x20})
	return isEd25519 && ed25519.Verify(key, text, signature)
}

// message is a protobuf message. The value of a number is its 8 bytes.
type message []field

type field struct {
	number         uint64
	value, encoded []byte
}

func parse(data []byte) (m message) {
	check(len(data) <= messageBytesMax, "a message is too large")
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

func (m message) all(number uint64) (values [][]byte) {
	for _, f := range m {
		if f.number == number {
			values = append(values, f.value)
		}
	}
	return values
}

// one returns nil if the field is absent.
func (m message) one(number uint64) []byte {
	values := m.all(number)
	if len(values) == 0 {
		return nil
	}
	check(len(values) == 1, "a field is repeated")
	return values[0]
}

func (m message) has(number uint64) bool { return m.one(number) != nil }

func (m message) number(number uint64) uint64 { return uintOf(m.one(number)) }

func varint(data []byte) (uint64, []byte) {
	value, size := binary.Uvarint(data)
	check(size > 0, "a number is incomplete")
	return value, data[size:]
}

// take limits the first part's capacity, so that appending to it can't overwrite the rest.
func take(data []byte, count uint64) (first, rest []byte) {
	check(count <= uint64(len(data)), "it is incomplete")
	return data[:count:count], data[count:]
}

func join(parts ...[]byte) []byte { return bytes.Join(parts, nil) }

func sum(parts ...[]byte) hash { return sha256.Sum256(join(parts...)) }

func u64(n uint64) []byte { return binary.LittleEndian.AppendUint64(nil, n) }

func uintOf(data []byte) uint64 {
	var padded [8]byte
	copy(padded[:], data)
	return binary.LittleEndian.Uint64(padded[:])
}
