package coverage

import (
	"cmp"
	"slices"
)

// A Gap is a time in which the log may lack messages. From is 0 if its beginning is not known.
type Gap struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Open says that the log may still be missing messages. After a crash it has lasted until the
	// next start.
	Open bool `json:"open,omitempty"`
	// OnlyQoS0 says that the log has all messages that were acknowledged in this time.
	OnlyQoS0 bool `json:"only_qos0,omitempty"`
}

// Overlaps reports whether a range has a part of the gap. An end of the range may be 0.
func (g Gap) Overlaps(from, to int64) bool { return g.To > from && (to == 0 || g.From <= to) }

// MaxGaps is how many gaps are told apart. Beyond it, the two nearest ones become one.
const MaxGaps = 32

// Join returns gaps in order, without overlaps, and at most MaxGaps of them. It reorders all.
func Join(all []Gap) (joined []Gap) {
	slices.SortFunc(all, func(a, b Gap) int { return cmp.Compare(a.From, b.From) })
	for _, g := range all {
		if last := len(joined) - 1; last >= 0 && g.From <= joined[last].To {
			joined[last].extend(g)
		} else {
			joined = append(joined, g)
		}
	}
	for len(joined) > MaxGaps {
		distance := func(i int) int64 { return joined[i+1].From - joined[i].To }
		nearest := 0
		for i := range len(joined) - 1 {
			if distance(i) < distance(nearest) {
				nearest = i
			}
		}
		joined[nearest].extend(joined[nearest+1])
		joined = slices.Delete(joined, nearest+1, nearest+2)
	}
	return joined
}

func (g *Gap) extend(other Gap) {
	g.To, g.Open = max(g.To, other.To), g.Open || other.Open
	g.OnlyQoS0 = g.OnlyQoS0 && other.OnlyQoS0
}

// AddGap adds a gap. Only the last one that was added can be open.
func (r *Record) AddGap(g Gap) {
	for i := range r.Gaps {
		r.Gaps[i].Open = false
	}
	r.Gaps = Join(append(r.Gaps, g))
}

// EndOpenGap makes an open gap last until a date, and reports whether there was one.
func (r *Record) EndOpenGap(now int64) bool {
	i := slices.IndexFunc(r.Gaps, func(g Gap) bool { return g.Open })
	if i >= 0 {
		open := r.Gaps[i]
		r.AddGap(Gap{From: open.To, To: max(now, open.To), OnlyQoS0: open.OnlyQoS0})
	}
	return i >= 0
}
