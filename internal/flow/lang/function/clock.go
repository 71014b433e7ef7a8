package function

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// field is a part of the format of a time: text, or a letter of Java's patterns and how often it is
// repeated. Formats with percent signs are turned into the same fields.
type field struct {
	text   string
	letter byte
	count  int
}

// known are the letters that a field can have.
const known = "yuYCMwdDeEHhkKmsSaGZzVXx"

// countFormat counts the work with a format, each byte of which may be a field.
func (e *Env) countFormat(s string) {
	const fieldBytes = 128
	e.Hold(int64(len(s)) * fieldBytes)
	e.Free(int64(len(s)) * fieldBytes)
	e.SpendProduct(len(s), 8, 1)
}

// letterFormat reads a pattern as Java has them: yyyy-MM-dd 'at' HH:mm:ss. All but the letters of
// ASCII is text.
func (e *Env) letterFormat(s string) (fields []field, wrong string) {
	e.countFormat(s)
	for s != "" {
		c := s[0]
		if c == '\'' {
			quoted, rest, closed := strings.Cut(s[1:], "'")
			if !closed {
				return nil, "the pattern has a quotation mark without another"
			}
			if quoted == "" {
				quoted = "'"
			}
			fields, s = append(fields, field{text: quoted}), rest
			continue
		}
		count := 1
		for count < len(s) && (s[count] == c || c >= utf8.RuneSelf && s[count] >= utf8.RuneSelf) {
			count++
		}
		if !isLetter(c) {
			fields = append(fields, field{text: s[:count]})
		} else {
			if strings.IndexByte(known, c) < 0 {
				return nil, "the pattern has the letter " + s[:1] + ", which is not known"
			}
			if c == 'Y' { // the year of the era, as in Joda-Time, which AWS IoT follows
				c = 'y'
			}
			fields = append(fields, field{letter: c, count: count})
		}
		s = s[count:]
	}
	return fields, ""
}

func isLetter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' }

// percents are what can stand after a percent sign, with the field that it is.
var percents = []struct {
	sign string
	field
}{
	{"Y", field{letter: 'y', count: 4}},
	{"m", field{letter: 'M', count: 2}},
	{"d", field{letter: 'd', count: 2}},
	{"H", field{letter: 'H', count: 2}},
	{"M", field{letter: 'm', count: 2}},
	{"S", field{letter: 's', count: 2}},
	{"3N", field{letter: 'S', count: 3}},
	{"6N", field{letter: 'S', count: 6}},
	{"N", field{letter: 'S', count: 9}},
	{"z", field{letter: 'x', count: 4}},
	{":z", field{letter: 'x', count: 3}},
	{"::z", field{letter: 'x', count: 5}},
	{"%", field{text: "%"}},
}

// percentFormat reads a format as date(1) has them: %Y-%m-%d %H:%M:%S.
func (e *Env) percentFormat(s string) (fields []field, wrong string) {
	e.countFormat(s)
next:
	for {
		before, rest, found := strings.Cut(s, "%")
		fields = append(fields, field{text: before})
		if !found {
			return fields, ""
		}
		for _, p := range percents {
			if s, found = strings.CutPrefix(rest, p.sign); found {
				fields = append(fields, p.field)
				continue next
			}
		}
		return nil, "expected %Y, %m, %d, %H, %M, %S, %N, %3N, %6N, %z, %:z, %::z or %%"
	}
}

// format returns t as text.
func format(fields []field, t time.Time) string {
	var out strings.Builder
	for _, f := range fields {
		out.WriteString(f.text)
		if f.letter != 0 && out.Len() <= MaxText {
			out.WriteString(f.of(t))
		}
	}
	return out.String()
}

