package resources

import (
	"io/fs"
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Unlimited is the result of Container for a process without a limit.
const Unlimited Memory = math.MaxInt64

// Container returns the memory limit of the process's cgroup, as it was at the first call.
var Container = sync.OnceValue(func() Memory { return cgroupLimit(os.DirFS("/")) })

// Available returns the memory_limit that fits the cgroup. It is half of the cgroup's limit,
// because garbage, the program and the kernel's buffers need the rest. It only makes caches and
// logs smaller: nothing is refused because of it.
func Available() Memory { return max(Container()/2, 1) }

// cgroupLimit returns the lowest memory limit of the process's cgroup and its ancestors.
func cgroupLimit(root fs.FS) Memory {
	lowest := Unlimited
	memberships, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return lowest
	}
	for line := range strings.Lines(string(memberships)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) != 3 {
			continue
		}
		controllers, group := fields[1], fields[2]
		switch {
		case controllers == "":
			// Beyond memory.high the kernel slows the process down so much that it seems to hang.
			for _, file := range []string{"memory.max", "memory.high"} {
				lowest = min(lowest, lowestLimit(root, "sys/fs/cgroup", group, file))
			}
		case slices.Contains(strings.Split(controllers, ","), "memory"):
			limit := lowestLimit(root, "sys/fs/cgroup/memory", group, "memory.limit_in_bytes")
			lowest = min(lowest, limit)
		}
	}
	return lowest
}

// lowestLimit reads a file in the folder of a group and in all folders above it. A container may
// see its own group at the mount point, so missing files are skipped.
func lowestLimit(root fs.FS, mount, group, file string) Memory {
	lowest := Unlimited
	for folder := path.Clean("/" + group); ; folder = path.Dir(folder) {
		text, _ := fs.ReadFile(root, path.Join(mount, folder, file))
		limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		if err == nil && limit > 0 {
			lowest = min(lowest, Memory(limit))
		}
		if folder == "/" {
			return lowest
		}
	}
}
