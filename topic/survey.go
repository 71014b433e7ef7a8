package topic

import "strings"

// A Survey finds the names for many cursors in one pass over the names. A filter such as "+/+/x"
// makes its cursor look at every name, so many such filters cost filters times names. A Survey
// looks at each name once, and tells each cursor which names it will find.
//
// Only one goroutine at a time may use a Survey and its cursors.
type Survey struct {
	filters any // see surveyed
	cursors []*Cursor
	found   [][]string
	from    string // the pass continues at the first name that is not less
}

// The memory of a Survey is bounded by these.
const (
	maxSurveyed = 1024 // cursors
	maxKnown    = 64   // names for one cursor, which then looks for the others by itself
)

// NewSurvey returns a Survey without cursors.
func NewSurvey() *Survey { return &Survey{filters: NewIndex[int]()} }

// surveyed returns the filters of a Survey. Their keys are indexes of cursors and of found. If the
// field had this type, each package that can reach a Cursor would compile it again (ADR 109).
func surveyed(s *Survey) *Index[int] { return s.filters.(*Index[int]) }

// Add adds a cursor before the pass has begun, unless the cursor would gain nothing from it. Add
// reports whether there is room for another one.
func (s *Survey) Add(c *Cursor) (room bool) {
	if !c.begun && strings.Contains(c.filter, "+") {
		surveyed(s).Subscribe(c.filter, Subscription[int]{Key: len(s.cursors)})
		s.cursors, s.found, c.survey = append(s.cursors, c), append(s.found, nil), s
	}
	return len(s.cursors) < maxSurveyed
}

// Survey continues the pass of s, for about as long as Next takes for that many steps. It reports
// whether there is more to do. A cursor that is used before the end gains nothing from s.
func (t *Names[V]) Survey(s *Survey, steps int) (more bool) {
	var m Matches[int]
	var name []byte
	for steps > 0 && surveyed(s).Len() > 0 {
		names := t.namesFrom(s.from)
		if len(names) == 0 {
			break
		}
		for _, next := range names {
			name = append(name[:0], next...)
			m.Reset()
			surveyed(s).Match(name, &m)
			s.note(next, m.Subs)
			s.from = next
			if steps -= surveySteps + len(m.Subs); steps <= 0 {
				break
			}
		}
		s.from += "/" // no name is between "a" and "a/"
	}
	if steps > 0 {
		s.finish()
	}
	return steps <= 0
}

// surveySteps is how many steps of Next cost as much as one name in a Survey.
const surveySteps = 8

// namesFrom returns a few names, from the first one that is not less than key.
func (t *Names[V]) namesFrom(key string) (names []string) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	at, _ := search(t, key)
	if at, ok := t.settle(at); ok {
		for _, it := range t.blocks[at.block].items[at.item:] {
			names = append(names, it.name)
		}
	}
	return names
}

// note adds a name to the results of the filters that match it.
func (s *Survey) note(name string, subs []Subscription[int]) {
	for _, sub := range subs {
		i := sub.Key
		if s.found[i] = append(s.found[i], name); len(s.found[i]) == maxKnown {
			surveyed(s).Unsubscribe(s.cursors[i].filter, i)
		}
	}
}

// finish gives the results to the cursors.
func (s *Survey) finish() {
	for i, c := range s.cursors {
		if c.survey != s {
			continue
		}
		if found := s.found[i]; len(found) == maxKnown {
			c.After(found[maxKnown-1])
		} else {
			c.begin()
			c.ended = true
		}
		c.known = &known{names: s.found[i]}
	}
}

// known are the first names that a cursor finds, or all of them.
type known struct {
	names []string
	next  int // index of the next name
}

// findKnown is find for the names that a Survey has found. It reports whether some are left.
func (t *Names[V]) findKnown(k *known, dst []V, steps *int) (_ []V, more bool) {
	for ; k.next < len(k.names) && *steps > 0 && len(dst) < cap(dst); k.next++ {
		if at, ok := search(t, k.names[k.next]); ok {
			dst = append(dst, t.blocks[at.block].items[at.item].value)
		}
		*steps--
	}
	return dst, k.next < len(k.names)
}
