package catenary

import (
	"cmp"
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"
	"unicode"
)

const (
	// longPoll is how long a node may wait for a record.
	longPoll = 15 * time.Second
	// A node can send any text, and an error ends up in logs.
	errorBytesMax, detailLengthMax = 64 << 10, 1000
)

var (
	namePattern = regexp.MustCompile(`^[^/]+(/(0|[1-9][0-9]*))?$`)
	errTimeout  = errors.New("it hasn't answered in time")
)

// ReadOptions describes a read. URLs, Name and StreamID are required.
type ReadOptions struct {
	// URLs has the HTTP APIs of the nodes. Each must be another node.
	URLs []string
	// Name is a stream, or a partition such as orders/3.
	Name string
	Trust
	// After is the token of the last record that you have. By default, the read begins at the first remaining record.
	After string
	// Follow waits for new records, until the stream is locked.
	Follow bool
	// User and Password, or else BearerToken, are the login.
	User, Password, BearerToken string
	// OnRecovery is called once for each accepted recovery, before the records that rest on it. By default, it logs a
	// warning.
	OnRecovery func(Recovery)
	// Timeout is how long one request may wait for a node in total, by default 30 s. A long poll gets 15 s more.
	Timeout time.Duration
	// RetryFor is how long the read continues to try without progress, by default a minute.
	RetryFor time.Duration
	// Transport is for a private certificate authority, or a client certificate. The default is http.DefaultTransport.
	Transport http.RoundTripper
	// Logger gets a warning for each invalid proof. The default is slog.Default().
	Logger *slog.Logger
}

// Read yields every record after a token, verified and in order. Erased records have the mark Erased.
//
// Instead of skipping a record, it yields one error and ends: a *RefusedError, an *InvalidProofError, ErrUnavailable,
// or the error of the context.
func Read(ctx context.Context, options ReadOptions) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		r, err := newReading(options)
		for err == nil && !r.isFinished {
			if err = r.waitForTurn(ctx); err != nil {
				break
			}
			for records := range r.attempt(ctx) {
				for _, record := range records {
					if !yield(record, nil) {
						return
					}
				}
			}
			err = ctx.Err()
		}
		if err != nil {
			yield(Record{}, err)
		}
	}
}

func newReading(o ReadOptions) (*reading, error) {
	switch {
	case !namePattern.MatchString(o.Name):
		return nil, fmt.Errorf("%q is not a stream's name. Pass one like orders, or orders/3 for a partition", o.Name)
	case o.After != "" && !isToken(o.After):
		return nil, fmt.Errorf("the option After has %q. Pass a record's token", o.After)
	case (o.User == "") != (o.Password == "") || o.User != "" && o.BearerToken != "":
		return nil, errors.New("the login is incomplete or ambiguous. Pass either User and Password, or BearerToken")
	case o.Timeout < 0 || o.RetryFor < 0:
		return nil, errors.New("the options Timeout and RetryFor can't be negative")
	}
	o.Timeout, o.RetryFor = cmp.Or(o.Timeout, 30*time.Second), cmp.Or(o.RetryFor, time.Minute)
	o.Logger = cmp.Or(o.Logger, slog.Default())
	if o.Transport == nil {
		o.Transport = http.DefaultTransport
	}
	if o.OnRecovery == nil {
		o.OnRecovery = func(recovery Recovery) { o.Logger.Warn(recovery.String()) }
	}
	all, err := newNodes(o.URLs)
	return &reading{ReadOptions: o, nodes: all}, cmp.Or(err, o.Validate())
}

func (r *reading) waitForTurn(ctx context.Context) error {
	pause, err := r.nextAttempt(time.Now())
	if err != nil {
		return err
	}
	select {
	case <-time.After(pause):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// attempt sends one request, and yields the records of each proof.
func (r *reading) attempt(ctx context.Context) iter.Seq[[]Record] {
	return func(yield func([]Record) bool) {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		// All waits share one budget, so a node can't hold the reader with a trickle. The caller's time doesn't count.
		deadline := time.Now().Add(r.Timeout)
		if r.Follow {
			deadline = deadline.Add(longPoll)
		}
		timer := time.AfterFunc(time.Until(deadline), func() { cancel(errTimeout) })
		defer timer.Stop()

		response, err := r.send(ctx)
		if err != nil {
			r.failed(printable(err.Error()), time.Now())
			return
		}
		defer response.Body.Close()
		if response.StatusCode == http.StatusNoContent {
			r.wasEmpty(response.Header.Get("Stream-Closed") == "true", time.Now())
			return
		}
		if response.StatusCode != http.StatusOK {
			r.refused(refusalOf(response), time.Now())
			return
		}

		for proof, err := range Proofs(response.Body) {
			if _, isLie := errors.AsType[*InvalidProofError](err); isLie && err != errCutOff {
				r.reject(err, time.Now())
				return
			} else if err != nil {
				r.failed(printable(err.Error()), time.Now())
				return
			}
			timer.Stop()
			pausedAt := time.Now()
			if !yield(r.received(proof, pausedAt)) || r.node.hasClaim() {
				return
			}
			deadline = deadline.Add(time.Since(pausedAt))
			timer.Reset(time.Until(deadline))
		}
		r.completed(time.Now())
	}
}

// send follows no redirect, with which a node could pass itself off as another one.
func (r *reading) send(ctx context.Context) (*http.Response, error) {
	address := r.node.url + "/v1/proofs/" + url.PathEscape(r.Name) + "?" + r.query()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept-Encoding", "identity")
	if r.User != "" {
		request.SetBasicAuth(r.User, r.Password)
	} else if r.BearerToken != "" {
		request.Header.Set("Authorization", "Bearer "+r.BearerToken)
	}
	return r.Transport.RoundTrip(request)
}

// refusalOf decodes a response of the type application/problem+json, or any other error page.
func refusalOf(response *http.Response) *RefusedError {
	var problem RefusedError
	body, err := io.ReadAll(io.LimitReader(response.Body, errorBytesMax))
	if err != nil || json.Unmarshal(body, &problem) != nil || problem.Detail == "" {
		problem.Detail = cmp.Or(string(body), "the response has no reason. Check the name and the login")
	}
	return &RefusedError{response.StatusCode, printable(problem.Title), printable(problem.Detail)}
}

func printable(text string) string {
	return strings.Map(func(letter rune) rune {
		if unicode.IsPrint(letter) {
			return letter
		}
		return ' '
	}, text[:min(len(text), detailLengthMax)])
}
