package nodetest

import (
	"fmt"
	"os/exec"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// Running matches the line that Unio and Mosquitto log when they serve clients.
const Running = " version .* running$"

// Launch starts a broker without a test, and waits until it serves clients. The caller must end the
// process. If the broker does not run within the timeout, Launch kills it.
func Launch(cmd *exec.Cmd, timeout time.Duration) (*testenv.Process, error) {
	p, err := testenv.Launch(cmd)
	if err != nil {
		return nil, err
	}
	p.Timeout = timeout
	if _, err := p.Find(Running); err != nil {
		p.Kill()
		return nil, fmt.Errorf("the broker does not start: %w", err)
	}
	return p, nil
}
