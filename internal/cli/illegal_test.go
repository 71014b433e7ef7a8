package cli_test

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/illegal"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// TestIllegalPacketsOverASocket sends the packets of package illegal to the command, several cases
// at a time. After that the command has no more open files than before, and has logged no fault.
func TestIllegalPacketsOverASocket(t *testing.T) {
	t.Parallel()
	port := strconv.Itoa(testenv.FreePort(t))
	p := clitest.Run(t, "-c", clitest.File(t, "listener "+port+" 127.0.0.1",
		"allow_anonymous true", "max_inflight_messages "+strconv.Itoa(illegal.ReceiveMaximum)))
	p.Await("running$")
	dial := func() (net.Conn, error) { return net.Dial("tcp", net.JoinHostPort("127.0.0.1", port)) }
	one := illegal.Cases(mqtt.V5)[:1]
	if err := illegal.Play(dial, one, 1); err != nil {
		// after one case, the command has opened the files that it keeps open
		t.Fatal(err)
	}
	before := descriptors(p)
	for _, v := range []mqtt.Version{mqtt.V31, mqtt.V311, mqtt.V5} {
		if err := illegal.Play(dial, illegal.Cases(v), 8); err != nil {
			t.Errorf("%v: %v", v, err)
		}
	}
	testenv.Eventually(t, func() error { // the command may still be closing some of them
		if now := descriptors(p); now > before {
			return fmt.Errorf("%d descriptors, %d before", now, before)
		}
		return nil
	})
	for line := range strings.Lines(p.Text()) {
		if strings.Contains(line, "Internal fault") {
			t.Error(line)
		}
	}
}

// descriptors returns the number of open files of a process. It returns 0 if the system does not
// tell it.
func descriptors(p *clitest.Process) int {
	entries, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.Cmd.Process.Pid))
	if err != nil {
		return 0
	}
	return len(entries)
}
