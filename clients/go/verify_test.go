package catenary

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"os"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"
)

// vector is one of the test vectors that the verifiers of all languages share.
type vector struct {
	Name, Stream, Proof           string
	Recoveries, RecoveryKeys, Has []string
	Expected                      jsontext.Value
}

type answer struct{ Records, Recoveries []string }

func readVectors(t testing.TB) map[string]vector {
	file, err := os.ReadFile("../../examples/verify/vectors.json")
	var list []vector
	if err := errors.Join(err, json.Unmarshal(file, &list, json.MatchCaseInsensitiveNames(true))); err != nil {
		t.Fatal(err)
	}
	vectors := map[string]vector{}
	for _, v := range list {
		vectors[v.Name] = v
	}
	return vectors
}

func (v vector) trust() Trust { return Trust{v.Stream, v.Recoveries, v.RecoveryKeys} }

func (v vector) verify() (records []Record, recoveries []Recovery, err error) {
	if v.Has == nil {
		p, err := Verify([]byte(v.Proof), v.trust())
		if err != nil {
			return nil, nil, err
		}
		return p.Records, p.Recoveries, nil
	}
	audit, err := NewAudit(v.trust(), v.Has...)
	if err != nil {
		return nil, nil, err
	}
	for proof, err := range Proofs(strings.NewReader(v.Proof)) {
		added, invalid := audit.Add(proof)
		if err := errors.Join(err, invalid); err != nil {
			return nil, nil, err
		}
		records = append(records, added...)
	}
	_, err = audit.Finish()
	return records, audit.recoveries, err
}

func TestVectors(t *testing.T) {
	for name, v := range readVectors(t) {
		t.Run(name, func(t *testing.T) {
			records, recoveries, err := v.verify()
			if _, isInvalid := errors.AsType[*InvalidProofError](err); isInvalid && string(v.Expected) == `"invalid"` {
				return
			}
			got, expected := answer{[]string{}, []string{}}, answer{}
			if err := errors.Join(err, json.Unmarshal(v.Expected, &expected, json.MatchCaseInsensitiveNames(true))); err != nil {
				t.Fatalf("expected %.20s: %v", v.Expected, err)
			}
			for _, record := range records {
				if !record.Erased {
					got.Records = append(got.Records, string(record.AppendJSON(nil)))
				}
			}
			for _, recovery := range recoveries {
				got.Recoveries = append(got.Recoveries, recovery.String())
			}
			if !reflect.DeepEqual(got, expected) {
				t.Errorf("got %.300q, expected %.300q", got, expected)
			}
		})
	}
}

func FuzzIsJSON(f *testing.F) {
	for _, text := range []string{`{"a":[1,-0.5e+3,true,null,{}],"b":"\u00e9\n"}`, `[1,]`, `{"a" 1}`, `01`, ``} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		expected := jsontext.Value(text).IsValid(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
		if len(text) < 10_000 && utf8.Valid(text) && isJSON(text) != expected {
			t.Errorf("the standard library says %t for %q", expected, text)
		}
	})
}

// FuzzVerify changes the bytes that a verifier decodes before it has checked a signature.
func FuzzVerify(f *testing.F) {
	v := readVectors(f)["a recovery of an accepted key"]
	var original proofFile
	if err := json.Unmarshal([]byte(v.Proof), &original); err != nil {
		f.Fatal(err)
	}
	f.Add(original.Genesis, original.Seals[0].Frame, original.Blocks)
	f.Fuzz(func(t *testing.T, genesis, frame, blocks []byte) {
		changed := original
		changed.Genesis, changed.Blocks = genesis, blocks
		changed.Seals = []certifiedSeal{{frame, original.Seals[0].Certificate}}
		file, err := json.Marshal(changed)
		if err != nil {
			t.Fatal(err)
		}
		if p, err := Verify(file, v.trust()); err == nil && string(p.Records[0].Value) != "after the gap" {
			t.Errorf("it has accepted the value %q", p.Records[0].Value)
		}
	})
}
