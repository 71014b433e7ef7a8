package routing

import (
	"slices"

	"github.com/uniomq/unio/internal/lib/sizes"
)

// sortedNumbers is a multiset of numbers, in little more than eight bytes each. No change moves
// more than one chunk of them. The zero value is empty.
type sortedNumbers struct {
	chunks [][]uint64 // None is empty.
	lasts  []uint64   // It has the last number of each chunk.
}

const (
	maxChunk    = 256
	chunkGrowth = 16 // A chunk grows by so many numbers, because append would double it.
)

func (s *sortedNumbers) isEmpty() bool { return len(s.chunks) == 0 }

// find returns the position of the first number that is at least n. If there is none, chunk is
// len(s.chunks).
func (s *sortedNumbers) find(n uint64) (chunk, index int) {
	chunk, _ = slices.BinarySearch(s.lasts, n)
	if chunk < len(s.chunks) {
		index, _ = slices.BinarySearch(s.chunks[chunk], n)
	}
	return chunk, index
}

func (s *sortedNumbers) has(n uint64) bool {
	chunk, index := s.find(n)
	return chunk < len(s.chunks) && s.chunks[chunk][index] == n
}

// add inserts a number in its order. One beyond all others goes to the last chunk, and a chunk that
// becomes full is split in two.
func (s *sortedNumbers) add(n uint64) {
	if s.isEmpty() {
		s.chunks, s.lasts = [][]uint64{{n}}, []uint64{n}
		return
	}
	chunk, index := s.find(n)
	if chunk == len(s.chunks) {
		chunk--
		index, s.lasts[chunk] = len(s.chunks[chunk]), n
	}
	numbers := s.chunks[chunk]
	if len(numbers) == cap(numbers) {
		numbers = append(make([]uint64, 0, len(numbers)+chunkGrowth), numbers...)
	}
	s.chunks[chunk] = slices.Insert(numbers, index, n)
	// The limit is maxChunk. The simulator chooses a smaller one, so that splits happen.
	if len(s.chunks[chunk]) == 2*sizes.Choose("half of a chunk", maxChunk/2, 1) {
		s.split(chunk)
	}
}

func (s *sortedNumbers) split(chunk int) {
	half := len(s.chunks[chunk]) / 2
	low, high := s.chunks[chunk][:half], s.chunks[chunk][half:]
	s.chunks = slices.Replace(s.chunks, chunk, chunk+1, slices.Clone(low), slices.Clone(high))
	s.lasts = slices.Insert(s.lasts, chunk, low[len(low)-1])
}

// remove removes a number once, and reports whether it was there.
func (s *sortedNumbers) remove(n uint64) bool {
	chunk, index := s.find(n)
	if chunk == len(s.chunks) || s.chunks[chunk][index] != n {
		return false
	}
	numbers := slices.Delete(s.chunks[chunk], index, index+1)
	if len(numbers) == 0 {
		s.chunks = slices.Delete(s.chunks, chunk, chunk+1)
		s.lasts = slices.Delete(s.lasts, chunk, chunk+1)
		return true
	}
	// A chunk that has shrunk to less than half gives its spare memory back.
	if cap(numbers) > 2*len(numbers)+chunkGrowth {
		numbers = slices.Clone(numbers)
	}
	s.chunks[chunk], s.lasts[chunk] = numbers, numbers[len(numbers)-1]
	return true
}

// each calls visit for the numbers from low to high, both included, in order.
func (s *sortedNumbers) each(low, high uint64, visit func(uint64)) {
	for chunk, index := s.find(low); chunk < len(s.chunks); chunk, index = chunk+1, 0 {
		for _, n := range s.chunks[chunk][index:] {
			if n > high {
				return
			}
			visit(n)
		}
	}
}

// list returns all numbers in order.
func (s *sortedNumbers) list() []uint64 { return slices.Concat(s.chunks...) }
