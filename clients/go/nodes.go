package catenary

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
)

const (
	// A node that has failed is avoided for a time that doubles with each failure.
	avoidMin, avoidMax = 100 * time.Millisecond, time.Minute
	// pauseMax is the longest wait before a request, if only avoided nodes are left.
	pauseMax = time.Second
)

// node has what a read knows about one URL.
type node struct {
	url          string
	avoidedUntil time.Time
	avoidedFor   time.Duration

	// what the node has answered for the present position
	claim   *claim
	problem string
	// what it has claimed earlier: its first height, the tokens of its latest erased records, and that it had no more
	start    uint64
	erased   map[string]bool
	hasEnded bool
}

// nodes take turns, so that a slow or silent node can only delay a reader.
type nodes []*node

func newNodes(urls []string) (all nodes, err error) {
	for _, text := range urls {
		parsed, err := url.Parse(text)
		if strings.Contains(text, "@") {
			return nil, errors.New("a URL contains a login, which errors would show. Pass it as User and Password instead")
		}
		if err != nil || parsed.Scheme != "http" && parsed.Scheme != "https" || parsed.Host == "" || parsed.RawQuery != "" {
			return nil, fmt.Errorf("%q is not the URL of a node's HTTP API. Pass one like https://log.example:4437", text)
		}
		text = strings.TrimRight(text, "/")
		if all.count(func(n *node) bool { return n.url == text }) == 0 {
			all = append(all, &node{url: text})
		}
	}
	if all == nil {
		return nil, errors.New("the list of URLs is empty. Pass the URL of at least one node's HTTP API")
	}
	return all, nil
}

// choose returns the next node that isn't excluded, and how long to wait before the request.
func (all nodes) choose(now time.Time, isExcluded func(*node) bool) (*node, time.Duration) {
	wait := func(n *node) time.Duration { return max(0, n.avoidedUntil.Sub(now)) }
	chosen := -1
	for i, n := range all {
		if !isExcluded(n) && (chosen < 0 || wait(n) < wait(all[chosen])) {
			chosen = i
		}
	}
	n := all[chosen]
	copy(all[chosen:], all[chosen+1:])
	all[len(all)-1] = n
	return n, min(wait(n), pauseMax)
}

func (all nodes) count(matches func(*node) bool) (count int) {
	for _, n := range all {
		if matches(n) {
			count++
		}
	}
	return count
}

// agree reports whether two nodes match, or the only one.
func (all nodes) agree(matches func(*node) bool) bool { return all.count(matches) >= min(2, len(all)) }

func (all nodes) some(matches func(*node) bool) bool { return slices.ContainsFunc(all, matches) }

func (n *node) hasClaim() bool { return n.claim != nil }

func (n *node) wasAsked() bool { return n.problem != "" }

func (n *node) avoid(now time.Time) {
	n.avoidedFor = min(max(2*n.avoidedFor, avoidMin), avoidMax)
	n.avoidedUntil = now.Add(n.avoidedFor)
}

func (n *node) hasServed() { n.avoidedUntil, n.avoidedFor = time.Time{}, 0 }
