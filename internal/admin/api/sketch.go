package api

import (
	"encoding/binary"
	"hash/fnv"
	"io"
	"math"
	"slices"

	"github.com/uniomq/unio/internal/cluster/fanout"
)

// A sketch has the smallest hashes of a set of texts. Several sketches tell how many different
// texts all sets have together: exactly if they are complete, and else within about two percent.
type sketch struct {
	Hashes   []byte // 8 bytes each, in order
	Complete bool   // it has all hashes

	all []uint64 // before finish
	cut bool
}

// sketchSize is how many hashes a sketch has at most.
const sketchSize = 4096

func (s *sketch) add(text string) {
	h := fnv.New64a()
	_, _ = io.WriteString(h, text) // a hash has no errors
	// the hashes of similar texts are similar before this, and must be spread evenly
	x := h.Sum64()
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	if s.all = append(s.all, x^x>>31); len(s.all) == 2*sketchSize {
		s.shorten()
	}
}

func (s *sketch) shorten() {
	slices.Sort(s.all)
	if len(s.all) > sketchSize {
		s.all, s.cut = s.all[:sketchSize], true
	}
}

// finish makes the sketch ready to travel.
func (s *sketch) finish() {
	s.shorten()
	s.Complete = !s.cut
	for _, x := range s.all {
		s.Hashes = binary.LittleEndian.AppendUint64(s.Hashes, x)
	}
	s.all = nil
}

// distinct returns how many different filters all machines have.
func distinct(parts []fanout.Answer[*filterPart]) int {
	var all []uint64
	known := uint64(math.MaxUint64) // up to this hash, all are known
	for _, p := range parts {
		var last uint64
		for h := p.Value.Some.Hashes; len(h) >= 8; h = h[8:] {
			last = binary.LittleEndian.Uint64(h)
			all = append(all, last)
		}
		if !p.Value.Some.Complete {
			known = min(known, last)
		}
	}
	slices.Sort(all)
	all = slices.Compact(all)
	n, _ := slices.BinarySearch(all, known)
	if known == math.MaxUint64 {
		return len(all)
	}
	return int(float64(n) / float64(known) * math.MaxUint64)
}
