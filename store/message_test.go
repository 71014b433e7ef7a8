package store

import (
	"testing"
	"unsafe"
)

func TestAMessageStaysInItsSizeClass(t *testing.T) {
	if size := unsafe.Sizeof(Message{}); size > 144 {
		t.Errorf("a message has %d bytes, want at most 144", size)
	}
}
