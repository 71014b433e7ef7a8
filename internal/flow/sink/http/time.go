package http

import (
	"bytes"
	"hash/crc32"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// stride spreads the results of one message over a millisecond. Of the numbers near its golden
// section, this one leaves the widest gaps for other messages: 329,000 results are distinct.
const stride = 381_927

// instant returns the time of a result for a server that keeps one entry for each time: see ADR 79.
// The broker knows the millisecond. The nanoseconds come from the id, so a repetition has the same.
// An id is QUEUE-NUMBER[.RESULT] or has _ for -, and the number counts the messages in base 36.
func instant(received time.Time, id string) time.Time {
	if received.IsZero() {
		return time.Now()
	}
	id, result, _ := strings.Cut(id, ".")
	end := strings.LastIndexAny(id, "-_") + 1
	number, _ := strconv.ParseUint(id[end:], 36, 64)
	index, _ := strconv.ParseUint(result, 10, 64) // the first result has none
	within := uint64(crc32.ChecksumIEEE([]byte(id[:end]))) + number + index*stride
	return received.Truncate(time.Millisecond).Add(time.Duration(within % 1e6))
}

// pointTime returns the time of a result for InfluxDB. A message that has waited for a bridge keeps
// its place in the series, unless the action asks for the time of arrival, which is coarse.
func pointTime(m *lang.Message, coarse bool) time.Time {
	if coarse {
		return instant(m.Timestamp, m.ID)
	}
	return instant(m.FirstReceived(), m.ID)
}

// precisions are the units of time that the URLs of InfluxDB 1, 2 and 3 may name.
var precisions = map[string]time.Duration{
	"": 1, "n": 1, "ns": 1, "nanosecond": 1, "auto": 1,
	"u": time.Microsecond, "us": time.Microsecond, "microsecond": time.Microsecond,
	"ms": time.Millisecond, "millisecond": time.Millisecond,
	"s": time.Second, "second": time.Second, "m": time.Minute, "h": time.Hour,
}

// coarseTime finds the time that the manual of earlier releases has recommended.
var coarseTime = lazyregexp.New(` \$\{timestamp(\(\))?\}000000\b`)

// point finds a point of the line protocol: all up to the end of its fields, and what follows. Only
// the value of a field may be in quotation marks, and then it may have line breaks.
var point = lazyregexp.New(`(?m)^[ \t]*([^#\s](?:[^ \\\n]|\\.)* +` +
	`(?:="(?:[^"\\]|\\(?s:.))*"|[^ \\\n]|\\.)+)([^\n]*)`)

// stamp gives a time to the points that have none. With coarse it also does to those that have the
// whole millisecond of that time.
func stamp(lines []byte, at time.Time, precision string, coarse bool) []byte {
	unit, known := precisions[precision]
	if !known {
		return lines
	}
	var stamped []byte
	done, whole := 0, strconv.FormatInt(at.UnixMilli(), 10)+"000000"
	for _, m := range point.FindAllSubmatchIndex(lines, -1) {
		own := bytes.TrimSpace(lines[m[4]:m[5]])
		if len(own) == 0 || coarse && string(own) == whole {
			stamped = append(append(stamped, bytes.TrimRight(lines[done:m[3]], "\r")...), ' ')
			stamped, done = strconv.AppendInt(stamped, at.UnixNano()/int64(unit), 10), m[5]
		}
	}
	return append(stamped, lines[done:]...)
}
