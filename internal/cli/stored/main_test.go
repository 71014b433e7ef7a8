package stored_test

import (
	"os"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
)

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }
