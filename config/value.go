package config

import (
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/lib/amount"
)

// value is the value of one line. The kind of its option says which field holds it.
type value struct {
	on     bool   // Bool
	number int64  // Number; Duration in seconds
	text   string // Text, Word and Fields
}

// read reads the value of a line. rest is the text after the value. It is empty for
// kinds whose value is the whole line.
func (o *Option) read(text string) (v value, rest string, err error) {
	if text == "" {
		return v, "", expected("%s, found nothing", o.Values())
	}
	if !utf8.ValidString(text) {
		return v, "", expected("UTF-8")
	}
	if o.Kind == Text || o.Kind == Fields {
		return value{text: text}, "", nil
	}
	word, rest := cutWord(text)
	v.text = word
	switch o.Kind {
	case Bool:
		v.on, err = readBool(word)
	case Number:
		v.number, err = o.readNumber(word)
	case Word:
		if !slices.Contains(o.Words, word) {
			err = expected("%s, not %q", o.Values(), word)
		}
	case Duration:
		v.number, err = readDuration(word)
	case Text, Fields: // above
	}
	return v, rest, err
}

// readBool reads true or false, or 1 or 0, as Mosquitto does.
func readBool(word string) (bool, error) {
	switch word {
	case "true", "1":
		return true, nil
	case "false", "0":
		return false, nil
	}
	return false, expected("true or false, not %q", word)
}

// readNumber reads an integer: decimal, octal after 0 or hexadecimal after 0x, as
// strtol(3) does for Mosquitto.
func (o *Option) readNumber(word string) (int64, error) {
	n, err := strconv.ParseInt(word, 0, 64)
	isValid := err == nil && !strings.Contains(word, "_")
	if !isValid {
		n, isValid = readAmount(word, o.Unit)
	}
	if !isValid {
		return 0, expected("a number, %s, not %q", o.Values(), word)
	}
	if n < o.Min && o.Lowest {
		n = o.Min
	}
	if n < o.Min || n > o.Max {
		return 0, expected("%s, not %s", o.Values(), word)
	}
	return n, nil
}

// readAmount reads a size such as 500M or a duration such as 7d, as a whole number of an option's
// unit. A word without a unit of its own is none, so a wrong octal number stays wrong.
func readAmount(word, unit string) (n int64, ok bool) {
	if word == "" || strings.ContainsAny(word[len(word)-1:], "0123456789") {
		return 0, false
	}
	if unit == "bytes" {
		n, err := amount.ParseSize(word)
		return n, err == nil
	}
	per := map[string]time.Duration{
		"milliseconds": time.Millisecond, "seconds": time.Second, "minutes": time.Minute,
	}[unit]
	d, err := amount.ParseDuration(word)
	if err != nil || per == 0 || d%per != 0 {
		return 0, false
	}
	return int64(d / per), true
}

// seconds maps Mosquitto's units of time to their length in seconds.
var seconds = map[byte]int64{
	's': 1, 'h': 60 * 60, 'd': 24 * 60 * 60, 'w': 7 * 24 * 60 * 60,
	'm': 30 * 24 * 60 * 60, 'y': 365 * 24 * 60 * 60,
}

// readDuration reads a duration such as "14d" and returns it in seconds. It refuses durations
// of more than 292 years, because time.Duration cannot hold them.
func readDuration(word string) (int64, error) {
	const most = int64(math.MaxInt64 / time.Second)
	number, unit := word[:len(word)-1], word[len(word)-1]
	n, err := strconv.ParseInt(number, 10, 64)
	per, known := seconds[unit]
	if combined, ok := readAmount(word, "seconds"); err != nil && ok && combined > 0 {
		return combined, nil // It has several units, as in 1h30m, or a fraction.
	}
	if err != nil || !known || n < 1 || n > most/per {
		return 0, expected("a positive number and one of s, h, d, w, m, y, such as 14d, not %q",
			word)
	}
	return n * per, nil
}

// readNetworks reads a list of addresses and networks. An IPv4 address that is written as an IPv6
// address (::ffff:192.0.2.1) becomes an IPv4 address.
func readNetworks(text string) (all []netip.Prefix, err error) {
	for _, word := range strings.FieldsFunc(text, func(r rune) bool {
		return r == ',' || strings.ContainsRune(blanks, r)
	}) {
		p, err := netip.ParsePrefix(word)
		if a, errAddr := netip.ParseAddr(word); errAddr == nil && a.Zone() == "" {
			a = a.Unmap()
			p, err = a.Prefix(a.BitLen())
		}
		if err != nil || p.Addr().Is4In6() {
			return nil, expected("addresses and networks, such as 192.0.2.0/24, not %q", word)
		}
		all = append(all, p.Masked())
	}
	return all, nil
}

// blanks are the characters that separate words.
const blanks = " \t"

// cutWord returns the first word of a line and the text after it, without blanks around it.
func cutWord(line string) (word, rest string) {
	line = strings.Trim(line, blanks)
	if i := strings.IndexAny(line, blanks); i >= 0 {
		return line[:i], strings.TrimLeft(line[i:], blanks)
	}
	return line, ""
}
