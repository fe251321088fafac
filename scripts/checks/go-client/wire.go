package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"example.com/client/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"
)

// Client knows the addresses of some nodes, and learns others from lookups.
type Client struct {
	host  host.Host
	nodes []string
}

// Failure is an error that a node has sent.
type Failure struct{ pb.Failure }

func (f *Failure) Error() string { return fmt.Sprintf("error %d: %s", f.Code, f.Message) }

var onRetry = func(error) {}

// retry repeats an attempt for 30 s. An attempt that took longer than 15 s has made progress.
func retry(attempt func(n int) error) error {
	for n, since := 0, time.Now(); ; n++ {
		began := time.Now()
		err := attempt(n)
		if time.Since(began) > 15*time.Second {
			since = time.Now()
		}
		var failure *Failure
		if err == nil || errors.As(err, &failure) && !failure.Retryable || time.Since(since) > 30*time.Second {
			return err
		}
		onRetry(err)
		time.Sleep(20 * time.Millisecond)
	}
}

type answer interface {
	proto.Message
	GetFailure() []byte
}

type wire struct {
	network.Stream
	reader *bufio.Reader
}

func (c *Client) open(node, name string) (*wire, error) {
	id, err := peer.Decode(node)
	if err != nil {
		return nil, err
	}
	// Without this, go-libp2p doesn't dial a restarted node for at least 5 s.
	ctx, cancel := context.WithTimeout(network.WithForceDirectDial(context.Background(), "retry"), 5*time.Second)
	defer cancel()
	stream, err := c.host.NewStream(ctx, id, protocol.ID("/catenary/"+name+"/1"))
	return &wire{stream, bufio.NewReader(stream)}, err
}

func (w *wire) send(message proto.Message) error {
	w.SetWriteDeadline(time.Now().Add(10 * time.Second))
	_, err := protodelim.MarshalTo(w, message)
	return err
}

func (w *wire) receive(message answer) error {
	w.SetReadDeadline(time.Now().Add(10 * time.Second))
	if err := protodelim.UnmarshalFrom(w.reader, message); err != nil || len(message.GetFailure()) == 0 {
		return err
	}
	failure := &Failure{}
	return errors.Join(proto.Unmarshal(message.GetFailure(), failure), failure)
}

// call sends a request to one node after the other, until one answers.
func (c *Client) call(name string, request proto.Message, response answer) error {
	return retry(func(n int) error {
		w, err := c.open(c.nodes[n%len(c.nodes)], name)
		if err != nil {
			return err
		}
		defer w.Close()
		return errors.Join(w.send(request), w.receive(response))
	})
}

func (c *Client) learn(address string) {
	if info, err := peer.AddrInfoFromString(address); err == nil {
		c.host.Peerstore().AddAddrs(info.ID, info.Addrs, 24*time.Hour)
	}
}

func (c *Client) lookup(key *pb.LookupKey) (*pb.LookupAnswer, error) {
	result := &pb.DirectoryResult{}
	err := c.call("directory", &pb.DirectoryCall{Call: &pb.DirectoryCall_Lookup{Lookup: &pb.LookupRequest{Key: key, Limit: 1}}}, result)
	for _, node := range append(result.GetLookup().GetPeers(), result.GetLookup().GetMaster()) {
		for _, address := range node.GetAddresses() {
			c.learn(address)
		}
	}
	return result.GetLookup(), err
}

// Create returns the id of a new stream.
func (c *Client) Create(name string, segmentBytes uint64) ([]byte, error) {
	request := &pb.CreateStreamRequest{Nonce: make([]byte, 16), Settings: &pb.Settings{
		Name: name, Replication: 3, SegmentBytes: segmentBytes, BatchBytesMax: 1 << 20, Durability: "sync",
	}}
	rand.Read(request.Nonce)
	result := &pb.AdminResult{}
	err := c.call("admin", &pb.AdminCall{Call: &pb.AdminCall_CreateStream{CreateStream: request}}, result)
	return result.GetCreateStream().GetStream(), err
}
