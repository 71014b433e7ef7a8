package simnet

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/simulator/process"
)

// pair is a connection between two hosts.
type pair struct {
	network        *Network
	a, b           *Host
	stackA, stackB *Stack
	atA, atB       net.Conn
}

const addressOfB = "10.0.0.2:80"

func withPair(t *testing.T, test func(*testing.T, *pair)) {
	synctest.Test(t, func(t *testing.T) {
		process.Begin(1)
		p := &pair{network: New(time.Millisecond, 1)}
		p.a = p.network.AddHost(netip.MustParseAddr("10.0.0.1"))
		p.b = p.network.AddHost(netip.MustParseAddr("10.0.0.2"))
		p.stackA, p.stackB = p.a.NewStack(), p.b.NewStack()
		l, err := p.stackB.Listen(t.Context(), nil, "tcp", addressOfB)
		if err == nil {
			p.atA, err = p.stackA.Connect(t.Context(), "tcp", addressOfB)
		}
		if err == nil {
			p.atB, err = l.Accept()
		}
		if err != nil {
			t.Fatal(err)
		}
		test(t, p)
	})
}

func write(t *testing.T, c net.Conn, text string) {
	t.Helper()
	if _, err := io.WriteString(c, text); err != nil {
		t.Fatal(err)
	}
}

// read returns what arrives within a minute, how long that has taken, and the error at its end.
func read(c net.Conn, n int) (string, time.Duration, error) {
	began, buffer := time.Now(), make([]byte, n)
	_ = c.SetReadDeadline(began.Add(time.Minute))
	n, err := io.ReadFull(c, buffer)
	return string(buffer[:n]), time.Since(began), err
}

func TestACutDelaysOneDirectionAndLosesNothing(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.network.Cut(p.a, p.b, 5*time.Second)
		write(t, p.atA, "one")
		write(t, p.atA, "two")
		write(t, p.atB, "back")
		text, took, err := read(p.atA, 4)
		if text != "back" || took > 2*time.Millisecond {
			t.Errorf("the other direction has given %q after %v: %v", text, took, err)
		}
		text, took, err = read(p.atB, 6)
		if text != "onetwo" || took < 4*time.Second || took > 7*time.Second {
			t.Errorf("the cut direction has given %q after %v: %v", text, took, err)
		}
	})
}

func TestAKilledProcessClosesItsSockets(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		write(t, p.atB, "last")
		p.stackB.Kill()
		if text, _, err := read(p.atA, 5); text != "last" || !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("got %q and %v, want the last bytes and their end", text, err)
		}
		_, err := p.stackA.Connect(t.Context(), "tcp", addressOfB)
		if !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a new connection gives %v", err)
		}
	})
}

func TestAHostWithoutPowerIsSilentUntilItIsBackAndGetsAPacket(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.network.Cut(p.b, p.a, time.Second)
		write(t, p.atB, "never leaves")
		p.stackB.CutPower(90 * time.Second)
		if text, _, err := read(p.atA, 1); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("got %q and %v, want nothing", text, err)
		}
		write(t, p.atA, "anybody?")
		if _, took, err := read(p.atA, 1); !errors.Is(err, syscall.ECONNRESET) ||
			took < 29*time.Second {
			t.Errorf("got %v after %v, want a reset once the host is back", err, took)
		}
	})
}

func TestAWriteWaitsForAReaderThatIsBehind(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		write(t, p.atA, string(make([]byte, window)))
		go func() {
			time.Sleep(time.Second)
			_, _, _ = read(p.atB, window)
		}()
		began := time.Now()
		write(t, p.atA, "more")
		if took := time.Since(began); took != time.Second {
			t.Errorf("the write has taken %v", took)
		}
	})
}
