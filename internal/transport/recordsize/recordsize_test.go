package recordsize

import (
	"slices"
	"testing"
)

// hello returns a ClientHello with one suite and some extensions.
func hello(extensions ...byte) []byte {
	body := slices.Concat(make([]byte, 2+randomLength), []byte{0, 0, 2, 0xc0, 0x2f, 1, 0},
		[]byte{0, byte(len(extensions))}, extensions)
	return append([]byte{1, 0, 0, byte(len(body))}, body...)
}

func record(fragment []byte) []byte {
	return append([]byte{22, 3, 1, 0, byte(len(fragment))}, fragment...)
}

func TestTheSmallestRequestCounts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		extensions []byte
		want       int
	}{
		"none":             {nil, Max},
		"Tasmota":          {[]byte{0, 23, 0, 0, 0, 1, 0, 1, 2}, 1024},
		"a browser":        {[]byte{0, 28, 0, 2, 0x40, 1}, Max},
		"both":             {[]byte{0, 1, 0, 1, 4, 0, 28, 0, 2, 2, 1}, 512},
		"an unknown code":  {[]byte{0, 1, 0, 1, 0}, Max},
		"too small a size": {[]byte{0, 28, 0, 2, 0, 1}, Max},
	} {
		if got, isKnown := OfRecords(record(hello(c.extensions...))); got != c.want || !isKnown {
			t.Errorf("%s: got %d and %v, want %d", name, got, isKnown, c.want)
		}
	}
}

func TestAHelloMayComeInPieces(t *testing.T) {
	t.Parallel()
	message := hello(0, 1, 0, 1, 1)
	sent := slices.Concat(record(message[:2]), record(message[2:40]), record(message[40:]))
	for n := range len(sent) {
		if _, isKnown := OfRecords(sent[:n]); isKnown {
			t.Fatalf("the size is known after %d of %d bytes", n, len(sent))
		}
	}
	if got, isKnown := OfRecords(sent); got != 512 || !isKnown {
		t.Errorf("got %d and %v", got, isKnown)
	}
}
