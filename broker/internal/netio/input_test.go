package netio

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestSizeClassesWasteAQuarterAtMost(t *testing.T) {
	t.Parallel()
	sizes := map[int]int{}
	for n := 64; n < 1<<29; n += 1 + n/50 {
		class, size := sizeClass(n)
		again, _ := sizeClass(size)
		if other := sizes[class]; size < n || size > n+n/4 || again != class ||
			other != 0 && other != size {
			t.Fatalf("%d bytes are in class %d of %d", n, class, size)
		}
		sizes[class] = size
	}
}

func TestTheInputGrowsOnlyAsBytesArrive(t *testing.T) {
	t.Parallel()
	source := rand.NewChaCha8([32]byte{1})
	random, packet := rand.New(source), make([]byte, 3<<20)
	_, _ = source.Read(packet)
	var c Conn
	var all []byte
	for have, counted := 0, 0; have < len(packet); {
		p := packet[have:min(have+1+random.IntN(1+have/8), len(packet))]
		if space := c.space(); space != nil {
			p = space[:copy(space, p)]
		}
		have += len(p)
		all = c.Join(p)
		counted += c.Keep(all, len(packet))
		if c.Held() > max(64, have*5/2) || counted != c.Held() {
			t.Fatalf("%d bytes take %d, and %d are counted", have, c.Held(), counted)
		}
	}
	if c.Lend(all[:1<<20]) != nil {
		t.Error("a third of the input keeps all of it in memory")
	}
	lent := c.Lend(all[10:])
	c.Keep(nil, 0)
	Copy(make([]byte, len(packet)))
	if lent == nil || !bytes.Equal(all, packet) {
		t.Error("the packet was not lent, or is damaged")
	}
}
