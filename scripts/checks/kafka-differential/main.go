// Command differential sends scenarios of raw Kafka requests to a cluster. It prints the answers without ids, addresses
// and clock times, or compares them with answers that were recorded earlier.
package main

import (
	"crypto/rand"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

var scenarios = map[string]func(*run){}

// scenario registers a scenario. Its name starts with the API that it is about.
func scenario(name string, body func(*run)) {
	if scenarios[name] != nil {
		panic("two scenarios are named " + name)
	}
	scenarios[name] = body
}

func main() {
	recorded := flag.String("compare", "", "file of recorded answers; without it, the answers are printed")
	accepted := flag.String("accepted", "", "file of differences that are deliberate or harmless")
	only := flag.String("only", "", "regular expression for the names of the scenarios to run")
	sasl := flag.String("sasl", "", "address that accepts SASL/PLAIN without TLS (default: the bootstrap address)")
	parallel := flag.Int("parallel", 8, "number of scenarios that run concurrently")
	flag.StringVar(&logins.folder, "logins", "", "folder of keys: runs the scenarios about logins instead of the others")
	flag.StringVar(&logins.tls, "tls", "", "for those: address that accepts certificates")
	flag.StringVar(&logins.saslTLS, "sasl-tls", "", "for those: address that accepts certificates and SASL")
	flag.Parse()
	if logins.folder != "" {
		clear(scenarios)
		addLoginScenarios()
		addUserScenarios()
	}
	if flag.NArg() != 1 {
		fail("usage: differential [options] HOST:PORT")
	}
	pattern := regexp.MustCompile(*only)
	names := slices.DeleteFunc(
		slices.Sorted(maps.Keys(scenarios)),
		func(name string) bool { return !pattern.MatchString(name) },
	)
	if len(names) == 0 {
		fail("no scenario matches " + *only)
	}
	target := discover(flag.Arg(0), *sasl)

	prefix := "d" + strings.ToLower(rand.Text()[:6])
	results := make([]chan []string, len(names))
	for i := range results {
		results[i] = make(chan []string, 1)
	}
	go func() {
		places := make(chan struct{}, *parallel)
		for i, name := range names {
			places <- struct{}{}
			go func() {
				results[i] <- target.answer(name, fmt.Sprintf("%s-%03d", prefix, i))
				<-places
			}()
		}
	}()
	if *recorded == "" {
		record(names, results)
	} else {
		compare(names, results, readBlocks(*recorded), readBlocks(*accepted))
	}
}

func record(names []string, results []chan []string) {
	var incomplete []string
	for i, name := range names {
		lines := <-results[i]
		fmt.Printf("%s\n  %s\n", name, strings.Join(lines, "\n  "))
		if len(lines) == 0 || isBrokenOff(lines) {
			incomplete = append(incomplete, name)
		}
	}
	if len(incomplete) > 0 {
		fail("these scenarios didn't reach their end: " + strings.Join(incomplete, ", "))
	}
}

func compare(names []string, results []chan []string, recorded, accepted map[string][]string) {
	for name := range recorded {
		if scenarios[name] == nil {
			fail("there is no scenario for the recorded answer " + name)
		}
	}
	var same, missing, deliberate, harmless, other int
	for i, name := range names {
		ours, theirs := <-results[i], recorded[name]
		if len(theirs) == 0 {
			fail("there is no recorded answer for " + name)
		}
		if slices.Equal(ours, theirs) {
			same++
			fmt.Println("SAME", name)
			continue
		}
		note := ""
		switch reason := accepted[name]; {
		case len(reason) > 1 && reason[0] == clip(onlyIn(ours, theirs)):
			note = " (" + strings.Join(reason[1:], " ") + ")"
			if strings.HasPrefix(reason[1], "deliberate:") {
				deliberate++
			} else {
				harmless++
			}
		case len(ours) > 0 && strings.HasSuffix(ours[len(ours)-1], notOffered):
			missing++
			note = " (missing)"
		default:
			other++
		}
		fmt.Printf(
			"DIFFERS %s: ours [%s] Kafka [%s]%s\n",
			name,
			clip(onlyIn(ours, theirs)),
			clip(onlyIn(theirs, ours)),
			note,
		)
	}
	fmt.Printf("%d scenarios: %d same, %d differ (%d missing API or version, %d deliberate, %d harmless, %d other)\n",
		len(names), same, len(names)-same, missing, deliberate, harmless, other)
	if missing+other > 0 {
		os.Exit(1)
	}
}

// onlyIn returns the lines that differ from the other answer's line at the same position.
func onlyIn(lines, others []string) (found []string) {
	for i, line := range lines {
		if i >= len(others) || line != others[i] {
			found = append(found, line)
		}
	}
	return found
}

func clip(lines []string) string {
	if len(lines) > 3 {
		return fmt.Sprintf("%s | and %d more", strings.Join(lines[:3], " | "), len(lines)-3)
	}
	return strings.Join(lines, " | ")
}

// readBlocks reads a file in which each name is followed by indented lines. A line that starts with # is a comment.
func readBlocks(path string) map[string][]string {
	blocks := map[string][]string{}
	if path == "" {
		return blocks
	}
	text, err := os.ReadFile(path)
	if err != nil {
		fail(err.Error())
	}
	name := ""
	for _, line := range strings.Split(string(text), "\n") {
		if rest, isIndented := strings.CutPrefix(line, "  "); isIndented {
			blocks[name] = append(blocks[name], rest)
		} else if line != "" && line[0] != '#' {
			name = line
		}
	}
	return blocks
}

func fail(message string) {
	fmt.Fprintln(os.Stderr, message)
	os.Exit(2)
}
