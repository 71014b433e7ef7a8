//go:build e2e

package alerts

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// A volume is a small file system on a loop device, which a test can break.
type volume struct {
	t          *testing.T
	dir, image string
}

func newVolume(t *testing.T) *volume {
	t.Helper()
	testenv.Root(t)
	folder := testenv.ShortDir(t)
	v := &volume{t, filepath.Join(folder, "volume"), filepath.Join(folder, "image")}
	v.run("mkdir", v.dir)
	v.run("truncate", "--size=64M", v.image)
	v.run(testenv.Program(t, "mkfs.ext4", "e2fsprogs", "/usr/sbin"), "-q", "-m0", v.image)
	v.mount()
	t.Cleanup(func() { v.run("umount", "--lazy", v.dir) })
	return v
}

func (v *volume) run(program string, args ...string) {
	v.t.Helper()
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		v.t.Fatalf("%s: %v: %s", program, err, out)
	}
}

func (v *volume) mount() {
	v.run("mount", "-o", "loop", v.image, v.dir)
	v.run("chmod", "777", v.dir) // The broker gives up the rights of root.
}

// fill leaves the volume a few megabytes, and returns a function that frees it.
func (v *volume) fill() (free func()) {
	var space unix.Statfs_t
	if err := unix.Statfs(v.dir, &space); err != nil {
		v.t.Fatal(err)
	}
	ballast := filepath.Join(v.dir, "ballast")
	available := space.Bavail * uint64(space.Bsize)
	testenv.WriteFile(v.t, ballast, make([]byte, available-2<<20))
	return func() { v.run("rm", ballast) }
}

// freeze makes all writes wait. The shell thaws the volume when its input ends, so also if this
// process is killed.
func (v *volume) freeze() (thaw func()) {
	const script = `fsfreeze -f "$0" || exit; echo frozen >&2; read -r _; fsfreeze -u "$0"`
	guard := exec.Command("setsid", "sh", "-c", script, v.dir)
	input, err := guard.StdinPipe()
	if err != nil {
		v.t.Fatal(err)
	}
	testenv.Start(v.t, guard).Await("frozen")
	thaw = func() { _ = input.Close() } // It may be closed already.
	v.t.Cleanup(thaw)
	return thaw
}

// fail makes all access return errors, and returns a function that mounts the volume again.
func (v *volume) fail() (repair func()) {
	const shutdown, keepLog = 0x8004587d, 1 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_LOGFLUSH
	root, err := os.Open(v.dir)
	if err != nil {
		v.t.Fatal(err)
	}
	defer root.Close()
	if err := unix.IoctlSetPointerInt(int(root.Fd()), shutdown, keepLog); err != nil {
		v.t.Fatal(err)
	}
	return func() {
		v.run("umount", v.dir)
		v.mount()
	}
}
