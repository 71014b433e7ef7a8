package manual

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// These weights say how much a concept counts in each place. TestFirstQuestionsFindTheirPage in
// package docs shows the effect of a change.
const (
	keywordWeight = 1.0
	// headingWeight is lower, because a heading such as "Backups" means those of its page only.
	headingWeight   = 0.75
	pageLabelWeight = 0.5
	parentWeight    = 0.35
	textWeight      = 0.5
	// pageSubjectWeight is added if the whole page is about the concept, whatever else has it.
	pageSubjectWeight = 0.25
	// neighbourWeight is added if a concept stands near the previous one in the text.
	neighbourWeight = 0.2
	// sharedLabelWeight is added to a label's weight if several concepts are in that label.
	sharedLabelWeight = 0.35
)

// These factors change the whole score of a section.
const (
	exactNameFactor = 3.0
	// samePageFactor applies once for each better section of the page, so that other pages appear.
	samePageFactor = 0.85
)

// groupFactors prefer the pages that show how to do a task to those that only mention it. The keys
// are the groups of the table of contents.
var groupFactors = map[string]float64{"Start": 1.15, "Guides": 1.15, "Internals": 0.8}

const (
	// saturation and lengthEffect are the parameters k1 and b of the ranking function BM25.
	saturation   = 1.2
	lengthEffect = 0.6
	// maxNeighbourDistance is how many terms apart two concepts may begin, and still be neighbours.
	maxNeighbourDistance = 3
	// incidentalWeight is for a concept that is in no label. Such a word is often rare without
	// being important, as "everything" is in "store everything in SQLite".
	incidentalWeight = 0.45
	// fullStrength is the strength from which a concept counts as wholly present in a section.
	fullStrength = 0.45
)

// match is a section that has some of a query's concepts.
type match struct {
	section   *section
	strengths []float64 // It says for each concept how much the section is about it.
	score     float64
}

// rank returns the sections that fit a query, the best one first.
//
// Each concept adds to a section's score, and a rare concept adds more. It counts most in a label,
// which is a heading, a keyword or a summary, and more the less else that label says. A section
// need not have all concepts, but its score falls quickly with those that it lacks.
func (x *index) rank(q *query) []match {
	var matches []match
	pageStrengths := make(map[*indexedPage][]float64)
	for _, s := range x.sections {
		if pageStrengths[s.page] == nil {
			pageStrengths[s.page] = x.labelStrengths(q, s.page.labels)
		}
		strengths := x.strengths(q, s, pageStrengths[s.page])
		if slices.ContainsFunc(strengths, func(strength float64) bool { return strength > 0 }) {
			matches = append(matches, match{section: s, strengths: strengths})
		}
	}
	importances := x.importances(q, matches)
	for i := range matches {
		matches[i].score = matches[i].sum(importances) * factor(q, matches[i].section)
	}
	return bestFirst(matches)
}

// strengths returns for each concept how much a section is about it. inPage has the strengths in
// the labels of its page.
func (x *index) strengths(q *query, s *section, inPage []float64) []float64 {
	inKeywords := x.labelStrengths(q, s.keywords)
	inHeading := x.labelStrengths(q, s.headingParts)
	inParents := x.labelStrengths(q, s.parents)
	strengths := x.textStrengths(q, s.terms)
	for i := range strengths {
		strengths[i] += max(keywordWeight*inKeywords[i], headingWeight*inHeading[i],
			pageLabelWeight*inPage[i], parentWeight*inParents[i])
		strengths[i] += pageSubjectWeight * inPage[i]
	}
	return strengths
}

// labelStrengths returns for each concept how well it fits the best of some labels.
func (x *index) labelStrengths(q *query, labels []phrase) []float64 {
	best := make([]float64, len(q.concepts))
	weights := make([]float64, len(q.concepts))
	for _, label := range labels {
		rest := slices.Clone(label) // The terms that the query has are replaced by unknownTerm.
		found := 0
		for i, c := range q.concepts {
			weights[i] = c.strikeOut(rest)
			if weights[i] > 0 {
				found++
			}
		}
		if found == 0 {
			continue
		}
		share := 1 - float64(x.countSubjects(rest))/float64(max(1, x.countSubjects(label)))
		fit := 0.3 + 0.7*share*share
		if found > 1 {
			fit += sharedLabelWeight * share
		}
		for i, weight := range weights {
			best[i] = max(best[i], weight*fit)
		}
	}
	return best
}