// of returns the value of a field.
func (f field) of(t time.Time) string {
	digits := func(n int) string { return fmt.Sprintf("%0*d", min(f.count, 9), n) }
	words := func(short, long string) string {
		if f.count > 3 {
			return t.Format(long)
		}
		return t.Format(short)
	}
	switch f.letter {
	case 'y', 'u':
		if f.count == 2 {
			return t.Format("06")
		}
		return digits(t.Year())
	case 'M':
		if f.count > 2 {
			return words("Jan", "January")
		}
		return digits(int(t.Month()))
	case 'E':
		return words("Mon", "Monday")
	case 'S':
		return fmt.Sprintf("%09d", t.Nanosecond())[:min(f.count, 9)]
	case 'a':
		return t.Format("PM")
	case 'G':
		return "AD"
	case 'z', 'V':
		return t.Format("MST")
	case 'Z', 'X', 'x':
		return f.offset(t)
	default:
		return digits(f.number(t))
	}
}

// number returns the value of a field that is a small number.
func (f field) number(t time.Time) int {
	switch f.letter {
	case 'd':
		return t.Day()
	case 'D':
		return t.YearDay()
	case 'C':
		return t.Year() / 100
	case 'w':
		_, week := t.ISOWeek()
		return week
	case 'e': // Monday is 1
		return (int(t.Weekday())+6)%7 + 1
	case 'H':
		return t.Hour()
	case 'k': // 1 to 24
		return (t.Hour()+23)%24 + 1
	case 'K': // 0 to 11
		return t.Hour() % 12
	case 'h':
		return (t.Hour()+11)%12 + 1
	case 'm':
		return t.Minute()
	default:
		return t.Second()
	}
}

// offset returns the offset of a time zone. Fields with x are never Z.
func (f field) offset(t time.Time) string {
	layout := map[int]string{1: "Z07", 2: "Z0700", 3: "Z07:00", 4: "Z070000", 5: "Z07:00:00"}
	switch {
	case f.letter == 'Z' && f.count == 2:
		return t.Format("-07:00")
	case f.letter == 'Z':
		return t.Format("-0700")
	case f.letter == 'x' && f.count == 4: // %z of date(1)
		return t.Format("-0700")
	case f.letter == 'x':
		return t.Format("-" + strings.TrimPrefix(layout[min(f.count, 5)], "Z"))
	default:
		return t.Format(layout[min(f.count, 5)])
	}
}

// moment is a time of which not all fields are known yet.
type moment struct {
	year, month, day, yearDay     int
	hour, minute, second, nanos   int
	half, afternoon, beforeChrist bool
	zone                          *time.Location
}

// parse reads a time. z is the zone of a text without one.
func (e *Env) parse(fields []field, s string, z *time.Location) (time.Time, bool) {
	m := moment{year: 1970, month: 1, day: 1, zone: z}
	for i, f := range fields {
		if f.letter == 0 {
			rest, found := strings.CutPrefix(s, f.text)
			if !found {
				return time.Time{}, false
			}
			s = rest
			continue
		}
		if s == "" && strings.IndexByte("zVZXx", f.letter) >= 0 {
			continue // a text may leave its zone out
		}
		// two fields without anything between them have as many digits as letters
		adjacent := i+1 < len(fields) && fields[i+1].letter != 0
		rest, ok := m.read(e, f, s, adjacent)
		if !ok {
			return time.Time{}, false
		}
		s = rest
	}
	if m.half {
		m.hour %= 12
		if m.afternoon {
			m.hour += 12
		}
	}
	if m.yearDay > 0 {
		m.month, m.day = 1, m.yearDay
	}
	t := time.Date(m.year, time.Month(m.month), m.day, m.hour, m.minute, m.second, m.nanos, m.zone)
	exists := m.yearDay > 0 || t.Day() == m.day // there is no 31 February
	return t, s == "" && exists && !m.beforeChrist
}

