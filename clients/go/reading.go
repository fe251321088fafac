package catenary

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// heightsPerRequest is what one request asks for. After them, the next node has its turn.
	heightsPerRequest = 65_536
	// pollMin is the least time between two polls, so that a node which doesn't wait causes no busy loop.
	pollMin = 250 * time.Millisecond
)

// claim is what a node has answered instead of the next record. Claims of one kind confirm each other.
type claim struct {
	kind, text string
	err        error
}

var (
	claimEnd    = &claim{kind: "end", text: "it has no further records"}
	claimLocked = &claim{kind: "locked", text: "it reports that the stream is locked"}
)

// reading chooses the requests of one read, verifies the responses, and weighs the nodes' claims. It does no I/O.
//
// A proof that verifies and continues the reader's position counts, whichever node has sent it. Anything else is a claim
// of one node: a refusal, the end of the stream, the start of a trimmed stream, and the mark "erased". A claim only
// counts once a second node has made it, unless the reader has a single URL.
type reading struct {
	ReadOptions
	nodes        nodes
	position     *position
	reported     []Recovery
	stalledSince time.Time
	isDisputed   bool // stays true while nodes that disagree are asked again
	isFinished   bool
	failure      error

	// the present attempt
	node               *node
	heights            uint64
	beganAt, notBefore time.Time
}

// nextAttempt chooses a node, and returns how long to wait. It returns an error if the read can't continue.
func (r *reading) nextAttempt(now time.Time) (time.Duration, error) {
	if err := r.stuckError(now); err != nil {
		return 0, err
	}
	if r.nodes.count((*node).hasClaim) == len(r.nodes) { // The nodes disagree, so all are asked again.
		for _, n := range r.nodes {
			n.claim = nil
		}
		r.notBefore = now.Add(pollMin)
	}
	isExcluded := (*node).hasClaim
	if r.isLate(now) {
		isExcluded = (*node).wasAsked
	}
	chosen, pause := r.nodes.choose(now, isExcluded)
	pause = max(pause, r.notBefore.Sub(now))
	r.node, r.heights, r.beganAt = chosen, 0, now.Add(pause)
	return pause, nil
}

func (r *reading) query() string {
	from := "start"
	if r.position != nil {
		from = strconv.FormatUint(r.position.height, 10)
	} else if r.After != "" {
		from = r.After
	}
	query := fmt.Sprintf("from=%s&limit=%d", from, heightsPerRequest)
	if r.Follow {
		return query + "&live=long-poll"
	}
	return query
}

// received returns the records of a proof. Close the response once the node has a claim.
func (r *reading) received(proof []byte, now time.Time) []Record {
	records, err := r.accept(proof, now)
	if err != nil {
		r.reject(err, now)
	}
	return records
}

// completed notes that the body of a response has ended.
func (r *reading) completed(now time.Time) {
	if r.heights == 0 {
		r.failed("its response is cut off", now)
		return
	}
	r.node.hasServed()
	if !r.Follow && r.heights < heightsPerRequest {
		r.reachedEnd(claimEnd, now)
	}
}

// wasEmpty notes a response with the status 204.
func (r *reading) wasEmpty(isLocked bool, now time.Time) {
	if r.position == nil && r.After != "" {
		r.reject(&InvalidProofError{"it lacks the record of the token"}, now)
		return
	}
	r.node.hasServed()
	if isLocked {
		r.reachedEnd(claimLocked, now)
	} else {
		r.reachedEnd(claimEnd, now)
	}
}

func (r *reading) refused(refusal *RefusedError, now time.Time) {
	// A proxy reports a dead node with 502 or 504.
	if status := refusal.Status; status == http.StatusRequestTimeout || status == http.StatusTooManyRequests || status >= 500 {
		r.failed(refusal.Error(), now)
		return
	}
	r.node.avoid(now)
	r.claim(&claim{fmt.Sprint("status ", refusal.Status), refusal.Error(), refusal}, now)
}

func (r *reading) failed(problem string, now time.Time) {
	r.Logger.Debug("a read has failed", "stream", r.Name, "url", r.node.url, "problem", problem)
	r.node.avoid(now)
	r.stall(problem, now)
}

func (r *reading) reject(err error, now time.Time) {
	r.Logger.Warn("a node's proof is invalid", "stream", r.Name, "url", r.node.url, "error", err)
	r.node.avoid(now)
	r.claim(&claim{"invalid", err.Error(), fmt.Errorf("reading %s at %s: %w", r.Name, r.node.url, err)}, now)
}

