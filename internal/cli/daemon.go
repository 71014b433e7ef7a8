//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package cli

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"github.com/uniomq/unio/internal/cli/exit"
)

// A Go program cannot fork. So the daemon is a second process of the same program, with daemonEnv
// set and in a session of its own. The first process waits until the daemon writes a byte to the
// pipe readyFile: then the daemon serves clients. Until then the daemon logs to standard error, and
// if it ends, the first process exits with the same status.
const (
	daemonEnv = "UNIO_DAEMON"
	readyFile = 3
)

// isDaemon reports whether this process is the one that startDaemon started.
func isDaemon() bool { return os.Getenv(daemonEnv) != "" }

// startDaemon starts the daemon and waits until it serves, or ends. With keepsStdout the
// daemon can write to standard output until then.
func startDaemon(keepsStdout bool) error {
	program, err := os.Executable()
	if err != nil {
		return complain(exit.Failure,
			fmt.Errorf("find the executable to start it as a daemon: %w", err))
	}
	ready, child, err := os.Pipe()
	if err != nil {
		return complain(exit.Failure, err)
	}
	defer ready.Close()
	cmd := exec.Command(program, os.Args[1:]...)
	cmd.Args[0] = os.Args[0] // syslog shows the name that the program was started with
	cmd.Env = append(os.Environ(), daemonEnv+"=1")
	cmd.Stderr = os.Stderr
	if keepsStdout {
		cmd.Stdout = os.Stdout
	}
	cmd.ExtraFiles = []*os.File{child}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	err = errors.Join(cmd.Start(), child.Close())
	if err != nil {
		return complain(exit.Failure, fmt.Errorf("start the daemon: %w", err))
	}
	if n, _ := ready.Read(make([]byte, 1)); n == 1 {
		return cmd.Process.Release()
	}
	_ = cmd.Wait() // the exit status below tells the same
	return exit.With(max(cmd.ProcessState.ExitCode(), exit.Failure), exit.ErrReported)
}

// detachDaemon tells the process that started this one that clients are served. It also redirects
// standard output and standard error to the null device, so that the terminal is free.
func detachDaemon() error {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer null.Close()
	for _, fd := range []int{syscall.Stdout, syscall.Stderr} {
		if err := duplicate(int(null.Fd()), fd); err != nil {
			return err
		}
	}
	ready := os.NewFile(readyFile, "ready")
	_, err = ready.Write([]byte{1})
	return errors.Join(err, ready.Close())
}