// read reads one field and returns the rest of the text.
func (m *moment) read(e *Env, f field, s string, adjacent bool) (rest string, ok bool) {
	switch f.letter {
	case 'M':
		if f.count > 2 {
			return readMonth(s, &m.month)
		}
	case 'E':
		return readWeekday(s)
	case 'a':
		if len(s) < 2 {
			return "", false
		}
		m.afternoon = strings.EqualFold(s[:2], "pm")
		return s[2:], m.afternoon || strings.EqualFold(s[:2], "am")
	case 'G':
		rest, ok = strings.CutPrefix(s, "AD")
		if !ok {
			rest, ok = strings.CutPrefix(s, "BC")
			m.beforeChrist = ok
		}
		return rest, ok
	case 'z', 'V', 'Z', 'X', 'x':
		m.zone, rest, ok = e.readZone(s)
		return rest, ok
	}
	most := 9
	if adjacent || f.letter != 'y' && f.letter != 'u' && f.letter != 'S' {
		most = max(f.count, 2)
	}
	n, digits := 0, 0
	for digits < len(s) && digits < most && s[digits]-'0' <= 9 {
		n = n*10 + int(s[digits]-'0')
		digits++
	}
	return s[digits:], digits > 0 && m.set(f, n, digits)
}

// set sets a field that is a number, and reports whether the number is possible.
func (m *moment) set(f field, n, digits int) bool {
	most := 59
	switch f.letter {
	case 'y', 'u':
		if m.year = n; f.count == 2 {
			m.year += 2000
		}
		return true
	case 'C', 'w', 'e': // they are only written
		return false
	case 'M':
		m.month, most = n, 12
	case 'd':
		m.day, most = n, 31
	case 'D':
		m.yearDay, most = n, 366
	case 'H', 'k':
		m.hour, most = n%24, 24
	case 'h', 'K':
		m.hour, m.half, most = n, true, 12
	case 'm':
		m.minute = n
	case 's':
		m.second = n
	case 'S':
		for ; digits < 9; digits++ {
			n *= 10
		}
		m.nanos = n
		return true
	}
	least := strings.IndexByte("MdD", f.letter) >= 0
	return n <= most && (n > 0 || !least)
}

func readMonth(s string, month *int) (rest string, ok bool) {
	for m := time.January; m <= time.December; m++ {
		for _, name := range []string{m.String(), m.String()[:3]} {
			if len(s) >= len(name) && strings.EqualFold(s[:len(name)], name) {
				*month = int(m)
				return s[len(name):], true
			}
		}
	}
	return "", false
}

func readWeekday(s string) (rest string, ok bool) {
	for d := time.Sunday; d <= time.Saturday; d++ {
		for _, name := range []string{d.String(), d.String()[:3]} {
			if len(s) >= len(name) && strings.EqualFold(s[:len(name)], name) {
				return s[len(name):], true
			}
		}
	}
	return "", false
}

// readZone reads Z, an offset, a name such as Europe/Paris, or UTC or GMT with an offset.
func (e *Env) readZone(s string) (z *time.Location, rest string, ok bool) {
	if rest, ok = strings.CutPrefix(s, "Z"); ok {
		return time.UTC, rest, true
	}
	length := strings.IndexFunc(s, func(c rune) bool {
		return c != '/' && c != '_' && (c > 0x7f || !isLetter(byte(c)))
	})
	if length < 0 {
		length = len(s)
	}
	name := s[:length]
	if name == "" || name == "UTC" || name == "GMT" {
		seconds, rest, ok := readOffset(s[length:])
		if !ok && name != "" {
			return time.UTC, s[length:], true
		}
		return time.FixedZone("", seconds), rest, ok
	}
	e.Spend(zoneSteps)
	z, problem := LoadZone(name)
	return z, s[length:], problem == ""
}

// readOffset reads +HH, +HHMM, +HH:MM, +HHMMSS or +HH:MM:SS.
func readOffset(s string) (seconds int, rest string, ok bool) {
	if s == "" || s[0] != '+' && s[0] != '-' {
		return 0, s, false
	}
	sign, unit := s[0], 3600
	s = s[1:]
	for ; unit > 0; unit /= 60 {
		digits := s
		if unit < 3600 {
			digits = strings.TrimPrefix(s, ":")
		}
		if len(digits) < 2 {
			break
		}
		n, err := strconv.ParseUint(digits[:2], 10, 8)
		if err != nil || n > 59 {
			break
		}
		seconds += int(n) * unit
		s = digits[2:]
	}
	if sign == '-' {
		seconds = -seconds
	}
	return seconds, s, unit < 3600 && seconds > -86400 && seconds < 86400
}
