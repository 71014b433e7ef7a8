package learn

import (
	"slices"
	"strings"
)

const (
	// maxSiblings is how many values a level may have in a suggestion before it becomes "+".
	maxSiblings = 20
	// minVariety is how many values each of two levels must have to become "+" together. A full
	// record also widens a single level that has more.
	minVariety = 5
)

// A family is the paths for one right that are equal but for some levels, which may be widened.
type family struct {
	members []*path
	depths  []int
}

// familiesAt returns the families whose members may differ from one depth on, in so many levels.
// Paths that have ended by then are in none.
func familiesAt(paths []*path, depth, width int) []*family {
	type key struct {
		right         right
		length        int
		before, after string
	}
	byKey := map[key]*family{}
	var all []*family
	var depths []int
	for d := range width {
		depths = append(depths, depth+d)
	}
	for _, p := range paths {
		if slices.ContainsFunc(depths, func(d int) bool { return !p.mayWiden(d) }) {
			continue
		}
		before, after := p.levels[:depth], p.levels[depth+width:]
		k := key{p.right, len(p.levels), strings.Join(before, "/"), strings.Join(after, "/")}
		if byKey[k] == nil {
			byKey[k] = &family{depths: depths}
			all = append(all, byKey[k])
		}
		byKey[k].members = append(byKey[k].members, p)
	}
	return all
}

// variety returns how many distinct values the members have in some of their levels together.
func (f *family) variety(depths ...int) int {
	values := map[string]bool{}
	for _, p := range f.members {
		values[strings.Join(p.levels[depths[0]:depths[0]+len(depths)], "/")] = true
	}
	return len(values)
}

func (f *family) widen(forced bool) {
	for _, p := range f.members {
		for _, depth := range f.depths {
			p.levels[depth] = "+"
		}
		p.forced = p.forced || forced
	}
}

func deepest(paths []*path) (levels int) {
	for _, p := range paths {
		levels = max(levels, len(p.levels))
	}
	return levels
}

// widenVaried makes a level "+" in the paths that are equal in all other levels, if they have more
// than maxSiblings values there. The topics of Home Assistant's discovery, which describe devices
// and command none, may vary in two neighbouring levels.
func widenVaried(paths []*path) {
	widenSiblings(paths, maxSiblings)
	discovery := slices.DeleteFunc(slices.Clone(paths), func(p *path) bool {
		return p.right != retaining || p.levels[0] != "homeassistant" ||
			p.levels[len(p.levels)-1] != "config"
	})
	for depth, end := 1, deepest(discovery)-2; depth < end; depth++ {
		for _, f := range familiesAt(discovery, depth, 2) {
			if f.variety(f.depths...) > maxSiblings &&
				min(f.variety(depth), f.variety(depth+1)) >= minVariety {
				f.widen(false)
			}
		}
	}
}

// widenSiblings widens each single level that has more than most values, from left to right.
func widenSiblings(paths []*path, most int) {
	for depth, end := 1, deepest(paths); depth < end; depth++ {
		for _, f := range familiesAt(paths, depth, 1) {
			if len(f.members) > most && f.variety(depth) > most {
				f.widen(most < maxSiblings)
			}
		}
	}
}

// widenCrowded widens each level that has more than maxSiblings values in paths of one length,
// whatever follows it. That may allow what nobody has done, so only a full record does it.
func widenCrowded(paths []*path) {
	type key struct {
		right  right
		length int
		before string
	}
	for depth, end := 1, deepest(paths); depth < end; depth++ {
		families := map[key]*family{}
		for _, p := range paths {
			if !p.mayWiden(depth) {
				continue
			}
			k := key{p.right, len(p.levels), strings.Join(p.levels[:depth], "/")}
			if families[k] == nil {
				families[k] = &family{depths: []int{depth}}
			}
			families[k].members = append(families[k].members, p)
		}
		for _, f := range families {
			if f.variety(depth) > maxSiblings {
				f.widen(true)
			}
		}
	}
}

// widenRequestIDs widens the last level of paths that differ only by the ids of requests there.
// Those never come again, so a few are as good as many. They might be the names of devices, too.
func widenRequestIDs(usedOnce []*path, isRequestID func(level string) bool) {
	for depth, end := 1, deepest(usedOnce); depth < end; depth++ {
		withID := slices.DeleteFunc(slices.Clone(usedOnce), func(p *path) bool {
			return depth != len(p.levels)-1 || !isRequestID(p.levels[depth])
		})
		for _, f := range familiesAt(withID, depth, 1) {
			if f.variety(depth) > 1 {
				f.widen(true)
			}
		}
	}
}