// strikeOut replaces the concept's wordings in a label by unknownTerm. It returns the weight of the
// best one, or 0 if the label has none.
func (c concept) strikeOut(label phrase) (weight float64) {
	for _, w := range c {
		for _, at := range label.positions(w.terms) {
			weight = max(weight, w.weight)
			clear(label[at : at+len(w.terms)])
		}
	}
	return weight
}

// countSubjects returns the number of terms that are neither unknown nor filler words.
func (x *index) countSubjects(terms phrase) (count int) {
	for _, t := range terms {
		if t != unknownTerm && !x.vocabulary.fillers[t] {
			count++
		}
	}
	return count
}

// textStrengths returns for each concept how much a text says about it.
func (x *index) textStrengths(q *query, text phrase) []float64 {
	strengths := make([]float64, len(q.concepts))
	lengthFactor := 1 - lengthEffect + lengthEffect*float64(len(text))/max(1, x.meanLength)
	var previous []int
	for i, c := range q.concepts {
		var positions []int
		frequency := 0.0
		for _, w := range c {
			found := text.positions(w.terms)
			positions = append(positions, found...)
			frequency += w.weight * w.weight * float64(len(found))
		}
		strengths[i] = textWeight * frequency / (frequency + saturation*lengthFactor)
		slices.Sort(positions)
		if areNeighbours(previous, positions) {
			strengths[i-1] += neighbourWeight / 2
			strengths[i] += neighbourWeight / 2
		}
		previous = positions
	}
	return strengths
}

// areNeighbours reports whether two sorted lists have positions that are near each other.
func areNeighbours(a, b []int) bool {
	for len(a) > 0 && len(b) > 0 {
		switch {
		case a[0] < b[0]-maxNeighbourDistance:
			a = a[1:]
		case b[0] < a[0]-maxNeighbourDistance:
			b = b[1:]
		default:
			return true
		}
	}
	return false
}

// importances returns for each concept its inverse document frequency, which is reduced if the
// concept is incidental.
func (x *index) importances(q *query, matches []match) []float64 {
	importances := make([]float64, len(q.concepts))
	for i, c := range q.concepts {
		sections, weight := 0, incidentalWeight
		for _, m := range matches {
			if m.strengths[i] > 0 {
				sections++
			}
			if weight < 1 && m.section.hasLabel(c.isIn) {
				weight = 1
			}
		}
		if sections > 0 {
			importances[i] = weight * math.Log(1+float64(len(x.sections))/float64(sections))
		}
	}
	return importances
}

// isIn reports whether a text has one of the concept's wordings.
func (c concept) isIn(text phrase) bool {
	return slices.ContainsFunc(c, func(w wording) bool { return len(text.positions(w.terms)) > 0 })
}

// sum adds the strengths, each by its importance, and reduces the sum for missing concepts.
func (m *match) sum(importances []float64) float64 {
	var sum, present, all float64
	for i, importance := range importances {
		sum += importance * m.strengths[i]
		present += importance * min(1, m.strengths[i]/fullStrength)
		all += importance
	}
	return sum * present / all
}

// factor returns by how much a section is preferred, whichever concepts it has.
func factor(q *query, s *section) float64 {
	product := cmp.Or(groupFactors[s.page.group], 1)
	if strings.Contains(q.text, "_") && strings.EqualFold(q.text, s.heading) {
		product *= exactNameFactor
	}
	return product
}

// bestFirst sorts the matches by their score, after it has applied samePageFactor.
func bestFirst(matches []match) []match {
	byScore := func(a, b match) int { return cmp.Compare(b.score, a.score) }
	slices.SortStableFunc(matches, byScore)
	better := make(map[*indexedPage]float64)
	for i, m := range matches {
		matches[i].score *= math.Pow(samePageFactor, better[m.section.page])
		better[m.section.page]++
	}
	slices.SortStableFunc(matches, byScore)
	return matches
}
