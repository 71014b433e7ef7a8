package client_test

import (
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/client"
)

func TestDialSetsTheOptionsOfTCP(t *testing.T) {
	t.Parallel()
	l := testenv.Listen(t)
	conn, err := (&client.Dialer{
		Address: l.Addr().String(), Bind: "127.0.0.2", UserTimeout: 5 * time.Second,
		KeepAlive: net.KeepAliveConfig{
			Enable: true, Idle: 70 * time.Second, Interval: 7 * time.Second, Count: 3,
		},
	}).Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if from := conn.LocalAddr().(*net.TCPAddr).IP.String(); from != "127.0.0.2" {
		t.Errorf("connected from %s", from)
	}
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	const userTimeout = 18 // see tcp(7)
	if err := raw.Control(func(fd uintptr) {
		for option, want := range map[int]int{
			userTimeout: 5000, syscall.TCP_KEEPIDLE: 70, syscall.TCP_KEEPINTVL: 7,
			syscall.TCP_KEEPCNT: 3,
		} {
			got, err := syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, option)
			if err != nil || got != want {
				t.Errorf("option %d is %d, %v; want %d", option, got, err, want)
			}
		}
	}); err != nil {
		t.Error(err)
	}
}

func TestDialUsesMultipathTCPIfTheSystemHasIt(t *testing.T) {
	t.Parallel()
	enabled, _ := os.ReadFile("/proc/sys/net/mptcp/enabled")
	has := strings.TrimSpace(string(enabled)) == "1"
	for _, wanted := range []bool{false, true} {
		l := testenv.Listen(t)
		conn, err := (&client.Dialer{
			Address: l.Addr().String(), Multipath: wanted,
		}).Dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		got, err := conn.(*net.TCPConn).MultipathTCP()
		if err != nil || got != (wanted && has) {
			t.Errorf("Multipath %v: used %v, %v", wanted, got, err)
		}
	}
}
