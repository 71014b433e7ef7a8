package manual

import (
	"slices"
	"strings"
)

// A wording counts less than the reader's own words if the search has chosen it.
const (
	synonymWeight    = 0.8
	correctionWeight = 0.7
)

// wording is one way to write a concept.
type wording struct {
	terms  phrase
	weight float64
}

// concept is one thing that a query asks for, such as "lets encrypt", with all its wordings. The
// first wording is that of the query.
type concept []wording

// query is what a reader has typed, as the search understands it.
type query struct {
	text     string
	concepts []concept
	// unknown has the words that the manual lacks, which the search has left out.
	unknown []string
	// corrected has the words that the search has used in place of mistyped or incomplete ones.
	corrected []string
}

// parseQuery divides a text into concepts. Filler words count only if it has no other words.
func (x *index) parseQuery(text string) *query {
	q := &query{text: strings.TrimSpace(text)}
	words := slices.Collect(wordsOf(text))
	terms, weights := q.lookUp(x.vocabulary, words)
	var fillers []concept
	for at := 0; at < len(terms); {
		length := max(1, x.synonymLength(terms[at:]), x.nameLength(text, words[at:], terms[at:]))
		c := x.conceptOf(terms[at:at+length], slices.Min(weights[at:at+length]))
		switch {
		case terms[at] == unknownTerm:
		case length == 1 && x.vocabulary.fillers[terms[at]]:
			fillers = appendNew(fillers, c)
		default:
			q.concepts = appendNew(q.concepts, c)
		}
		at += length
	}
	if len(q.concepts) == 0 && len(q.unknown) == 0 {
		q.concepts = fillers
	}
	return q
}

// lookUp returns the term and the weight of each word, and notes those that the manual lacks.
func (q *query) lookUp(v *vocabulary, words []word) (terms phrase, weights []float64) {
	for _, w := range words {
		found, weight := v.lookUp(w.text), 1.0
		if found == unknownTerm {
			if correction := v.correct(w.text); correction != "" {
				found, weight = v.lookUp(correction), correctionWeight
				q.corrected = append(q.corrected, correction)
			} else {
				q.unknown = append(q.unknown, w.text)
			}
		}
		terms = append(terms, found)
		weights = append(weights, weight)
	}
	return terms, weights
}

// synonymLength returns the length of the longest synonym with which the terms begin, or 0.
func (x *index) synonymLength(terms phrase) (longest int) {
	for _, group := range x.synonyms {
		for _, synonym := range group {
			if terms.beginsWith(synonym) {
				longest = max(longest, len(synonym))
			}
		}
	}
	return longest
}

// nameLength returns how many of the first words of a text are joined by underscores to a name
// that the manual has, such as max_queued_messages, or 0.
func (x *index) nameLength(text string, words []word, terms phrase) int {
	length := 1
	for length < len(words) && text[words[length-1].end:words[length].start] == "_" {
		length++
	}
	hasName := func(p phrase) bool { return len(p.positions(terms[:length])) > 0 }
	if length > 1 && slices.ContainsFunc(x.sections, func(s *section) bool {
		return hasName(s.terms) || s.hasLabel(hasName)
	}) {
		return length
	}
	return 0
}

// conceptOf returns the concept of some terms, with the synonyms of all groups that have them.
func (x *index) conceptOf(terms phrase, weight float64) concept {
	c := concept{{terms, weight}}
	for _, group := range x.synonyms {
		if !slices.ContainsFunc(group, func(p phrase) bool { return slices.Equal(p, terms) }) {
			continue
		}
		for _, synonym := range group {
			if !c.has(synonym) {
				c = append(c, wording{synonym, weight * synonymWeight})
			}
		}
	}
	return c
}

func (c concept) has(terms phrase) bool {
	return slices.ContainsFunc(c, func(w wording) bool { return slices.Equal(w.terms, terms) })
}

// appendNew appends a concept, unless an earlier one has its words.
func appendNew(concepts []concept, c concept) []concept {
	isSame := func(earlier concept) bool { return earlier.has(c[0].terms) }
	if slices.ContainsFunc(concepts, isSame) {
		return concepts
	}
	return append(concepts, c)
}
