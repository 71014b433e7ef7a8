package arch

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// unbounded finds where a file is opened or read with no limit of size and time.
var unbounded = regexp.MustCompile(`\b(os\.ReadFile|os\.Open|tls\.LoadX509KeyPair)\(`)

// mayRead are the beginnings of the paths of code that reads no file that a configuration names.
var mayRead = []string{
	"bench/", "examples/", "packaging/", "tools/", "internal/e2e/crash/", // programs
	"internal/cli/", "internal/admin/client/", // what the user of a command names
	"internal/testkit/",   // tests
	"internal/lib/clock/", // UNIO_TEST_CLOCK
	"internal/lib/files/", "internal/lib/processes/", "store/disk/lock_unix.go",
	"config/parse.go", // the main file may be a pipe
}

func TestFilesAreReadUpToALimit(t *testing.T) {
	t.Parallel()
	for _, p := range loadTree(t).sorted() {
		for _, f := range p.files {
			may := slices.ContainsFunc(mayRead,
				func(prefix string) bool { return strings.HasPrefix(f.path, prefix) })
			if found := unbounded.Find(f.src); found != nil && !f.test && !may {
				t.Errorf("%s: %s...) has no limit: use files.Read", f.path, found)
			}
		}
	}
}
