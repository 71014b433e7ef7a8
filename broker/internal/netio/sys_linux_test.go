package netio

import (
	"os"
	"testing"
)

// A program can give the broker a connection whose descriptor is not a socket.
func TestReadAndWriteServeAPipe(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	if n, err := Write(w.Fd(), []byte("abc")); n != 3 || err != nil {
		t.Fatalf("Write returns %d, %v", n, err)
	}
	p := make([]byte, 9)
	if n, err := Read(r.Fd(), p); err != nil || string(p[:n]) != "abc" {
		t.Errorf("Read returns %d, %v: %q", n, err, p)
	}
}
