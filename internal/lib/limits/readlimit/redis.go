package readlimit

import (
	"bytes"
	"errors"
	"strconv"
)

// redisItemSize is what redigo needs for an item of an array, with its stack, in bytes.
const redisItemSize = 256

// Redis is the Framing for redigo, which allocates what a string or an array announces.
func Redis(r *Reader) (int, error) {
	line, err := r.Line()
	if err != nil {
		return 0, err
	}
	kind, number := line[0], string(bytes.TrimSuffix(line[1:], []byte("\r\n")))
	if kind != '$' && kind != '*' || number == "-1" {
		return len(line), r.Spend(int64(len(line)))
	}
	size, err := strconv.ParseUint(number, 10, 30)
	if errors.Is(err, strconv.ErrSyntax) { // a number that is too large becomes the largest one
		return 0, ErrMalformed
	}
	if kind == '*' {
		return len(line), r.Spend(int64(len(line)) + int64(size)*redisItemSize)
	}
	length := len(line) + int(size) + len("\r\n")
	return length, r.Spend(int64(length))
}
