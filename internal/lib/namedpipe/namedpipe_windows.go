package namedpipe

import (
	"context"
	"fmt"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/Microsoft/go-winio"
	"golang.org/x/sys/windows"
)

const (
	// systemPath is the pipe of a broker with the rights of an administrator. Windows lets nobody
	// else create a pipe below this prefix.
	systemPath = prefix + `ProtectedPrefix\Administrators\unio`
	// bufferSize is how many bytes each side can write before it waits for the other.
	bufferSize = 64 << 10
	// busyTimeout is how long Dial waits for a listener that does not accept.
	busyTimeout = 30 * time.Second
)

// ownUser returns the security identifier of this process's user.
func ownUser() (string, error) {
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return "", fmt.Errorf("find the user of this process: %w", err)
	}
	return user.User.Sid.String(), nil
}

// pathOf returns the pipe of a broker that runs without the rights of an administrator.
func pathOf(user string) string { return prefix + "unio-" + user }

// isAdministrator is false for an administrator's process that is not elevated.
func isAdministrator() bool {
	administrators, err := windows.CreateWellKnownSid(windows.WinBuiltinAdministratorsSid)
	if err != nil {
		return false
	}
	const callersToken = windows.Token(0)
	isMember, err := callersToken.IsMember(administrators)
	return err == nil && isMember
}

// UsualPaths returns where a broker may have its pipe if its configuration names none. The first
// path is that of a broker that this process starts.
func UsualPaths() []string {
	user, err := ownUser()
	switch {
	case err != nil:
		return []string{systemPath}
	case isAdministrator():
		return []string{systemPath, pathOf(user)}
	}
	return []string{pathOf(user), systemPath}
}

// Listen makes a pipe. If another broker has it, the error is syscall.EADDRINUSE. The addresses of
// the listener and its connections are those of a Unix socket with the pipe's path.
func Listen(path string) (net.Listener, error) {
	// Windows would only say that access is denied, and Wine would let two listeners share it.
	if answers(path) {
		return nil, syscall.EADDRINUSE
	}
	user, err := ownUser()
	if err != nil {
		return nil, err
	}
	// The user owns the pipe. It, the system and the administrators have all rights.
	rights := fmt.Sprintf("O:%[1]sD:P(A;;GA;;;%[1]s)(A;;GA;;;SY)(A;;GA;;;BA)", user)
	pipes, err := winio.ListenPipe(path, &winio.PipeConfig{
		SecurityDescriptor: rights, InputBufferSize: bufferSize, OutputBufferSize: bufferSize,
	})
	if err != nil {
		return nil, err
	}
	return listener{pipes, &net.UnixAddr{Net: "unix", Name: path}}, nil
}

// answers reports whether somebody listens at a path.
func answers(path string) bool {
	other, err := winio.DialPipe(path, nil)
	if err != nil {
		return false
	}
	_ = other.Close()
	return true
}

// listener accepts the connections of one pipe.
type listener struct {
	net.Listener
	address net.Addr
}

func (l listener) Addr() net.Addr { return l.address }

func (l listener) Accept() (net.Conn, error) {
	pipe, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return accepted{pipe, l.address}, nil
}

// accepted is the listener's end of a connection.
type accepted struct {
	net.Conn
	address net.Addr
}

func (c accepted) LocalAddr() net.Addr { return c.address }

func (c accepted) RemoteAddr() net.Addr { return c.address }

func handleOf(pipe net.Conn) windows.Handle {
	return windows.Handle(pipe.(interface{ Fd() uintptr }).Fd())
}

// Dial connects to a pipe. The other side cannot act with the caller's rights.
func Dial(ctx context.Context, path string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, busyTimeout)
	defer cancel()
	pipe, err := winio.DialPipeContext(ctx, path)
	if err != nil {
		return nil, err
	}
	if err := checkOwner(pipe, path); err != nil {
		_ = pipe.Close()
		return nil, err
	}
	return pipe, nil
}

// checkOwner returns ErrForeign if a pipe has this user's name but another owner. Every user can
// create a pipe with that name, and would get the passwords that are meant for a broker.
func checkOwner(pipe net.Conn, path string) error {
	user, err := ownUser()
	if err != nil || !strings.EqualFold(path, pathOf(user)) {
		return err
	}
	security, err := windows.GetSecurityInfo(
		handleOf(pipe), windows.SE_KERNEL_OBJECT, windows.OWNER_SECURITY_INFORMATION)
	if err != nil {
		return fmt.Errorf("find the owner of %s: %w", path, err)
	}
	owner, _, err := security.Owner()
	if err != nil || owner == nil || owner.String() != user {
		return ErrForeign
	}
	return nil
}

// UserOf returns who has connected, if a listener of this package has accepted c. The name is for
// records only: the rights of the pipe have already decided who gets in.
func UserOf(c net.Conn) (name string, isPipe bool) {
	pipe, isPipe := c.(accepted)
	if !isPipe {
		return "", false
	}
	name, err := accountBehind(handleOf(pipe.Conn))
	if err != nil {
		// A broker without the rights of an administrator cannot look at an administrator's process.
		return "an administrator", true
	}
	return name, true
}

// accountBehind returns the account of the process at the other end of a pipe, as DOMAIN\NAME.
func accountBehind(pipe windows.Handle) (string, error) {
	var processID uint32
	if err := windows.GetNamedPipeClientProcessId(pipe, &processID); err != nil {
		return "", err
	}
	process, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION, false, processID)
	if err != nil {
		return "", err
	}
	defer func() { _ = windows.CloseHandle(process) }()
	var token windows.Token
	if err := windows.OpenProcessToken(process, windows.TOKEN_QUERY, &token); err != nil {
		return "", err
	}
	defer token.Close()
	user, err := token.GetTokenUser()
	if err != nil {
		return "", err
	}
	account, domain, _, err := user.User.Sid.LookupAccount("")
	return domain + `\` + account, err
}
