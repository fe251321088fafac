package catenary

import (
	"cmp"
	"errors"
	"fmt"
)

// ErrUnavailable is in the error of a read if no node has sent the next record in time, and no two agree on a reason.
var ErrUnavailable = errors.New("no node has sent the next record, and no two nodes agree on a reason")

// InvalidProofError reports a proof that is malformed or forged, is of another stream, doesn't continue a kept token,
// or rests on a recovery that isn't accepted.
type InvalidProofError struct {
	Problem string
}

func (e *InvalidProofError) Error() string { return "the proof is invalid: " + e.Problem }

// RefusedError reports that the nodes have refused a read. The status 410 means that records which the read needs were
// trimmed, compacted, or lost by a recovery.
type RefusedError struct {
	Status int
	// Title names the reason, such as TrimmedError.
	Title  string `json:"title"`
	Detail string `json:"detail"`
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("%s (status %d): %s", cmp.Or(e.Title, "the request was refused"), e.Status, e.Detail)
}

// check ends the verification unless the condition holds. Only call it below a deferred catchInvalid.
func check(condition bool, problem string) {
	if !condition {
		panic(&InvalidProofError{problem})
	}
}

func checkf(condition bool, format string, values ...any) {
	if !condition {
		panic(&InvalidProofError{fmt.Sprintf(format, values...)})
	}
}

// catchInvalid turns a failed check into an error, as the parsers of the standard library do.
func catchInvalid(err *error) {
	switch problem := recover().(type) {
	case nil:
	case *InvalidProofError:
		*err = problem
	default:
		panic(problem)
	}
}
