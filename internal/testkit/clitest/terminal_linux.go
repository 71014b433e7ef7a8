package clitest

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// Terminal is a pseudo-terminal in which the command runs.
type Terminal struct {
	*testenv.Process
	t       *testing.T
	control *os.File
	Shown   []byte // the output so far
}

// OnTerminal starts the command in a new terminal. If it still runs at the end of the test, it is
// killed.
func OnTerminal(t *testing.T, args ...string) *Terminal {
	t.Helper()
	control, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = control.Close() })
	var number, locked int32
	ioctl(t, control, syscall.TIOCGPTN, &number)
	ioctl(t, control, syscall.TIOCSPTLCK, &locked)
	side, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = side.Close() }) // open until then, so that the test can read all output
	cmd := exec.Command(Binary, args...)
	cmd.Env = append(os.Environ(), "TERM=xterm", "NO_COLOR=")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = side, side, side
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	return &Terminal{Process: testenv.Spawn(t, cmd), t: t, control: control}
}

func ioctl(t *testing.T, f *os.File, request uintptr, value *int32) {
	t.Helper()
	raw, err := f.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var errno syscall.Errno
	if err := raw.Control(func(fd uintptr) {
		_, _, errno = syscall.Syscall(syscall.SYS_IOCTL, fd, request,
			uintptr(unsafe.Pointer(value)))
	}); err != nil || errno != 0 {
		t.Fatalf("ioctl %x: %v, %v", request, err, errno)
	}
}

// Await reads the output of the terminal until it has text.
func (c *Terminal) Await(text string) {
	c.t.Helper()
	_ = c.control.SetReadDeadline(time.Now().Add(Deadline))
	buf := make([]byte, 256)
	for !bytes.Contains(c.Shown, []byte(text)) {
		n, err := c.control.Read(buf)
		if err != nil {
			c.t.Fatalf("%v; the terminal shows %q and not %q", err, c.Shown, text)
		}
		c.Shown = append(c.Shown, buf[:n]...)
	}
}

// Enter types keys.
func (c *Terminal) Enter(keys string) {
	c.t.Helper()
	if _, err := io.WriteString(c.control, keys); err != nil {
		c.t.Fatal(err)
	}
}

// Echoes reports whether the terminal shows what the user types.
func (c *Terminal) Echoes() bool {
	var state syscall.Termios
	raw, err := c.control.SyscallConn()
	if err != nil {
		c.t.Fatal(err)
	}
	if err := raw.Control(func(fd uintptr) {
		_, _, _ = syscall.Syscall(syscall.SYS_IOCTL, fd, syscall.TCGETS,
			uintptr(unsafe.Pointer(&state)))
	}); err != nil {
		c.t.Fatal(err)
	}
	return state.Lflag&syscall.ECHO != 0
}
