// Command follow prints the verified records of a stream as JSON. The login comes from CATENARY_USER and
// CATENARY_PASSWORD.
//
//	follow [--after TOKEN] [--follow] [--recovery-key PEER-ID] NAME STREAM-ID URL...
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"

	"catenary"
)

func main() {
	options := catenary.ReadOptions{User: os.Getenv("CATENARY_USER"), Password: os.Getenv("CATENARY_PASSWORD")}
	flag.StringVar(&options.After, "after", "", "the token of the last record that you have")
	flag.BoolVar(&options.Follow, "follow", false, "wait for new records")
	flag.DurationVar(&options.Timeout, "timeout", 0, "how long one request may wait")
	flag.DurationVar(&options.RetryFor, "retry", 0, "how long to try without progress")
	flag.Func("recovery-key", "accept the recoveries of this peer id", func(key string) error {
		options.RecoveryKeys = append(options.RecoveryKeys, key)
		return nil
	})
	flag.Parse()
	if flag.NArg() < 3 {
		log.Fatal("usage: follow [OPTION]... NAME STREAM-ID URL...")
	}
	options.Name, options.StreamID, options.URLs = flag.Arg(0), flag.Arg(1), flag.Args()[2:]

	for record, err := range catenary.Read(context.Background(), options) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s\n", record.AppendJSON(nil))
	}
}
