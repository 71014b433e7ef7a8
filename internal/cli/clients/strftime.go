package clients

import (
	"fmt"
	"time"

	"github.com/uniomq/unio/internal/observe/mosqlog"
)

// appendTime appends what strftime(3) prints for a conversion. For N, which only Mosquitto has, it
// appends the nanoseconds. It appends an unknown conversion without changes.
func appendTime(b []byte, verb byte, t time.Time) []byte {
	weekday := int(t.Weekday())
	switch verb {
	case '%':
		return append(b, "%%"...)
	case 'g':
		year, _ := t.ISOWeek()
		return fmt.Appendf(b, "%02d", year%100)
	case 'n':
		return append(b, '\n')
	case 'N':
		return fmt.Appendf(b, "%09d", t.Nanosecond())
	case 'P':
		return t.AppendFormat(b, "pm")
	case 't':
		return append(b, '\t')
	case 'U': // weeks begin on Sunday
		return fmt.Appendf(b, "%02d", (t.YearDay()+6-weekday)/7)
	case 'W': // weeks begin on Monday
		return fmt.Appendf(b, "%02d", (t.YearDay()+6-(weekday+6)%7)/7)
	}
	return mosqlog.AppendConversion(b, t, verb)
}