func (r *reading) accept(proof []byte, now time.Time) (_ []Record, err error) {
	p, err := Verify(proof, r.Trust)
	if err != nil {
		return nil, err
	}
	defer catchInvalid(&err)
	p.checkIsRange()
	r.checkPartition(p)
	p.checkHasData()
	records := p.Records
	var last *Record
	if r.position != nil {
		r.position.checkNext(p)
		last = r.position.lastRecord
	} else if r.After != "" {
		check(p.tokenOf(p.hashes[0]) == r.After, "it doesn't begin with the token's record")
		if len(records) > 0 && records[0].Height == p.From {
			last, records = new(records[0]), records[1:]
		}
	} else if !r.acceptsStart(p, now) {
		return nil, nil
	}

	count, end := r.countConfirmed(records), p.To
	if count < len(records) {
		end = records[count].Height
	}
	if count > 0 {
		last = new(records[count-1])
	}
	if end > p.From || r.position == nil {
		r.advance(positionAfter(p, end, last), p)
	}
	r.heights += p.nextHeight - p.From
	if end < p.To {
		r.claim(&claim{kind: "erased", text: fmt.Sprintf("it marks the record at height %d as erased", end)}, now)
	}
	return records[:count], nil
}

// The stream's id also covers its other partitions, so a node could serve one of those.
func (r *reading) checkPartition(p *Proven) {
	count, number := p.settings.number(fieldPartitions), p.settings.number(fieldPartition)
	_, wanted, isPartition := strings.Cut(r.Name, "/")
	checkf(isPartition || count <= 1, "the stream has %d partitions. Read each of them, as %s/0", count, r.Name)
	check(!isPartition || wanted == strconv.FormatUint(number, 10), "it is of another partition")
}

// A later start than height 0 counts if another node has no earlier record either.
func (r *reading) acceptsStart(p *Proven, now time.Time) bool {
	if p.From == 0 {
		check(p.previous == p.partition, "it doesn't begin with the stream's first record")
		return true
	}
	r.node.start = p.From
	start := &claim{kind: "start", text: fmt.Sprint("it begins at height ", p.From)}
	if !r.nodes.agree(func(n *node) bool { return n.start >= p.From }) {
		r.claim(start, now)
		return false
	}
	if p.settings.has(fieldCompact) || p.segment.has(fieldCompacted) {
		const format = "the records of %s below height %d have no chain to verify. Read after a later record's token"
		r.failure = &RefusedError{http.StatusGone, "CompactedError", fmt.Sprintf(format, r.Name, p.From)}
		r.claim(start, now)
		return false
	}
	return true
}

// countConfirmed returns the number of records before the first mark "erased" that no other node has shown.
func (r *reading) countConfirmed(records []Record) int {
	r.node.erased = map[string]bool{}
	for i := range records {
		if records[i].Erased {
			r.node.erased[records[i].Token] = true
		}
	}
	for i := range records {
		if records[i].Erased && !r.nodes.agree(func(n *node) bool { return n.erased[records[i].Token] }) {
			return i
		}
	}
	return len(records)
}

func (r *reading) advance(to *position, p *Proven) {
	for _, recovery := range p.Recoveries {
		if !slices.Contains(r.reported, recovery) {
			r.reported = append(r.reported, recovery)
			r.OnRecovery(recovery)
		}
	}
	r.position = to
	r.forgetClaims()
}

func (r *reading) reachedEnd(c *claim, now time.Time) {
	if !r.Follow || c == claimLocked {
		// A node that has had no more records at any time during the read has confirmed all earlier ones.
		r.node.hasEnded = true
		r.isFinished = r.nodes.agree(func(n *node) bool { return n.hasEnded })
		r.claim(c, now)
		return
	}
	r.notBefore = r.beganAt.Add(pollMin)
	// Waiting is harmless, so it needs no confirmation unless another node contradicts it.
	if r.isDisputed && !r.nodes.some(func(n *node) bool { return n.claim == claimEnd }) {
		r.claim(claimEnd, now)
	} else {
		r.forgetClaims()
	}
}

func (r *reading) claim(c *claim, now time.Time) {
	r.node.claim, r.isDisputed = c, true
	r.stall(c.text, now)
}

func (r *reading) stall(problem string, now time.Time) {
	r.node.problem = problem
	if r.stalledSince.IsZero() {
		r.stalledSince = now
	}
}

func (r *reading) forgetClaims() {
	for _, n := range r.nodes {
		n.claim, n.problem = nil, ""
	}
	r.stalledSince, r.isDisputed = time.Time{}, false
}

func (r *reading) isLate(now time.Time) bool {
	return !r.stalledSince.IsZero() && now.Sub(r.stalledSince) >= r.RetryFor
}

// Every node gets a chance to send the next record before the read fails.
func (r *reading) stuckError(now time.Time) error {
	if r.failure != nil || r.nodes.count((*node).wasAsked) < len(r.nodes) {
		return r.failure
	}
	var problems []string
	for _, n := range r.nodes {
		agrees := func(other *node) bool { return other.hasClaim() && other.claim.kind == n.claim.kind }
		if n.hasClaim() && n.claim.err != nil && r.nodes.agree(agrees) {
			return n.claim.err
		}
		problems = append(problems, n.url+": "+n.problem)
	}
	if !r.isLate(now) {
		return nil
	}
	const format = "the read of %s can't continue, because %w (%s). Check these nodes, and read again after your last token"
	return fmt.Errorf(format, r.Name, ErrUnavailable, strings.Join(problems, "; "))
}
