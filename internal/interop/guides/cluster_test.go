//go:build unix

package guides

import (
	"fmt"
	"net"
	"testing"

	"github.com/uniomq/unio/internal/testenv"
)

// The page about clusters is for several machines. Here each of them is a reader with a root of its
// own, and has the same name as its address.
func TestTheStepsForClustersWork(t *testing.T) {
	t.Parallel()
	all, err := blocks("../../../docs/cluster.md")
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

// The trial is on one machine, and takes the first ports that are free. The brokers of other tests
// take the default port for operators whenever they can. So this test is not parallel, and it keeps
// that port from the trial.
func TestTheTrialOfAClusterWorks(t *testing.T) {
	if l, err := net.Listen("tcp", "127.0.0.1:9883"); err == nil {
		defer l.Close()
	}
	all, err := blocks("../../../docs/cluster.md")
	if err != nil {
		t.Fatal(err)
	}
	r := newReader(t)
	r.words["cluster status"] = "cluster rebalance" // so that the others have the data
	for _, b := range all {
		if b.language == "sh" && len(b.machines) == 0 && !b.skip {
			r.run(b, false)
		}
	}
}
