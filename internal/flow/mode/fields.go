package mode

import "encoding/binary"

// All binary formats of this package are sequences of varints, and of byte strings that follow
// their lengths.

func appendBytes[S ~string | ~[]byte](dst []byte, text S) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(text))), text...)
}

// A scanner reads such a sequence. Once it is damaged, it is empty and returns zero values.
type scanner struct {
	rest    []byte
	damaged bool
}

func (s *scanner) more() bool { return len(s.rest) > 0 }

func (s *scanner) take(n uint64) []byte {
	if n > uint64(len(s.rest)) {
		*s = scanner{damaged: true}
		return nil
	}
	taken := s.rest[:n:n]
	s.rest = s.rest[n:]
	return taken
}

func (s *scanner) uvarint() uint64 {
	n, size := binary.Uvarint(s.rest)
	if size <= 0 {
		*s = scanner{damaged: true}
		return 0
	}
	s.rest = s.rest[size:]
	return n
}

func (s *scanner) bytes() []byte { return s.take(s.uvarint()) }

func (s *scanner) time() int64 { return int64(s.uvarint()) }

func appendTime(dst []byte, at int64) []byte { return binary.AppendUvarint(dst, uint64(at)) }

// flagIf returns a flag if it is set, and otherwise 0.
func flagIf(isSet bool, flag uint64) uint64 {
	if isSet {
		return flag
	}
	return 0
}
