package escape

import (
	"encoding/hex"
	"net/url"
	"strings"
)

// The places in a URL.
const (
	inPath place = iota
	inName
	inValue
)

// URL is the path of a URL, and its query. In the path it escapes only what net/url would not.
var URL = &Syntax{always: true, isAddress: true, step: stepURL, put: putURL}

// form is a query on its own.
var form = &Syntax{
	step: func(at place, c byte) place { return stepURL(max(at, inName), c) },
	put: func(dst []byte, v value) ([]byte, error) {
		v.at = max(v.at, inName)
		return putURL(dst, v)
	},
}

func stepURL(at place, c byte) place {
	switch {
	case at == inPath && c == '?', at != inPath && c == '&':
		return inName
	case at == inName && c == '=':
		return inValue
	}
	return at
}

func putURL(dst []byte, v value) ([]byte, error) {
	if v.at == inValue { // the server may read it as JSON after it has decoded it
		lead := v.lead()
		after, _, _ := strings.Cut(v.After, "&")
		var err error
		v.text, _, err = v.inJSON(decode(lead[strings.LastIndexByte(lead, '&')+1:]), decode(after))
		if err != nil {
			return nil, err
		}
	}
	return Percent(dst, v.text, func(c byte) bool {
		if v.at == inPath {
			return isControl(c) || in("%?#", c) || c == '/' && !in(v.Separators, c)
		}
		return NotInURL(c) || in("%&+;", c) || c == '=' && v.at == inName
	}), nil
}

// decode returns a part of a query as a server reads it, or as it is if it has a stray %.
func decode(text string) string {
	if plain, err := url.QueryUnescape(text); err == nil {
		return plain
	}
	return text
}

// NotInURL reports whether a byte must be encoded in both the path and the query of a URL.
func NotInURL(c byte) bool { return isControl(c) || c > '~' || in(" \"#<>\\^`{|}", c) }

func isControl(c byte) bool { return c < ' ' || c == 0x7f }

// Percent appends a text, with %XX for the bytes that special reports.
func Percent(dst []byte, text string, special func(byte) bool) []byte {
	const digits = "0123456789ABCDEF"
	for _, c := range []byte(text) {
		if special(c) {
			dst = append(dst, '%', digits[c>>4], digits[c&15])
		} else {
			dst = append(dst, c)
		}
	}
	return dst
}

// Topic is an address in which nothing is escaped, such as a topic of MQTT or Kafka.
var Topic = &Syntax{isAddress: true}

// Names with levels, which have no escapes of their own.
var (
	// ObjectKey is the key of an object in S3.
	ObjectKey = levels('/', func(byte) bool { return false })
	// RoutingKey is one for a topic exchange of AMQP.
	RoutingKey = levels('.', func(byte) bool { return false })
	// Subject is one of NATS.
	Subject = levels('.', func(c byte) bool { return isControl(c) || in(" *>", c) })
)

// levels returns the syntax of a name whose separator and special bytes become %XX. So does a
// percent sign that could be taken for that: two values never give the same name.
func levels(separator byte, special func(byte) bool) *Syntax {
	return &Syntax{always: true, isAddress: true, put: func(dst []byte, v value) ([]byte, error) {
		encodes := func(c byte) bool {
			return special(c) || c == separator && !v.Whole && !in(v.Separators, c)
		}
		for i, part := range strings.Split(v.text, "%") {
			if i > 0 {
				dst = append(dst, '%')
				if c, ok := unhex(part); ok && (c == '%' || encodes(c)) {
					dst = append(dst, "25"...)
				}
			}
			dst = Percent(dst, part, encodes)
		}
		return dst, nil
	}}
}

// unhex returns the byte whose digits a text begins with.
func unhex(text string) (c byte, ok bool) {
	b, err := hex.DecodeString(text[:min(len(text), 2)])
	if err != nil || len(b) == 0 {
		return 0, false
	}
	return b[0], true
}
