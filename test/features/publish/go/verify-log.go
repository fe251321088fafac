// Verifies a published log with the packages of Go's checksum database. The arguments are the log's public key, its
// directory, and an older checkpoint of the log.
package main

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

func check(err error) {
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

func main() {
	verifier, err := note.NewVerifier(os.Args[1])
	check(err)
	var trees []tlog.Tree
	for _, path := range []string{os.Args[3], filepath.Join(os.Args[2], "checkpoint")} {
		text, err := os.ReadFile(path)
		check(err)
		signed, err := note.Open(text, note.VerifierList(verifier))
		check(err)
		var origin, root string
		var tree tlog.Tree
		_, err = fmt.Sscanf(signed.Text, "%s\n%d\n%s\n", &origin, &tree.N, &root)
		check(err)
		tree.Hash, err = tlog.ParseHash(root)
		check(err)
		trees = append(trees, tree)
	}

	var hashes []tlog.Hash
	stored := tlog.HashReaderFunc(func(indexes []int64) ([]tlog.Hash, error) {
		found := make([]tlog.Hash, len(indexes))
		for i, index := range indexes {
			found[i] = hashes[index]
		}
		return found, nil
	})
	size := trees[1].N
	for first := int64(0); first < size; first += 256 {
		path := filepath.Join(os.Args[2], fmt.Sprintf("tile/entries/%03d", first/256))
		if size-first < 256 {
			path += fmt.Sprintf(".p/%d", size-first)
		}
		bundle, err := os.ReadFile(path)
		check(err)
		for at := int64(0); at < int64(len(bundle))/34; at++ {
			added, err := tlog.StoredHashes(first+at, bundle[at*34+2:at*34+34], stored)
			check(err)
			hashes = append(hashes, added...)
		}
	}

	for _, tree := range trees {
		root, err := tlog.TreeHash(tree.N, stored)
		check(err)
		if root != tree.Hash {
			check(fmt.Errorf("the root over %d entries is %s, not %s", tree.N, root, tree.Hash))
		}
		fmt.Printf("verified %d entries\n", tree.N)
	}
	proof, err := tlog.ProveTree(trees[1].N, trees[0].N, stored)
	check(err)
	check(tlog.CheckTree(proof, trees[1].N, trees[1].Hash, trees[0].N, trees[0].Hash))
}
