package cli_test

import (
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
)

func TestVersionIsPrintedByFlagAndByCommand(t *testing.T) {
	t.Parallel()
	for _, argument := range []string{"version", "--version"} {
		clitest.ExpectRun(t, 0, "unio version 1.2.3-test\n", "", argument)
	}
}
