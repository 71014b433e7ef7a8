package resources

import (
	"testing"
	"testing/fstest"
)

func TestTheLowestLimitOfTheCgroupApplies(t *testing.T) {
	t.Parallel()
	const self = "proc/self/cgroup"
	for name, c := range map[string]struct {
		files map[string]string
		want  Memory
	}{
		"no cgroups": {nil, Unlimited},
		"no limit": {
			map[string]string{self: "0::/\n", "sys/fs/cgroup/memory.max": "max\n"}, Unlimited,
		},
		"a container": {
			map[string]string{self: "0::/\n", "sys/fs/cgroup/memory.max": "1000\n"}, 1000,
		},
		"a service in a smaller slice": {map[string]string{
			self:                                  "0::/slice/unit\n",
			"sys/fs/cgroup/slice/memory.max":      "2000\n",
			"sys/fs/cgroup/slice/unit/memory.max": "3000\n",
		}, 2000},
		"a service with MemoryHigh": {map[string]string{
			self:                             "0::/unit\n",
			"sys/fs/cgroup/unit/memory.max":  "3000\n",
			"sys/fs/cgroup/unit/memory.high": "2500\n",
		}, 2500},
		"version 1, mounted at the container's group": {map[string]string{
			self: "5:cpu,cpuacct:/docker/1\n4:memory:/docker/1\nnonsense\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "4000\n",
		}, 4000},
	} {
		root := make(fstest.MapFS)
		for path, text := range c.files {
			root[path] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := cgroupLimit(root); got != c.want {
			t.Errorf("%s: the limit is %d, want %d", name, got, c.want)
		}
	}
}
