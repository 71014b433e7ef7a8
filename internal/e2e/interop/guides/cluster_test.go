//go:build e2e && unix

package guides

import (
	"bytes"
	"fmt"
	"net"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// The page about clusters is for several machines. Here each of them is a reader with a root of its
// own, and has the same name as its address.
func TestTheStepsForClustersWork(t *testing.T) {
	t.Parallel()
	all, err := blocks("../../../../docs/cluster.md")
	if err != nil {
		t.Fatal(err)
	}
	token := t.TempDir() + "/token"
	words := map[string]string{
		"TOKEN": "$(cat " + token + ")", "NEW": "a-new-secret-for-the-machines-of-this-cluster",
		// the next machine needs the last token that was printed
		"cluster init -c":  "cluster init 2>&1 >" + token + " -c",
		"cluster token -c": "cluster token >" + token + " -c",
	}
	machines := make(map[string]*reader)
	for n := range 4 {
		name := fmt.Sprintf("node%d", n+1)
		r := newReader(t)
		r.words, r.ports["7883"] = words, fmt.Sprint(testenv.FreePort(t))
		machines[name], words[name] = r, "127.0.0.1:"+r.ports["7883"]
	}
	for _, b := range all {
		for _, name := range b.machines {
			machines[name].run(b, false)
		}
	}
}

// The trial is on one machine, and takes the first ports that are free. These are default ports,
// which a broker of another test may take before the trial's broker has started. Then the trial
// begins again.
func TestTheTrialOfAClusterWorks(t *testing.T) {
	all, err := blocks("../../../../docs/cluster.md")
	if err != nil {
		t.Fatal(err)
	}
	for attempt := 1; ; attempt++ {
		// most brokers of tests take this port whenever they can
		if l, err := net.Listen("tcp", "127.0.0.1:9883"); err == nil {
			t.Cleanup(func() { _ = l.Close() })
		}
		r := newReader(t)
		err := r.try(all)
		if err == nil {
			return
		}
		logs, _ := r.shell("cat ?/unio.log").CombinedOutput() // an error is in the output
		if attempt == 10 || !bytes.Contains(logs, []byte("already in use")) {
			t.Fatalf("%v\n%s\n%s", err, r.screen, logs)
		}
		t.Logf("attempt %d has lost a port", attempt)
	}
}

// try runs the blocks that are for one machine alone.
func (r *reader) try(all []block) error {
	r.words["cluster status"] = "cluster rebalance" // so that the others have the data
	for _, b := range all {
		if b.language != "sh" || len(b.machines) > 0 || b.skip {
			continue
		}
		if err := r.enter(b); err != nil {
			return err
		}
	}
	return nil
}
