package learn

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/access/acl"
)

// maxNamed is how many warnings of one kind there are, and maxListedNames how many names one lists.
const maxNamed, maxListedNames = 20, 1000

// lineOf has the actions and the further conditions of the line for each right.
var lineOf = [rights]struct{ actions, conditions string }{
	publishing: {"write", " retain=no"}, retaining: {"write", ""}, reading: {"read", ""},
}

// writeRules returns the text of a suggestion. Every name in it, also in a comment, has passed
// through acl.Quote.
func writeRules(r Record, groups []*group, warnings []string, o *SuggestOptions) string {
	var b strings.Builder
	clients, requests := r.Count()
	fmt.Fprintf(&b, "# Learned from %s of %s. Check each line: an intruder's requests are "+
		"learned, too.\n", plural(requests, "request"), plural(clients, "client"))
	for _, w := range warnings {
		fmt.Fprintf(&b, "# %s\n", w)
	}
	b.WriteString("default deny\n")
	if o.RefuseAnonymous {
		b.WriteString("deny connect anonymous=yes\n")
	}
	named := 0
	for _, g := range groups {
		selector := g.conditions(o)
		if len(g.members) > 1 {
			named++
			fmt.Fprintf(&b, "group learned-%d %s  # %d members\n", named, selector, len(g.members))
			selector = fmt.Sprintf("group=learned-%d", named)
		}
		for kind := range rights {
			g.writeLine(&b, kind, selector)
		}
	}
	return b.String()
}

// conditions returns the conditions that only the members of the group meet.
func (g *group) conditions(o *SuggestOptions) string {
	names := make([]string, len(g.members))
	for i, who := range g.members {
		names[i] = acl.Quote(who.Name)
		if who.Prefix {
			names[i] += "*"
		}
	}
	first := g.members[0]
	text := "user=" + strings.Join(names, ",")
	if first.isAddress {
		text = "anonymous=yes address=" + strings.Join(names, ",")
	} else if first.Anonymous {
		text = "anonymous=yes client=" + strings.Join(names, ",")
	}
	switch {
	case o.ForTenant:
	case first.Tenant != "":
		text = "tenant=" + acl.Quote(first.Tenant) + " " + text
	case o.HasTenants:
		text = "tenant!=* " + text
	}
	return text
}

// writeLine writes the line for one right, if the group needs it.
func (g *group) writeLine(b *strings.Builder, kind right, selector string) {
	var topics, inherited []string
	var used usage
	for _, one := range slices.SortedFunc(maps.Keys(g.grants), compareGrants) {
		if one.right != kind {
			continue
		}
		topics = append(topics, writeFilter(one.filter))
		used = used.plus(g.grants[one])
		if g.grants[one].inherited {
			inherited = append(inherited, writeFilter(one.filter))
		}
	}
	if len(topics) == 0 {
		return
	}
	comment := "a flow needs it"
	if used.count > 0 {
		comment = plural(int(used.count), "use") + ", last " +
			time.Unix(used.last, 0).UTC().Format("2006-01-02 15:04 UTC")
	}
	if used.inherited {
		comment += "; inherited from an anonymous client: " + strings.Join(inherited, ",")
	}
	fmt.Fprintf(b, "allow %s %s topic=%s%s  # %s\n", lineOf[kind].actions, selector,
		strings.Join(topics, ","), lineOf[kind].conditions, comment)
}

// placeholders writes the filter of a grant in the syntax of rules. ownUser begins with ownID, so
// it comes first.
var placeholders = strings.NewReplacer("%", "%%", ownUser, "%u", ownID, "%c")

// writeFilter returns the filter of a grant as a value of topic=. Percent signs and asterisks mean
// the same there with and without quotes.
func writeFilter(filter string) string {
	text := placeholders.Replace(filter)
	withoutSigns := strings.NewReplacer("%", "_", "#", "_").Replace(text)
	if acl.Quote(withoutSigns) == withoutSigns {
		return text
	}
	return acl.Quote(text)
}

func warningsOf(r Record, groups []*group, refused, missing []string) []string {
	var all []string
	warn := func(format string, names []string) {
		if len(names) > 0 {
			all = append(all, fmt.Sprintf(format, listNames(names)))
		}
	}
	warn("Incomplete: these nodes have not answered, so their clients are missing: %s.", missing)
	if r.Missed > 0 {
		all = append(all, fmt.Sprintf("Incomplete: %s did not fit into the record.",
			plural(int(r.Missed), "request")))
	}
	warn("These clients have no login, and will be refused: %s.", refused)
	var widened, addresses []string
	for _, g := range groups {
		for one, used := range g.grants {
			if used.widened {
				widened = append(widened, placeholders.Replace(one.filter))
			}
		}
		for _, who := range g.members {
			if who.isAddress {
				addresses = append(addresses, who.Name)
			}
		}
	}
	warn("These topics were widened for ids of requests or because the record was full, and may "+
		"allow what nobody has done: %s.", widened)
	warn("The clients at these addresses make up a new id at each start, so all anonymous clients "+
		"there get their rights. A login is safer: %s.", addresses)
	switch {
	case slices.ContainsFunc(groups, func(g *group) bool { return g.members[0].Anonymous }):
		all = append(all, "The client id (client= and %c) is the client's own choice. Only a login "+
			"of its own keeps others from posing as a device.")
	case slices.ContainsFunc(groups, (*group).usesClientID):
		all = append(all, "%c is the client's own choice, so the devices of a line with %c can "+
			"pose as each other, and as any other device whose topics fit.")
	}
	return all
}

func listNames(names []string) string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	var quoted []string
	for _, name := range names[:min(len(names), maxListedNames)] {
		quoted = append(quoted, acl.Quote(strings.ReplaceAll(name, "\x00", "")))
	}
	if len(names) > maxListedNames {
		quoted = append(quoted, fmt.Sprintf("and %d more", len(names)-maxListedNames))
	}
	return strings.Join(quoted, ", ")
}

func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
