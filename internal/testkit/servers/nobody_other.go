//go:build e2e && !unix

package servers

import (
	"os/exec"
	"testing"
)

// asNobody does nothing. The servers run with the account that runs the tests.
func asNobody(testing.TB, *exec.Cmd) {}

// chown does nothing.
func chown(testing.TB, string) {}
