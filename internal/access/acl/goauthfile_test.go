package acl

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// A modelLine is a line of an ACL file of go-auth. owner is empty if it holds for all users.
type modelLine struct{ owner, access, filter string }

// modelMatches compares a filter with a topic, or with the whole filter of a subscription.
func modelMatches(filter, asked string) bool {
	own, levels := strings.Split(filter, "/"), strings.Split(asked, "/")
	for i, level := range own {
		if level == "#" {
			return i == len(own)-1 || i == len(levels)
		}
		if i == len(levels) || level != "+" && level != levels[i] {
			return false
		}
	}
	return len(own) == len(levels)
}

// modelAllows is the decision of go-auth's backend files. wanted is read, write or subscribe.
func modelAllows(lines []modelLine, c *broker.Client, wanted, asked string) bool {
	var matching []string
	for _, l := range lines {
		filter := l.filter
		if l.owner == "" {
			filter = strings.NewReplacer("%u", c.Username, "%c", c.ID).Replace(filter)
		}
		if (l.owner == "" || l.owner == c.Username) && modelMatches(filter, asked) {
			matching = append(matching, l.access)
		}
	}
	has := func(access string) bool { return slices.Contains(matching, access) }
	readingSuffices := wanted == "subscribe" && asked != "#"
	return c.HasUsername && !has("deny") &&
		(has(wanted) || has("readwrite") || has("") || readingSuffices && has("read"))
}

func pickOne(random *rand.Rand, from ...string) string { return from[random.IntN(len(from))] }

// randomLevels returns a topic of one to three levels, which may be among the extra ones.
func randomLevels(random *rand.Rand, extra ...string) string {
	usual := append([]string{"a", "a", "b", "ann", "c1"}, extra...)
	levels := []string{pickOne(random, append(usual, "$x")...)}
	for range random.IntN(3) {
		levels = append(levels, pickOne(random, append(usual, "")...))
	}
	return strings.Join(levels, "/")
}

func randomSubscription(random *rand.Rand) string {
	return pickOne(random, "#", randomLevels(random, "+"), randomLevels(random, "+"),
		randomLevels(random, "+")+"/#")
}

// randomGoAuthFile returns the text of a file and its meaning.
func randomGoAuthFile(random *rand.Rand) (text string, lines []modelLine) {
	user := ""
	for range 2 + random.IntN(12) {
		if random.IntN(5) == 0 {
			user = pickOne(random, "ann", "bob")
			text += "user " + user + "\n"
			continue
		}
		kind := pickOne(random, "topic", "topic", "pattern")
		l := modelLine{
			access: pickOne(random, "", "read", "write", "readwrite", "subscribe", "deny"),
			filter: pickOne(random, "", "", "", "", "", "$share/g/") +
				randomLevels(random, "+", "+", "#", "#", "%u", "%c", "a+") +
				pickOne(random, "", "/#"),
		}
		if kind == "topic" {
			l.owner = user
		}
		text += fmt.Sprintf("%s %s %s%s\n", kind, l.access, l.filter, pickOne(random, "", " \r"))
		lines = append(lines, l)
	}
	return text, lines
}

func TestRandomGoAuthFilesDecideAsInGoAuth(t *testing.T) {
	t.Parallel()
	random, allowed := testenv.Random(t), 0
	for range testenv.Size(500, 20_000) {
		text, lines := randomGoAuthFile(random)
		a := New(Options{Rules: []*Rules{mustParse(t, goAuthFormat+"\n"+text).Compile()}})
		for range 60 {
			user := pickOne(random, "ann", "ann", "bob", "eve", "")
			c := &broker.Client{
				ID: pickOne(random, "c1", "c1", "b", "a/b", "+"), Username: user,
				HasUsername: user != "",
			}
			wanted, asked := pickOne(random, "read", "write", "subscribe"), randomLevels(random)
			q := broker.Access{Client: c, Action: broker.ActionReceive, Topic: []byte(asked)}
			switch wanted {
			case "write":
				q.Action = broker.ActionPublish
			case "subscribe":
				asked = randomSubscription(random)
				q.Action, q.Topic = broker.ActionSubscribe, []byte(asked)
				if random.IntN(4) == 0 {
					q.Share, asked = "g", "$share/g/"+asked
				}
			}
			got, want := a.Authorize(q), modelAllows(lines, c, wanted, asked)
			// Unio takes no client id as several levels or as a wildcard, so it may allow less.
			mayAllowLess := strings.ContainsAny(c.ID, "/+")
			if got != want && (got || !mayAllowLess) {
				t.Fatalf("%q with the id %s, %s %s: got %v, want %v, by\n%s",
					user, c.ID, wanted, asked, got, want, text)
			}
			if got {
				allowed++
			}
		}
	}
	if allowed < 100 {
		t.Errorf("only %d requests were allowed, so the test compares too little", allowed)
	}
}

func TestMistakesInAGoAuthFileHaveTheirLines(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"topic a\nformat go-auth":         "f:2: expected `format go-auth`, above",
		"format emqx":                     "f:1: expected `format go-auth`",
		"format go-auth\ntopic publish a": "f:2: expected `topic [read|write|readwrite|subscribe",
		"format go-auth\npattern":         "f:2: expected `pattern [",
		"format go-auth\nallow a":         "f:2: expected `user`, `topic` or `pattern`",
	} {
		if _, err := Parse("f", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
	warnings := mustParse(t, "\ufeffformat go-auth \r\n\t\ntopic deny old#").Warnings()
	if len(warnings) != 1 || warnings[0].Line != 3 {
		t.Errorf("the warnings are %v", warnings)
	}
}
