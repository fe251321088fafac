package catenary

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// fakeNodes always gives the same answer for a host: a status, or a vector's proofs from the requested height on.
type fakeNodes struct {
	answers  map[string]string
	vectors  map[string]vector
	requests int
}

func (f *fakeNodes) RoundTrip(request *http.Request) (*http.Response, error) {
	f.requests++
	answer, body := f.answers[request.URL.Host], ""
	status, err := strconv.Atoi(answer)
	if err != nil {
		status = http.StatusNoContent
		from, _ := strconv.ParseUint(request.URL.Query().Get("from"), 10, 64) // 0 for a token
		for proof := range Proofs(strings.NewReader(f.vectors[answer].Proof)) {
			var file proofFile
			if json.Unmarshal(proof, &file) == nil && file.To > from {
				status, body = http.StatusOK, body+string(proof)
			}
		}
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func TestRead(t *testing.T) {
	vectors := readVectors(t)
	const honest, later = "an honest range", "a range that begins later"
	const erased, unconfirmed = "a range with a record that is marked as erased", "^the read .* no two nodes agree"
	records, _, _ := vectors[honest].verify()

	for name, test := range map[string]struct {
		nodes    []string
		options  ReadOptions
		expected string
	}{
		"continues after a trimmed seal":    {nodes: []string{"a range without a seal"}, expected: "^0 1 2 4 5 $"},
		"rejects a trimmed record":          {nodes: []string{"a range without a record and a seal"}, expected: "^0 1 .*instead of 2"},
		"rejects another history":           {nodes: []string{"a new history after the kept one"}, expected: "^0 1 2 .*another history"},
		"begins after its token":            {[]string{honest}, ReadOptions{After: records[0].Token}, "^1 2 4 5 $"},
		"rejects a proof of another token":  {[]string{honest}, ReadOptions{After: records[1].Token}, "^reading .*token"},
		"rejects no proof of its token":     {[]string{"204"}, ReadOptions{After: records[1].Token}, "^reading .*token"},
		"needs a second mark":               {nodes: []string{erased, "503"}, expected: unconfirmed},
		"needs a second start":              {nodes: []string{later, "503"}, expected: unconfirmed},
		"needs a second refusal":            {nodes: []string{"410", "503"}, expected: unconfirmed},
		"needs a second end":                {nodes: []string{"204", "503"}, expected: unconfirmed},
		"believes two marks":                {nodes: []string{erased, "503", erased}, expected: "^erased 0 1 2 4 5 $"},
		"believes two starts":               {nodes: []string{later, later}, expected: "^4 5 $"},
		"believes two refusals":             {nodes: []string{"410", "503", "410"}, expected: `^the request was refused \(status 410\)`},
		"prefers a proof to two refusals":   {nodes: []string{"410", "410", honest}, expected: "^0 1 2 4 5 "},
		"follows with one node down":        {[]string{"204", "503"}, ReadOptions{Follow: true}, "^context deadline"},
		"follows with one lying node":       {[]string{"204", "410", "204"}, ReadOptions{Follow: true}, "^context deadline"},
		"stops if its two nodes disagree":   {[]string{"204", "410"}, ReadOptions{Follow: true}, unconfirmed},
		"rejects a malformed token":         {[]string{honest}, ReadOptions{After: "7"}, "^the option After"},
		"rejects a user without a password": {[]string{honest}, ReadOptions{User: "ada"}, "^the login is incomplete"},
		"rejects an empty list of URLs":     {expected: "^the list of URLs is empty"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes, options := &fakeNodes{answers: map[string]string{}, vectors: vectors}, test.options
				options.Name, options.StreamID = "orders", vectors[honest].Stream
				options.Transport, options.Logger = nodes, slog.New(slog.DiscardHandler)
				for i, answer := range test.nodes {
					nodes.answers[fmt.Sprint("node-", i)] = answer
					options.URLs = append(options.URLs, fmt.Sprint("http://node-", i))
				}
				ctx, cancel := context.WithTimeout(t.Context(), 200*time.Second)
				defer cancel()

				got := ""
				for record, err := range Read(ctx, options) {
					if err != nil {
						got += err.Error()
					} else if record.Erased {
						got += fmt.Sprintf("erased %d ", record.Height)
					} else {
						got += fmt.Sprintf("%d ", record.Height)
					}
				}
				if !regexp.MustCompile(test.expected).MatchString(got) || nodes.requests > 1000 {
					t.Errorf("got %q after %d requests, expected %q", got, nodes.requests, test.expected)
				}
			})
		})
	}
}
