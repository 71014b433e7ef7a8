package clock

import (
	"cmp"
	"slices"
)

// A Skip is a range of dates that a cluster has passed over, by a jump forward or a Leap. Its
// numbers are milliseconds since 1970.
//
// Each node notices the same jump at another moment, and nodes may miss that it was undone. So a
// skip is never changed, skips that overlap count once, and the present date alone decides whether
// one counts. A skip can only make something younger. See ADR 70.
type Skip struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// IsLeap says that the later date is probably wrong. After a jump it is probably right.
	IsLeap bool `json:"leap,omitempty"`
}

const (
	maxSkips = 64
	// Other nodes may have stored dates after Skip.From, by up to this fraction of the skip.
	lateDivisor = 16
)

// countsAt reports whether a date is nearer to the end of the skip than to its beginning. Otherwise
// the clock was set back again.
func (s Skip) countsAt(now int64) bool { return s.From+(s.To-s.From)/2 <= now }

// follows reports whether a date was read before the skip.
func (s Skip) follows(date int64) bool { return date <= s.From+slack+(s.To-s.From)/lateDivisor }

// AllSkips returns h.Skips together with the jumps forward and the leaps that count at a date.
func (h *History) AllSkips(now int64) []Skip {
	var own []Skip
	for i := range h.Jumps {
		if j := &h.Jumps[i]; j.By > 0 && !j.Repeated {
			own = append(own, Skip{From: j.From, To: j.From + j.By})
		}
	}
	for _, l := range h.Leaps {
		if l.Return == 0 {
			own = append(own, Skip{From: l.From, To: l.To, IsLeap: true})
		}
	}
	own = slices.DeleteFunc(own, func(s Skip) bool { return !s.countsAt(now) })
	return JoinSkips(h.Skips, own)
}

// JoinSkips returns the latest skips of two lists, in ascending order.
func JoinSkips(a, b []Skip) []Skip {
	all := slices.Concat(a, b)
	slices.SortStableFunc(all, func(s, t Skip) int {
		return cmp.Or(cmp.Compare(s.From, t.From), cmp.Compare(s.To, t.To))
	})
	all = slices.CompactFunc(all, func(s, t Skip) bool { return s.From == t.From && s.To == t.To })
	return all[max(len(all)-maxSkips, 0):]
}

// Skipped returns how much of the time between a past date and now is in h.Skips.
func (h *History) Skipped(date, now int64) int64 {
	return h.skipped(date, now, func(Skip) bool { return true })
}

// Leapt returns how much of the time between a past date and now is in leaps, of this process or of
// h.Skips.
func (h *History) Leapt(date, now int64) int64 {
	inSkips := h.skipped(date, now, func(s Skip) bool { return s.IsLeap })
	return max(inSkips, h.AfterLeaps(date, now)-date)
}

func (h *History) skipped(date, now int64, isWanted func(Skip) bool) int64 {
	skipped, countedUntil := int64(0), date
	for _, s := range h.Skips {
		if isWanted(s) && s.follows(date) && s.countsAt(now) {
			end := min(s.To, now)
			skipped += max(end-max(s.From, countedUntil), 0)
			countedUntil = max(countedUntil, end)
		}
	}
	return skipped
}
