package manual

import (
	"iter"
	"slices"
	"strings"
	"unicode"

	"github.com/kljensen/snowball/english"
)

// term is the number of a stem, so "connects" and "connecting" are the same term.
type term uint32

// unknownTerm stands for a word whose stem is not in the manual.
const unknownTerm term = 0

// phrase is a text as the search sees it.
type phrase []term

// fillerWords do not say what a question is about. The usual lists of stop words do not fit,
// because "will", "not", "once" and "down" mean something here.
const fillerWords = `
	a about all am an and any are as at be been best but by can could did do does each every
	everything for from get give goes got handle happen has have help how i if in into is it its
	just know like me mean mqtt my need of on or our please possible really should so some
	somebody someone something still that the their them then there these they this to unio use
	very want was way we were what when where which while why with would you your`

// word is a run of letters and digits in a text.
type word struct {
	text       string // It is in lower case, and has no apostrophes.
	start, end int    // These are the positions of its bytes in the text.
}

func isLetterOrDigit(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

func isApostrophe(r rune) bool { return r == '\'' || r == '’' }

// wordsOf returns the words of a text. The name of an option has several, and "Let's" is "lets".
func wordsOf(text string) iter.Seq[word] {
	normalize := func(r rune) rune {
		if isApostrophe(r) {
			return -1
		}
		return unicode.ToLower(r)
	}
	return func(yield func(word) bool) {
		start := -1
		for at, r := range text + " " {
			inWord := isLetterOrDigit(r) || start >= 0 && isApostrophe(r)
			switch {
			case inWord && start < 0:
				start = at
			case !inWord && start >= 0:
				if !yield(word{strings.Map(normalize, text[start:at]), start, at}) {
					return
				}
				start = -1
			}
		}
	}
}

// vocabulary gives each stem of the manual its term. Once the index is built, it does not change.
type vocabulary struct {
	byStem map[string]term
	byWord map[string]term
	// fillers are the terms of fillerWords.
	fillers map[term]bool
	// subjects counts the words of headings, keywords and synonyms. A query is corrected only to
	// one of these, so that a correct word that the manual lacks rarely becomes another one.
	subjects map[string]int
}

func newVocabulary() *vocabulary {
	v := &vocabulary{
		byStem: make(map[string]term), byWord: make(map[string]term),
		fillers: make(map[term]bool), subjects: make(map[string]int),
	}
	for _, filler := range v.add(fillerWords) {
		v.fillers[filler] = true
	}
	return v
}

// add returns the terms of a text, and makes those that are new.
func (v *vocabulary) add(text string) (terms phrase) {
	for w := range wordsOf(text) {
		if v.byWord[w.text] == unknownTerm {
			stem := english.Stem(w.text, true)
			if v.byStem[stem] == unknownTerm {
				v.byStem[stem] = term(len(v.byStem) + 1)
			}
			v.byWord[w.text] = v.byStem[stem]
		}
		terms = append(terms, v.byWord[w.text])
	}
	return slices.Clone(terms) // The clone has no spare capacity.
}

// addSubject is add for a text to whose words a query may be corrected.
func (v *vocabulary) addSubject(text string) phrase {
	for w := range wordsOf(text) {
		v.subjects[w.text]++
	}
	return v.add(text)
}

// lookUp returns the term of a word, which may be unknownTerm.
func (v *vocabulary) lookUp(word string) term {
	if known, ok := v.byWord[word]; ok {
		return known
	}
	return v.byStem[english.Stem(word, true)]
}

// A shorter word is neither completed nor corrected, because too many others are like it.
const (
	minCompleted = 3
	minCorrected = 5
)

// correct returns the most frequent subject that begins with a word, or that differs from it by
// one typing error after the first letter. It returns "" if there is none.
func (v *vocabulary) correct(word string) (best string) {
	for subject, count := range v.subjects {
		completes := len(word) >= minCompleted && strings.HasPrefix(subject, word)
		corrects := len(word) >= minCorrected && subject[0] == word[0] &&
			isOneTypoApart(word, subject)
		if !completes && !corrects {
			continue
		}
		if count > v.subjects[best] || count == v.subjects[best] && subject < best {
			best = subject
		}
	}
	return best
}

// isOneTypoApart reports whether two words differ by one letter that is wrong, missing or extra,
// or by two neighbours that are swapped.
func isOneTypoApart(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	if a == "" || b == "" {
		return len(a)+len(b) == 1
	}
	swapped := len(a) > 1 && len(b) > 1 && a[0] == b[1] && a[1] == b[0] && a[2:] == b[2:]
	return swapped || a[1:] == b[1:] || a[1:] == b || a == b[1:]
}

// positions returns each position in the phrase at which another one begins.
func (p phrase) positions(wanted phrase) (all []int) {
	first := wanted[0]
	for at, t := range p {
		if t == first && p[at:].beginsWith(wanted) {
			all = append(all, at)
		}
	}
	return all
}

func (p phrase) beginsWith(prefix phrase) bool {
	return len(prefix) <= len(p) && slices.Equal(p[:len(prefix)], prefix)
}
