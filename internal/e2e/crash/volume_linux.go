package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// isolated is the variable of the environment that says that the process has its own mounts.
const isolated = "UNIO_CRASH_ISOLATED"

// isolate runs the command again in a mount namespace of its own, and exits with its status. It
// returns nil in that second process. So no other program sees its volumes, and they end with it.
// With network, the same is true for its network.
func isolate(network bool) error {
	if os.Getenv(isolated) != "" {
		return nil
	}
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), isolated+"=1"), os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	if network {
		cmd.SysProcAttr.Unshareflags |= syscall.CLONE_NEWNET
	}
	if uid := os.Geteuid(); uid != 0 {
		cmd.SysProcAttr.Cloneflags = syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: uid, Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}
	}
	err := cmd.Run()
	if _, ended := errors.AsType[*exec.ExitError](err); err != nil && !ended {
		return fmt.Errorf("a namespace needs root, or user namespaces: %w", err)
	}
	os.Exit(cmd.ProcessState.ExitCode())
	return nil
}

// mount makes a folder a small volume of its own, in memory.
func mount(dir string) (unmount func(), err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if err := unix.Mount("crash", dir, "tmpfs", 0, fmt.Sprint("size=", volumeSize)); err != nil {
		return nil, fmt.Errorf("mount %s: %w", dir, err)
	}
	return func() { _ = unix.Unmount(dir, unix.MNT_DETACH) }, nil // or it ends with the process
}

// limitFiles sets how many files a process may have open, up to fileLimit.
func limitFiles(p *os.Process, n uint64) error {
	return unix.Prlimit(p.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: n, Max: fileLimit}, nil)
}
