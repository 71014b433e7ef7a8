package advise

import (
	"encoding/xml"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/uniomq/unio/internal/cli/jsonout"
)

type verdict string

const (
	passed  verdict = "PASS"
	warned  verdict = "WARNING"
	failed  verdict = "FAIL"
	skipped verdict = "SKIP"
)

// outcome is a verdict with its reason. Text of the device is quoted in the reason, and cut short.
type outcome struct {
	verdict verdict
	reason  string
}

func pass(format string, a ...any) outcome { return outcome{passed, fmt.Sprintf(format, a...)} }
func warn(format string, a ...any) outcome { return outcome{warned, fmt.Sprintf(format, a...)} }
func fail(format string, a ...any) outcome { return outcome{failed, fmt.Sprintf(format, a...)} }
func skip(format string, a ...any) outcome { return outcome{skipped, fmt.Sprintf(format, a...)} }

type result struct {
	outcome
	id   string
	took time.Duration
}

// String returns the line of the text report.
func (r result) String() string { return fmt.Sprintf("%-7s %s: %s", r.verdict, r.id, r.reason) }

// print prints the result. The tests go on if that fails, because the JUnit report needs them.
func (r result) print(w io.Writer, asJSON bool) {
	if !asJSON {
		fmt.Fprintln(w, r)
		return
	}
	_ = jsonout.Write(w, struct {
		Test    string  `json:"test"`
		Verdict verdict `json:"verdict"`
		Reason  string  `json:"reason"`
		Seconds float64 `json:"seconds"`
	}{r.id, r.verdict, r.reason, r.took.Seconds()})
}

func count(results []result, v verdict) (n int) {
	for _, r := range results {
		if r.verdict == v {
			n++
		}
	}
	return n
}

func summary(results []result) string {
	return fmt.Sprintf("%d passed, %d with a warning, %d failed, %d skipped",
		count(results, passed), count(results, warned), count(results, failed),
		count(results, skipped))
}

func list(w io.Writer, chosen []test, asJSON bool) (err error) {
	for _, t := range chosen {
		if asJSON {
			err = jsonout.Write(w, map[string]string{"test": t.id, "must": t.must})
		} else {
			_, err = fmt.Fprintf(w, "%-39s %s\n", t.id, t.must)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

type junitSuite struct {
	XMLName  xml.Name    `xml:"testsuite"`
	Name     string      `xml:"name,attr"`
	Tests    int         `xml:"tests,attr"`
	Failures int         `xml:"failures,attr"`
	Skipped  int         `xml:"skipped,attr"`
	Cases    []junitCase `xml:"testcase"`
}

type junitCase struct {
	Class   string        `xml:"classname,attr"`
	Name    string        `xml:"name,attr"`
	Time    string        `xml:"time,attr"`
	Failure *junitMessage `xml:"failure"`
	Skipped *junitMessage `xml:"skipped"`
	Output  string        `xml:"system-out"`
}

type junitMessage struct {
	Message string `xml:"message,attr"`
}

// writeJUnit writes the JUnit report. The format has no warnings: such a test has passed, and its
// output has the verdict.
func writeJUnit(path string, results []result) error {
	suite := junitSuite{
		Name: "unio advise", Tests: len(results),
		Failures: count(results, failed), Skipped: count(results, skipped),
	}
	for _, r := range results {
		c := junitCase{
			Class: "advise", Name: r.id, Time: fmt.Sprintf("%.3f", r.took.Seconds()),
			Output: r.String(),
		}
		switch r.verdict {
		case failed:
			c.Failure = &junitMessage{r.reason}
		case skipped:
			c.Skipped = &junitMessage{r.reason}
		case passed, warned:
		}
		suite.Cases = append(suite.Cases, c)
	}
	text, err := xml.MarshalIndent(suite, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, fmt.Appendf(nil, "%s%s\n", xml.Header, text), 0o666)
}
