package acl

import (
	"math"
	"strings"
)

// A glob is a pattern. A star matches any number of bytes, also none. A placeholder matches its
// value. A star in a value has no special meaning.
type glob struct {
	pieces [][]part // the parts between the stars
	fixed  []string // the pieces as texts, if they have no placeholders
}

// A textPiece is a quoted or unquoted piece of a value in the file.
type textPiece struct {
	text   string
	quoted bool
}

// newGlob parses a value. Quoted text has no special characters.
func newGlob(value []textPiece) (*glob, error) {
	g := &glob{pieces: [][]part{nil}}
	marked := false
	for _, v := range value {
		if v.quoted {
			g.add(part{text: v.text})
			continue
		}
		for i, s := range strings.Split(v.text, "*") {
			if i > 0 {
				g.pieces = append(g.pieces, nil)
			}
			parts, m, err := splitParts(s, readRules)
			if err != nil {
				return nil, err
			}
			marked = marked || m
			for _, p := range parts {
				if p.ph.many() {
					return nil, errManyValues
				}
				g.add(p)
			}
		}
	}
	if !marked {
		for _, piece := range g.pieces {
			s, _ := resolve(piece, nil, math.MaxInt)
			g.fixed = append(g.fixed, s)
		}
	}
	return g, nil
}

func (g *glob) add(p part) {
	last := len(g.pieces) - 1
	g.pieces[last] = append(g.pieces[last], p)
}

// exact returns the only text that the glob matches. It returns false if the glob can match several
// texts.
func (g *glob) exact() (string, bool) {
	if len(g.fixed) != 1 {
		return "", false
	}
	return g.fixed[0], true
}

// resolve replaces the placeholders of a piece with their values. It returns false if a value is
// missing, or if the values are longer than longest together; the piece then matches nothing.
func resolve(piece []part, f *facts, longest int) (string, bool) {
	var b strings.Builder
	for i := range piece {
		p := &piece[i]
		if p.ph.kind == 0 {
			b.WriteString(p.text)
			continue
		}
		value, _, _ := f.values(&p.ph)
		if value == "" || b.Len()+len(value) > longest {
			return "", false
		}
		b.WriteString(value)
	}
	return b.String(), true
}

// match reports whether the glob matches the whole text s.
func (g *glob) match(f *facts, s string) bool {
	pieces := g.fixed
	if pieces == nil {
		left := len(s)
		for _, piece := range g.pieces {
			text, ok := resolve(piece, f, left)
			if !ok {
				return false
			}
			left -= len(text)
			pieces = append(pieces, text)
		}
	}
	first, last := pieces[0], pieces[len(pieces)-1]
	if len(pieces) == 1 {
		return s == first
	}
	s, ok := strings.CutPrefix(s, first)
	if !ok {
		return false
	}
	if s, ok = strings.CutSuffix(s, last); !ok {
		return false
	}
	for _, piece := range pieces[1 : len(pieces)-1] {
		if _, s, ok = strings.Cut(s, piece); !ok {
			return false
		}
	}
	return true
}
