package namedpipe

import (
	"crypto/rand"
	"errors"
	"net"
	"os/user"
	"slices"
	"syscall"
	"testing"
	"unsafe"

	"github.com/Microsoft/go-winio"
	"golang.org/x/sys/windows"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// accept accepts connections until the test ends.
func accept(t *testing.T, l net.Listener) <-chan net.Conn {
	t.Helper()
	t.Cleanup(func() { _ = l.Close() })
	connections := make(chan net.Conn, 10)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			connections <- c
		}
	}()
	return connections
}

func TestOnlyItsUserTheSystemAndAdministratorsMayOpenAPipe(t *testing.T) {
	path := prefix + rand.Text()
	accept(t, must(Listen(path)))
	client := must(Dial(t.Context(), path))
	defer client.Close()

	security := must(windows.GetSecurityInfo(
		handleOf(client), windows.SE_KERNEL_OBJECT, windows.DACL_SECURITY_INFORMATION))
	list, _, err := security.DACL()
	if err != nil || list == nil {
		t.Fatalf("the pipe has no access control list: %v", err)
	}
	var admitted []string
	for i := range uint32(list.AceCount) {
		var entry *windows.ACCESS_ALLOWED_ACE
		if err := windows.GetAce(list, i, &entry); err != nil {
			t.Fatal(err)
		}
		admitted = append(admitted, (*windows.SID)(unsafe.Pointer(&entry.SidStart)).String())
	}
	const system, administrators = "S-1-5-18", "S-1-5-32-544"
	want := []string{must(ownUser()), system, administrators}
	if !slices.Equal(admitted, want) {
		t.Errorf("the pipe admits %v, want %v", admitted, want)
	}
}

func TestTheListenerLearnsWhoHasConnected(t *testing.T) {
	path := prefix + rand.Text()
	connections := accept(t, must(Listen(path)))
	// Under Wine, a client that comes before the first call of Accept is never accepted.
	for range 2 {
		client := must(Dial(t.Context(), path))
		t.Cleanup(func() { _ = client.Close() })
	}

	name, isPipe := UserOf(<-connections)
	if want := must(user.Current()).Username; !isPipe || name != want {
		t.Errorf("the user is %q, %v, want %q", name, isPipe, want)
	}
}

func TestASecondListenerIsRefused(t *testing.T) {
	path := prefix + rand.Text()
	accept(t, must(Listen(path)))
	if _, err := Listen(path); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("got %v, want EADDRINUSE", err)
	}
}

func TestTheUsersOwnPipeIsTrusted(t *testing.T) {
	path := pathOf(must(ownUser()))
	accept(t, must(Listen(path)))
	client, err := Dial(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	_ = client.Close()
}

// Only an administrator can make a pipe with another owner, so this test needs those rights.
func TestAPipeWithTheUsersNameAndAnotherOwnerIsNotTrusted(t *testing.T) {
	path := pathOf(must(ownUser()))
	ofAdministrators := &winio.PipeConfig{SecurityDescriptor: "O:BAD:P(A;;GA;;;WD)"}
	accept(t, must(winio.ListenPipe(path, ofAdministrators)))
	if _, err := Dial(t.Context(), path); !errors.Is(err, ErrForeign) {
		t.Errorf("got %v, want ErrForeign", err)
	}
}
