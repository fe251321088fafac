// A client on go-libp2p, written from protocol.md, formats.md and the .proto files. `npm run check -- go` runs it.
// It is a check, not a library: it doesn't handle names, records, partitions, votes, erasures, trimming, compaction,
// recoveries or forgotten producers.
//
// Usage: client ADDRESS...
// Halfway through its bulk append it prints "kill PEER", so that the caller can kill the master.
package main

import (
	"bytes"
	"fmt"
	"log"
	"os"
	"path"
	"time"

	"example.com/client/pb"
	"github.com/libp2p/go-libp2p"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func main() {
	log.SetFlags(log.Lmicroseconds)
	onRetry = func(err error) { log.Printf("retrying: %.150q", err) }
	c := &Client{host: must(libp2p.New(libp2p.NoListenAddrs))}
	for _, address := range os.Args[1:] {
		c.learn(address)
		c.nodes = append(c.nodes, path.Base(address))
	}
	name := fmt.Sprint("go-", time.Now().UnixMilli())
	stream := must(c.Create(name, 4<<20))
	writer := c.Writer(stream)
	first := must(writer.Append([]byte("hello")))
	show := func(block Block) bool { log.Printf("%s %d: %s", name, block.Height, block.Data); return false }
	must(0, c.Read(stream, 0, 0, show))
	appended := make(chan any)
	time.AfterFunc(time.Second, func() { appended <- must(writer.Append([]byte("a second later"))) })
	must(0, c.Read(stream, 1, 5000, show))
	<-appended

	blocks := make([][]byte, 100_000)
	for i := range blocks {
		blocks[i] = fmt.Appendf(nil, "%0100d", i)
	}
	compare := func(what string, waitMs int) {
		count, began := 0, time.Now()
		must(0, c.Read(stream, 2, waitMs, func(block Block) bool {
			if !bytes.Equal(block.Data, blocks[count]) {
				log.Panicf("block %d is %s", count, block.Data)
			}
			if count++; waitMs < 0 && count == len(blocks)/4 {
				fmt.Println("kill", must(c.lookup(&pb.LookupKey{Key: &pb.LookupKey_Stream{Stream: stream}})).Master.GetPeerId())
			}
			return waitMs == 0 || count < len(blocks)
		}))
		log.Printf("%s %d of %d blocks in %v", what, count, len(blocks), time.Since(began))
		if count != len(blocks) {
			log.Panic("blocks are missing")
		}
	}
	followed := make(chan any)
	go func() { compare("followed", -1); close(followed) }()
	began := time.Now()
	last := must(writer.Append(blocks...))
	log.Printf("appended %d blocks in %v", len(blocks), time.Since(began))
	<-followed
	compare("polled", 0)
	show(must(c.Fetch(first.Segment, first.LastHash)))
	show(must(c.Fetch(last.Segment, last.LastHash)))
}
