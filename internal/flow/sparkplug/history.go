package sparkplug

import (
	"bytes"
	"hash/crc32"
	"slices"
	"strings"
)

// birthTypes has the type of the birth for each type of message with metrics.
var birthTypes = map[string]string{
	"NBIRTH": "NBIRTH", "NDATA": "NBIRTH", "NCMD": "NBIRTH", "NDEATH": "NBIRTH",
	"DBIRTH": "DBIRTH", "DDATA": "DBIRTH", "DCMD": "DBIRTH", "DDEATH": "DBIRTH",
}

// BirthTopic returns the topic of the birth that declares the metrics of a message, or "" if the
// message is not of Sparkplug B. A mount point or another prefix may stand before the topic.
func BirthTopic(name string) string {
	_, rest, _ := strings.Cut(name, "spBv1.0/")
	_, rest, _ = strings.Cut(rest, "/")
	kind, _, found := strings.Cut(rest, "/")
	if !found || birthTypes[kind] == "" {
		return ""
	}
	return name[:len(name)-len(rest)] + birthTypes[kind] + rest[len(kind):]
}

// WithBirths returns some topic filters, and those for the births of what they match.
func WithBirths(filters []string) []string {
	all := slices.Clone(filters)
	for _, filter := range filters {
		levels := strings.Split(filter, "/")
		for i, level := range levels {
			if levels[i] = birthTypes[level]; levels[i] != "" {
				if other := strings.Join(levels, "/"); !slices.Contains(all, other) {
					all = append(all, other)
				}
			}
			levels[i] = level
		}
	}
	return all
}

// BirthFilters returns filters for all births that some filters match, and for little else.
func BirthFilters(filters []string) (all []string) {
	for _, filter := range filters {
		if prefix, _, ok := strings.Cut(filter, "spBv1.0/"); ok {
			all = append(all, prefix+"spBv1.0/+/NBIRTH/#", prefix+"spBv1.0/+/DBIRTH/#")
		} else {
			all = append(all, filter)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// History has the last births of one edge node or device. It tells for a message that has waited
// which of them came before it. Times are those at which the broker has accepted the messages, in
// milliseconds. One goroutine at a time may use a History.
type History struct {
	Births []Declaration `json:"births"` // the oldest one first

	last   int64    // the time of the latest message
	recent []uint32 // the checksums of the messages of that time
	seen   bool     // the newest birth is from Born, so none is missing before the next one
}

// Declaration is what a birth has declared, and from when on.
type Declaration struct {
	At      int64  `json:"at"`
	Metrics []byte `json:"metrics"` // empty: not known
	// Messages from At to Until may have come before the birth. If Earlier is not empty, it has the
	// checksums of those that did. Otherwise nobody can tell.
	Until   int64    `json:"until,omitempty"`
	Earlier []uint32 `json:"earlier,omitempty"`

	recovered bool
}

// A History has at most maxBirths. It tells apart maxRecent messages in the millisecond of one.
const maxBirths, maxRecent = 16, 64

// Size returns about how many bytes the History can have without a further birth.
func (h *History) Size() int {
	size := 512
	for _, d := range h.Births {
		size += 128 + 4*len(d.Earlier) + len(d.Metrics)
	}
	return size
}

// Last returns the time of the latest message or birth, or 0 if there is no birth.
func (h *History) Last() int64 {
	if len(h.Births) == 0 {
		return 0
	}
	return max(h.last, h.Births[len(h.Births)-1].At)
}

// Born adds a birth that has just arrived, and reports whether Births has changed. It keeps
// metrics.
func (h *History) Born(at int64, metrics []byte) bool {
	if h.seen && bytes.Equal(h.Births[len(h.Births)-1].Metrics, metrics) {
		return false
	}
	d := Declaration{At: at, Metrics: metrics}
	if h.last >= at {
		d.Until = h.last
	}
	if h.last == at && len(h.recent) <= maxRecent {
		d.Earlier = slices.Clone(h.recent)
	}
	h.seen = true
	h.insert(len(h.Births), d)
	return true
}

func (h *History) insert(i int, all ...Declaration) {
	h.Births = slices.Insert(h.Births, i, all...)
	h.Births = slices.Delete(h.Births, 0, max(len(h.Births)-maxBirths, 0))
}

// Note notes any other message that has just arrived, and reports whether Births has changed.
func (h *History) Note(at int64, payload []byte) (changed bool) {
	if at > h.last {
		h.last, h.recent = at, h.recent[:0]
	}
	sum := crc32.ChecksumIEEE(payload)
	if len(h.recent) <= maxRecent {
		h.recent = append(h.recent, sum)
	}
	if len(h.Births) == 0 {
		return false
	}
	switch d := &h.Births[len(h.Births)-1]; {
	case at < d.At: // the clock was set back, or is that of another node
		d.At, d.Until, d.Earlier = at, max(d.Until, d.At-1), nil
	case at <= d.Until && slices.Contains(d.Earlier, sum):
		d.Earlier = nil
	default:
		return false
	}
	return true
}

// Restore puts births that were stored before those that have arrived since.
func (h *History) Restore(all []Declaration) { h.insert(0, all...) }

// Recover adds a birth that may have arrived while nobody called Born, and reports whether Births
// has changed. It keeps metrics.
func (h *History) Recover(at int64, metrics []byte) bool {
	i := len(h.Births)
	for i > 0 && h.Births[i-1].At > at {
		i--
	}
	d := Declaration{At: at, Metrics: metrics, recovered: true}
	if i > 0 {
		before := h.Births[i-1]
		if before.At == at && !before.recovered || bytes.Equal(before.Metrics, metrics) {
			return false
		}
		if len(before.Metrics) > 0 {
			d.Until = at
		}
	}
	h.insert(i, d)
	return true
}

// Latest returns the newest birth. Its metrics are empty if it is not known.
func (h *History) Latest() Declaration {
	if len(h.Births) == 0 {
		return Declaration{}
	}
	return h.Births[len(h.Births)-1]
}

// Adopt takes the newest birth of another History, unless this one knows its newest birth. It
// reports whether Births has changed. It keeps the metrics.
func (h *History) Adopt(other Declaration) bool {
	switch latest := h.Latest(); {
	case len(latest.Metrics) > 0:
		return false
	case len(h.Births) > 0 && other.At <= latest.At:
		h.Births[len(h.Births)-1].Metrics = other.Metrics
	default:
		h.insert(len(h.Births), Declaration{At: other.At, Metrics: other.Metrics})
	}
	return true
}

// Find returns the metrics of the last birth before a message, or nil if they are not known.
func (h *History) Find(at int64, payload []byte) []byte {
	for _, d := range slices.Backward(h.Births) {
		switch {
		case at < d.At:
		case at > d.Until:
			return d.Metrics
		case len(d.Earlier) == 0:
			return nil
		case !slices.Contains(d.Earlier, crc32.ChecksumIEEE(payload)):
			return d.Metrics
		}
	}
	return nil
}
