package otlp

import (
	"bytes"
	"encoding/hex"

	"github.com/uniomq/unio/mqtt"
)

// The names of the user properties, as of the headers in HTTP: www.w3.org/TR/trace-context.
var (
	traceParent = []byte("traceparent")
	traceState  = []byte("tracestate")
)

// parent is a span that another span belongs to. The zero parent stands for none.
type parent struct {
	trace   [16]byte // not zero
	span    [8]byte  // not zero
	sampled bool
	state   string // for other systems; passed on
}

func (p *parent) exists() bool { return p.trace != [16]byte{} }

// The form of traceparent: VERSION-TRACE-SPAN-FLAGS in hexadecimal digits.
const (
	parentSize  = 2 + 1 + 32 + 1 + 16 + 1 + 2
	flagSampled = 1
)

// parse reads the value of traceparent. After an error p is zero. Versions after 00 may have more
// fields.
func (p *parent) parse(s []byte) {
	*p = parent{}
	if len(s) < parentSize || s[2] != '-' || s[35] != '-' || s[52] != '-' ||
		bytes.ContainsAny(s[:parentSize], "ABCDEF") ||
		len(s) > parentSize && (string(s[:2]) == "00" || s[parentSize] != '-') {
		return
	}
	var version, flags [1]byte
	var q parent
	for _, f := range []struct{ to, from []byte }{
		{version[:], s[:2]}, {q.trace[:], s[3:35]}, {q.span[:], s[36:52]}, {flags[:], s[53:55]},
	} {
		if _, err := hex.Decode(f.to, f.from); err != nil {
			return
		}
	}
	if version[0] != 0xFF && q.exists() && q.span != [8]byte{} {
		q.sampled = flags[0]&flagSampled != 0
		*p = q
	}
}

// String returns the value of traceparent.
func (p *parent) String() string {
	flags := "-00"
	if p.sampled {
		flags = "-01"
	}
	return "00-" + hex.EncodeToString(p.trace[:]) + "-" + hex.EncodeToString(p.span[:]) + flags
}

// longestState is the size that every system must pass on. Spans do not have a longer tracestate.
const longestState = 512

// parentOf returns the parent that user properties name.
func parentOf(all []mqtt.UserProperty) (p parent) {
	for _, u := range all {
		if bytes.Equal(u.Name, traceParent) {
			p.parse(u.Value)
			break
		}
	}
	if p.exists() {
		for _, u := range all {
			if bytes.Equal(u.Name, traceState) && len(u.Value) <= longestState {
				p.state = string(u.Value)
				break
			}
		}
	}
	return p
}

// parentIn is parentOf for encoded properties. Most messages have no traceparent, and cost little.
func parentIn(properties []byte) parent {
	if !bytes.Contains(properties, traceParent) {
		return parent{}
	}
	var p mqtt.Properties
	if p.DecodeForwarded(properties) != nil {
		return parent{}
	}
	return parentOf(p.User)
}

// withParent returns encoded properties with another traceparent, in memory of their own.
func withParent(properties []byte, now *parent) []byte {
	var p mqtt.Properties
	if p.DecodeForwarded(properties) != nil {
		return properties
	}
	value, found := []byte(now.String()), false
	for i := range p.User {
		if bytes.Equal(p.User[i].Name, traceParent) {
			p.User[i].Value, found = value, true
		}
	}
	if !found {
		p.AddUser(string(traceParent), string(value))
	}
	return p.AppendForwarded(make([]byte, 0, len(properties)+parentSize+len(traceParent)+5))
}
