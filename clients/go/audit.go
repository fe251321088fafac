package catenary

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
)

// Audit follows the chain through consecutive proofs. Nothing is established until Finish has succeeded.
type Audit struct {
	trust           Trust
	missing         []keptToken
	found, gaps     []uint64 // the heights of the given tokens, and those after recoveries
	recoveries      []Recovery
	last            *Proven
	lastRecord      *Record
	from            uint64
	records, erased int
}

// keptToken ends with the hash of its record. An id is the hash before a partition's first record.
type keptToken struct {
	text string
	hash hash
}

// NewAudit begins the audit of a file that must contain the record of each token. In the first audit, pass the id of
// the stream, or of its partition, instead of an earlier token.
func NewAudit(trust Trust, tokens ...string) (*Audit, error) {
	if len(tokens) == 0 {
		return nil, fmt.Errorf("an audit needs a kept token. In the first audit, pass the id of the stream instead")
	}
	a := &Audit{trust: trust}
	for i, token := range tokens {
		if !isToken(token) && !idPattern.MatchString(token) {
			return nil, fmt.Errorf("expected a token or an id, but got %q", token)
		}
		if !slices.Contains(tokens[:i], token) {
			a.missing = append(a.missing, keptToken{token, parseID(token[len(token)-53:])})
		}
	}
	return a, trust.Validate()
}

// Add verifies the next proof, and returns its records, including the erased ones.
func (a *Audit) Add(proof []byte) (_ []Record, err error) {
	p, err := Verify(proof, a.trust)
	if err != nil {
		return nil, err
	}
	defer catchInvalid(&err)
	p.checkIsRange()
	if last := a.last; last == nil {
		a.from = p.From
		// The hash before the file doesn't count for a token, because any new history could claim to follow it.
		if p.From == 0 && p.previous == p.partition {
			a.missing = slices.DeleteFunc(a.missing, func(t keptToken) bool { return t.hash == p.partition })
		}
	} else {
		checkf(p.partition == last.partition, "it goes on with another partition after height %d", last.To-1)
		checkf(p.From == last.nextHeight, "it goes on at height %d, instead of %d", p.From, last.nextHeight)
		checkf(p.previous == last.hashes[len(last.hashes)-1], "it continues another history from height %d on", p.From)
		if p.From > last.To {
			a.gaps = append(a.gaps, p.From)
		}
	}
	p.checkNotLost(a.lastRecord)
	p.checkHasData()

	a.missing = slices.DeleteFunc(a.missing, func(t keptToken) bool {
		// The token's segment ties the chain to the genesis, which decides how the records are decoded.
		index := slices.Index(p.hashes, t.hash)
		if index < 0 || !strings.HasSuffix(p.tokenOf(t.hash), t.text) {
			return false
		}
		a.found = append(a.found, p.From+uint64(index))
		return true
	})
	a.count(p)
	return p.Records, nil
}

func (a *Audit) count(p *Proven) {
	a.last = p
	for _, recovery := range p.Recoveries {
		if !slices.Contains(a.recoveries, recovery) {
			a.recoveries = append(a.recoveries, recovery)
		}
	}
	for i := range p.Records {
		if p.Records[i].Erased {
			a.erased++
		} else {
			a.records++
		}
	}
	if len(p.Records) > 0 {
		a.lastRecord = new(p.Records[len(p.Records)-1])
	}
}

// Finish checks that the file had every token. It returns lines that say what was checked, and what wasn't.
func (a *Audit) Finish() (lines []string, err error) {
	defer catchInvalid(&err)
	check(a.last != nil, "it is empty")
	var missing, found []string
	for _, token := range a.missing {
		missing = append(missing, token.text)
	}
	checkf(missing == nil, "its heights %d to %d lack %s. Either the history was changed, or the file is too short",
		a.from, a.last.To-1, strings.Join(missing, ", "))

	add := func(format string, values ...any) { lines = append(lines, fmt.Sprintf(format, values...)) }
	add("valid: heights %d to %d, %d with data, %d marked as erased", a.from, a.last.To-1, a.records, a.erased)
	for _, recovery := range a.recoveries {
		add("%s", recovery)
	}
	unfixed := a.from
	for _, height := range slices.Sorted(slices.Values(a.found)) {
		found, unfixed = append(found, fmt.Sprint(height)), height+1
	}
	if found != nil {
		add("nothing up to a given token was rewritten since you got it. Their heights: %s", strings.Join(found, ", "))
	}
	if a.from > 0 {
		add("not checked: the records below height %d", a.from)
	}
	if a.erased > 0 {
		add("not checked: the marks of erased records. Compare their heights with your list of erasures")
	}
	for _, height := range a.gaps {
		add("not checked: records that a recovery may have lost before height %d", height)
	}
	if a.last.settings.number(fieldPartitions) > 1 {
		add("not checked: the other partitions. This is %s", a.last.partition)
	}
	if a.lastRecord != nil && unfixed <= a.lastRecord.Height {
		add("not checked: whether records from height %d on were rewritten", unfixed)
	}
	// The file doesn't show partitions that were added after its last record.
	add("not checked: whether later records or other partitions exist, and whether every event was recorded")
	if a.lastRecord == nil {
		add("there is no record, so keep your earlier token")
	} else {
		add("token to keep: %s", a.lastRecord.Token)
	}
	return lines, nil
}

func (p *Proven) checkIsRange() {
	check(!p.isCompacted, "it has a compacted record, which is in no chain")
	check(len(p.hashes) > 0, "one of its proofs has no blocks")
}

func (p *Proven) checkHasData() {
	if len(p.LeftOut) > 0 {
		checkf(false, "it leaves out the record at height %d", p.LeftOut[0])
	}
}

// checkNotLost rejects a chain that has a record which one of its own recoveries declares lost.
func (p *Proven) checkNotLost(earlier *Record) {
	if earlier != nil {
		checkf(!p.hasLost(earlier.Height), "a recovery has lost the record at height %d", earlier.Height)
	}
}

// errCutOff is a lie in a file, but only a failure in a response.
var errCutOff = &InvalidProofError{"its last proof is cut off"}

// Proofs splits a file after each line that is only a closing brace. Each proof is valid until the next one is read.
func Proofs(file io.Reader) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		lines := bufio.NewReaderSize(file, 64<<10)
		var proof []byte
		for {
			part, err := lines.ReadSlice('\n')
			isWholeLine := len(proof) == 0 || proof[len(proof)-1] == '\n'
			proof = append(proof, part...)
			if len(proof) > ProofBytesMax {
				yield(nil, &InvalidProofError{"one of its proofs has no end"})
				return
			}
			if err == bufio.ErrBufferFull {
				continue
			}
			if isWholeLine && string(bytes.TrimRight(part, "\r\n")) == "}" {
				if !yield(proof, nil) {
					return
				}
				proof = proof[:0]
			}
			if err == io.EOF && len(bytes.TrimSpace(proof)) > 0 {
				err = errCutOff
			}
			if err != nil {
				if err != io.EOF {
					yield(nil, err)
				}
				return
			}
		}
	}
}
