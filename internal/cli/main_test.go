package cli_test

import (
	"os"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
)

// The tests of inspect and passwd are in this package, too, because each test binary that holds the
// broker takes seconds to link.
func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }
