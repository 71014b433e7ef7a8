package cli

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/uniomq/unio/internal/lib/processes"
)

// brokers returns the ids of the processes that are a broker of this program, without processes
// that this user may not signal.
func brokers() ([]int, error) {
	own, err := os.Executable()
	if err != nil {
		return nil, err
	}
	all, err := processes.All()
	if errors.Is(err, errors.ErrUnsupported) {
		return nil, errors.New("running brokers can be discovered only on Linux")
	}
	var ids []int
	for _, p := range all {
		if isBroker(p) && p.Program() == filepath.Base(own) {
			ids = append(ids, p.ID)
		}
	}
	return ids, err
}

// isBroker reports whether a process of this program runs as a broker. A process that runs a
// subcommand has its name as the first argument. A broker has only flags.
func isBroker(p processes.Process) bool {
	args := Arguments(p.Args)
	return len(args) == 0 || strings.HasPrefix(args[0], "-")
}
