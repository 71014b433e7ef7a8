// Package delay has the two forms of the topic of a delayed message: $delayed/N/TOPIC, to which it
// is published, and the one under which it waits.
package delay

import (
	"bytes"
	"strconv"

	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
)

const (
	prefix = "$delayed/"
	// keyProperty is the user property by which a delayed message replaces or cancels another.
	keyProperty = "delay-key"
	// MaxSeconds is the limit of a delay. As in EMQX, a number from here on is a date, which must
	// be at most this far from now.
	MaxSeconds = 42_949_670
	// None is the delay of an ordinary message.
	None = -1
)

// A Parser recognizes $delayed/N/ at the beginning of a topic, and after the prefix of a tenant or
// a mount point. A nil Parser takes each topic for an ordinary one.
type Parser struct {
	// Configured are mount points whose listeners may not be served yet, and Served the others.
	Configured []string
	Served     *mount.Table
}

// Split returns a topic without $delayed/N/, but with its mount point, and N. For an ordinary topic
// it returns name and None.
func (p *Parser) Split(name []byte) (target []byte, seconds int64, err error) {
	at := p.find(name)
	if at < 0 {
		return name, None, nil
	}
	number, rest, _ := bytes.Cut(name[at+len(prefix):], []byte("/"))
	seconds, err = strconv.ParseInt(string(number), 10, 64)
	if err != nil || len(rest) == 0 {
		return name, None, errForm
	}
	if seconds >= MaxSeconds {
		if ahead := seconds - clock.Now().Unix(); ahead > MaxSeconds || ahead < -MaxSeconds {
			return name, None, errDate
		}
	}
	// The limited capacity makes append copy, so that name stays unchanged.
	target = append(name[:at:at], rest...)
	if at == 0 {
		rest = mount.WithoutTenant(rest)
	}
	// Topics that begin with $ are requests, answers and events, which are checked in many places.
	if len(rest) == 0 || rest[0] == '$' || p.find(target) >= 0 {
		return name, None, errTarget
	}
	return target, max(seconds, 0), nil
}

// Target returns the topic about which hooks are asked, which is that without a valid $delayed/N/.
func (p *Parser) Target(name []byte) []byte {
	if p != nil {
		name = p.target(name)
	}
	return name
}

// target is a function of its own, so that Target costs no call while delays are off.
func (p *Parser) target(name []byte) []byte {
	target, _, _ := p.Split(name)
	return target
}

// find returns where the prefix is in a topic, or -1.
func (p *Parser) find(name []byte) int {
	if p == nil || bytes.IndexByte(name, '$') < 0 {
		return -1
	}
	if own := mount.WithoutTenant(name); bytes.HasPrefix(own, []byte(prefix)) {
		return len(name) - len(own)
	}
	follows := func(point string) bool {
		rest, ok := bytes.CutPrefix(name, []byte(point))
		return ok && bytes.HasPrefix(rest, []byte(prefix))
	}
	for _, point := range p.Configured {
		if follows(point) {
			return len(point)
		}
	}
	for _, e := range p.Served.All() {
		if follows(e.Point) {
			return len(e.Point)
		}
	}
	return -1
}

// A refusal refuses a delayed message. Its text is for the client.
type refusal string

func (e refusal) Error() string { return string(e) }

func (refusal) Unwrap() error { return mqtt.TopicNameInvalid }

const (
	errForm refusal = "expected $delayed/SECONDS/TOPIC, where SECONDS is a whole number"
	errDate refusal = "$delayed/: expected less than 42949670 seconds, or a time in " +
		"seconds since 1970 that is at most that far from now"
	errTarget refusal = "$delayed/: expected a topic that does not begin with $"
	// ErrTooLong refuses a topic to which no Header can be added.
	ErrTooLong refusal = "$delayed/: the topic is too long"
	// ErrWaiting refuses a message to the topic of a waiting one.
	ErrWaiting refusal = "only the broker publishes below " + WaitingTopics
)

// KeyOf returns the first user property delay-key of encoded properties, or "".
func KeyOf(forwarded []byte) string {
	var p mqtt.Properties
	if !bytes.Contains(forwarded, []byte(keyProperty)) || p.DecodeForwarded(forwarded) != nil {
		return ""
	}
	for _, u := range p.User {
		if string(u.Name) == keyProperty {
			return string(u.Value)
		}
	}
	return ""
}
