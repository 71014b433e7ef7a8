//go:build e2e && linux

package cli_test

import (
	"os/exec"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestHealthFindsABrokerThatIsNotOnTheDefaultPort(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	unshare, err := exec.LookPath("unshare") // so that nothing answers on port 1883
	if err != nil {
		t.Fatal(err)
	}
	shell, _ := shellWithBroker(t)
	shell(t, unshare+" -n unio health")
	shell(t, unshare+" -n unio health --ready")
}
