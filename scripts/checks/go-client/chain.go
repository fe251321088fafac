package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math/bits"
	"slices"

	"example.com/client/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"
)

var le = binary.LittleEndian
var errInvalid = errors.New("a node has sent an invalid chain")

type Block struct {
	Kind                      byte
	Height                    uint64
	Data, Prev, Hash, Segment []byte
}

func sum(parts ...[]byte) []byte { hash := sha256.Sum256(slices.Concat(parts...)); return hash[:] }
func u64(n uint64) []byte        { return le.AppendUint64(nil, n) }
func saltLength(length int) int  { return max(16, 32-length) }

// parse returns the blocks of whole frames, and checks each frame's chain. It rejects erased blocks.
func parse(frames []byte) (blocks []Block, err error) {
	defer func() {
		if recover() != nil { // a length is out of range
			err = errInvalid
		}
	}()
	for ; len(frames) > 0; frames = frames[le.Uint32(frames[8:]):] {
		kind, hash, sequence, rest := frames[4], frames[64:96], le.Uint64(frames[48:]), frames[128:le.Uint32(frames[8:])]
		for i := range uint64(le.Uint32(frames[12:])) {
			length, salt := rest[:4], 0
			if rest = rest[4:]; frames[5]&1 != 0 {
				sequence, rest = le.Uint64(rest), rest[8:]
			} else if i > 0 && sequence > 0 {
				sequence++
			}
			if kind == 1 {
				salt = saltLength(int(le.Uint32(length)))
			}
			salted := rest[:salt+int(le.Uint32(length))]
			block := Block{Kind: kind, Height: le.Uint64(frames[16:]) + i, Data: salted[salt:], Prev: hash}
			block.Hash = sum(sum(salted), frames[32:48], frames[24:32], u64(block.Height), u64(sequence), []byte{kind, 0, 0, 0}, length, hash)
			blocks, hash, rest = append(blocks, block), block.Hash, rest[len(salted):]
		}
		if string(frames[:4]) != "CTN2" || len(blocks) == 0 || !bytes.Equal(hash, frames[96:128]) {
			return nil, errInvalid
		}
	}
	return blocks, nil
}

// segment is a descriptor that was proven from the stream's id.
type segment struct {
	*pb.Descriptor
	stream, id []byte
}

// certified returns the receipt if a majority of the segment's shards has signed it.
func (s segment) certified(encoded []byte) *pb.Receipt {
	r, votes := &pb.Receipt{}, 0
	if proto.Unmarshal(encoded, r) != nil || len(r.Hash) != 32 {
		return nil
	}
	for _, shard := range s.Shards {
		signed := slices.Concat([]byte("catenary/durable/3"), s.stream, s.id, u64(r.Epoch), u64(r.End), r.Hash, r.Root, shard.Incarnation)
		id, _ := peer.Decode(shard.PeerId)
		key, err := id.ExtractPublicKey()
		if err == nil && slices.ContainsFunc(r.Signatures, func(v *pb.Signature) bool { ok, _ := key.Verify(signed, v.Signature); return ok }) {
			votes++
		}
	}
	if votes <= len(s.Shards)/2 {
		return nil
	}
	return r
}

// next returns the successor that a seal names. It has no shards if the stream is locked.
func (s segment) next(block Block) (segment, error) {
	seal, next := &pb.Seal{}, segment{&pb.Descriptor{}, s.stream, block.Hash}
	if block.Kind != 2 || proto.Unmarshal(block.Data, seal) != nil {
		return s, errInvalid
	}
	return next, proto.Unmarshal(seal.SuccessorBytes, next.Descriptor)
}

// anchored reports whether an anchor leads from a block to the receipt.
func (s segment) anchored(last Block, anchor *pb.ReadAnchor, r *pb.Receipt) bool {
	hash, end := last.Hash, last.Height+1
	for b := anchor.BlocksBytes; len(b) >= 67; b, end = b[67:], end+1 {
		hash = sum(b[35:67], b[:23], []byte{0}, u64(end), b[23:30], []byte{0, b[34], 0, 0, 0}, b[30:33], []byte{b[33] & 63}, hash)
	}
	if end == r.End && bytes.Equal(hash, r.Hash) {
		return true
	}
	index, lastLeaf := end/16-s.BaseHeight/16-1, r.End/16-s.BaseHeight/16-1
	hash = sum([]byte{0}, hash)
	for level, path := 0, anchor.Path; len(path) >= 32; level, path = level+1, path[32:] {
		if level < bits.Len64(index^lastLeaf) && index>>level&1 == 0 {
			hash = sum([]byte{1}, hash, path[:32])
		} else {
			hash = sum([]byte{1}, path[:32], hash)
		}
	}
	return bytes.Equal(hash, r.Root)
}
