// Command catenary-verify verifies the proofs of Catenary without a cluster, and prints their records as JSON.
package main

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strings"

	"catenary"
)

const usage = `usage: catenary-verify proof STREAM-ID [RECOVERY-ID...] [--recovery-key PEER-ID]... < PROOF
       catenary-verify audit STREAM-ID --has TOKEN... [--recovery ID]... [--recovery-key PEER-ID]... < PROOFS

proof verifies one proof. audit verifies a file of "catenary prove --from", which must be one chain with the record of
every token. In the first audit, pass the stream's id as --has. Only use the output if the exit code is 0.`

const exitInvalid, exitUsage = 1, 2

func main() {
	// Little memory stays in use, so by default the collector would run for each proof.
	debug.SetGCPercent(400)
	os.Exit(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

func run(arguments []string, input io.Reader, output, report io.Writer) int {
	subject, verify, err := parseCommand(arguments)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(output, usage)
		return 0
	} else if err != nil {
		fmt.Fprintf(report, "%s\n\ncatenary-verify: %v\n", usage, err)
		return exitUsage
	}

	buffered := bufio.NewWriterSize(output, 256<<10)
	lines, err := verify(decoded(input), buffered)
	err = errors.Join(err, buffered.Flush())
	if invalid, isInvalid := errors.AsType[*catenary.InvalidProofError](err); isInvalid {
		fmt.Fprintf(report, "The %s is invalid: %s\n", subject, invalid.Problem)
		return exitInvalid
	} else if err != nil {
		fmt.Fprintln(report, "The verification could not finish:", err)
		return exitInvalid
	}
	fmt.Fprintln(report, strings.Join(lines, "\n"))
	return 0
}

// verifier prints the records of a file, and returns the lines of its report.
type verifier func(io.Reader, *bufio.Writer) ([]string, error)

func parseCommand(arguments []string) (subject string, verify verifier, err error) {
	var trust catenary.Trust
	var tokens, words []string
	flags := flag.NewFlagSet("catenary-verify", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	for name, list := range map[string]*[]string{"has": &tokens, "recovery": &trust.Recoveries, "recovery-key": &trust.RecoveryKeys} {
		flags.Func(name, "", func(value string) error {
			*list = append(*list, value)
			return nil
		})
	}
	for { // Options may follow the other arguments.
		if err := flags.Parse(arguments); err != nil {
			return "", nil, err
		}
		if flags.NArg() == 0 {
			break
		}
		words, arguments = append(words, flags.Arg(0)), flags.Args()[1:]
	}

	switch {
	case len(words) >= 2 && words[0] == "proof" && tokens == nil && trust.Recoveries == nil:
		trust.StreamID, trust.Recoveries = words[1], words[2:]
		return "proof", func(r io.Reader, w *bufio.Writer) ([]string, error) { return printProof(trust, r, w) }, trust.Validate()
	case len(words) == 2 && words[0] == "audit":
		trust.StreamID = words[1]
		audit, err := catenary.NewAudit(trust, tokens...)
		return "file", func(r io.Reader, w *bufio.Writer) ([]string, error) { return printAudit(audit, r, w) }, err
	default:
		return "", nil, errors.New("the arguments match neither command")
	}
}

func printProof(trust catenary.Trust, input io.Reader, output *bufio.Writer) ([]string, error) {
	file, err := io.ReadAll(io.LimitReader(input, catenary.ProofBytesMax))
	if err != nil {
		return nil, err
	}
	proven, err := catenary.Verify(file, trust)
	if err != nil {
		return nil, err
	}
	var records []string
	for _, record := range proven.Records {
		if !record.Erased {
			records = append(records, string(record.AppendJSON(nil)))
		}
	}
	fmt.Fprintf(output, "[%s]\n", strings.Join(records, ","))

	const counts = "valid: %d with data, %d marked as erased, %d left out"
	lines := []string{fmt.Sprintf(counts, len(records), len(proven.Records)-len(records), len(proven.LeftOut))}
	for _, recovery := range proven.Recoveries {
		lines = append(lines, recovery.String())
	}
	const notChecked = "not checked: the records without data, the rest of the stream, and whether its owner has rewritten it"
	return append(lines, notChecked), nil
}

func printAudit(audit *catenary.Audit, input io.Reader, output *bufio.Writer) ([]string, error) {
	for proof, err := range catenary.Proofs(input) {
		if err != nil {
			return nil, err
		}
		records, err := audit.Add(proof)
		if err != nil {
			return nil, err
		}
		for i := range records {
			if _, err := output.Write(append(records[i].AppendJSON(output.AvailableBuffer()), '\n')); err != nil {
				return nil, err
			}
		}
	}
	return audit.Finish()
}
