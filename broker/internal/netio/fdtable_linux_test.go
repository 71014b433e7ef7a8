package netio

import (
	"net"
	"os"
	"regexp"
	"strconv"
	"testing"

	"github.com/uniomq/unio/internal/lib/limits/resources"
)

// tableSize returns the size of the kernel's table of descriptors.
func tableSize(t *testing.T) int {
	t.Helper()
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	size, err := strconv.Atoi(string(regexp.MustCompile(`FDSize:\s+(\d+)`).FindSubmatch(status)[1]))
	if err != nil {
		t.Fatal(err)
	}
	return size
}

func TestTheTableOfDescriptorsGrowsBeforeItIsFull(t *testing.T) {
	tcp, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	l, err := Listen(tcp, func() bool { return false }, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	s, _ := l.(*socketListener)
	for _, fd := range []int{0, firstTableSize / 2} {
		if fd > 0 {
			s.table.note(fd, s.raw)
		}
		s.table.growing.Wait()
		want := min(max(firstTableSize, 8*fd), int(resources.OpenFiles()))
		if size := tableSize(t); size < want {
			t.Errorf("after the descriptor %d the table has %d, want %d", fd, size, want)
		}
	}
}
