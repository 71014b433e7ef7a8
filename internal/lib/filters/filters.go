// Package filters compares two valid topic filters with each other.
package filters

import "strings"

// dollarSeparates reports whether one of the filters begins with a wildcard and the other one with
// $. Such filters have no topic in common. [MQTT-4.7.2-1]
func dollarSeparates(a, b string) bool {
	begins := func(s, set string) bool { return s != "" && strings.IndexByte(set, s[0]) >= 0 }
	return begins(a, "+#") && begins(b, "$") || begins(b, "+#") && begins(a, "$")
}

// Covers reports whether wide matches every topic that narrow matches.
func Covers(wide, narrow string) bool {
	if dollarSeparates(wide, narrow) {
		return false
	}
	for {
		w, restW, moreW := strings.Cut(wide, "/")
		n, restN, moreN := strings.Cut(narrow, "/")
		switch {
		case w == "#":
			return true
		case n == "#" || w != "+" && w != n:
			return false
		case !moreW:
			return !moreN
		case !moreN: // "a/#" matches "a", too
			return restW == "#"
		}
		wide, narrow = restW, restN
	}
}

// Overlaps reports whether at least one topic matches both filters.
func Overlaps(a, b string) bool {
	if dollarSeparates(a, b) {
		return false
	}
	for {
		la, restA, moreA := strings.Cut(a, "/")
		lb, restB, moreB := strings.Cut(b, "/")
		switch {
		case la == "#" || lb == "#":
			return true
		case la != "+" && lb != "+" && la != lb:
			return false
		case !moreA && !moreB:
			return true
		case !moreA:
			return restB == "#"
		case !moreB:
			return restA == "#"
		}
		a, b = restA, restB
	}
}

// Intersection returns the filter that matches exactly the topics that both filters match. ok is
// false if there are none.
func Intersection(a, b string) (both string, ok bool) {
	if !Overlaps(a, b) {
		return "", false
	}
	ofA, ofB := strings.Split(a, "/"), strings.Split(b, "/")
	var levels []string
	for i := range min(len(ofA), len(ofB)) {
		switch {
		case ofA[i] == "#":
			return strings.Join(append(levels, ofB[i:]...), "/"), true
		case ofB[i] == "#":
			return strings.Join(append(levels, ofA[i:]...), "/"), true
		case ofA[i] == "+":
			levels = append(levels, ofB[i])
		default:
			levels = append(levels, ofA[i])
		}
	}
	return strings.Join(levels, "/"), true
}
