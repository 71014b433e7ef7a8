//go:build e2e

package compat

import (
	"fmt"
	"io/fs"
	"os"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// describeScripts runs the .mqtt scripts of base with the runner and the broker of v, and records
// their failures. The scripts are programs in a language of ours, and clients that base has served.
func describeScripts(t *testing.T, v, base *version, _ facts) facts {
	scripts, err := fs.Glob(os.DirFS(base.tree), "testdata/v[35]/*.mqtt")
	must(t, err)
	f := facts{}
	if v == base { // its own tests have shown that none fails
		for _, script := range scripts {
			f.set(script, mayShrink, nil)
		}
		return f
	}

	n := newNode(t)
	n.volatile = true
	n.start(t, v)
	cmd := v.command(append([]string{
		"test", "--broker", n.addr.String(), "--json", "--max-wait", "1s",
		"--timeout", (testenv.Patience / 3).String(),
	}, scripts...)...)
	cmd.Dir = base.tree
	out, err := output(cmd)
	if cmd.ProcessState.ExitCode() != 1 { // 1 says that scripts have failed
		must(t, err)
	}
	n.stop(t)

	type result struct {
		Script, Version, Status, Transcript string
		Line                                int
	}
	count := map[string]int{}
	for _, r := range decode[result](t, out) {
		count[r.Status]++
		failures := f[r.Script].Members
		if r.Status == "failed" {
			t.Log(r.Transcript)
			failures = append(failures,
				fmt.Sprintf("a failure in line %d, MQTT %s", r.Line, r.Version))
		}
		f.set(r.Script, mayShrink, failures)
	}
	// Skipped are scripts that wait long, or need a configuration of their own.
	if count["passed"] < 2*count["skipped"] {
		t.Errorf("too few scripts have run: %v", count)
	}
	return f
}
