package plan

import (
	"slices"
	"strings"
	"testing"
)

func TestParseSaysWhatIsWrongWithLogins(t *testing.T) {
	const logins = `{"setup": {"sites": [1]}, "logins": [{"id": "ann", "user": "ann"}`
	const change = logins + `], "login_changes": [{`
	const denial = change + `"kind": "denial", "user": "ann", `
	for text, want := range map[string]string{
		logins + `, {"id": "ann", "user": "bob"}]}`:        "expected an id of its own",
		change + `"kind": "pasword"}]}`:                    "expected one of the kinds",
		change + `"kind": "password", "user": "bob"}]}`:    "expected a user of the logins",
		change + `"kind": "size-limit", "node": 1}]}`:      "a node of site 0",
		denial + `"right": "publish"}]}`:                   "expected one of the rights",
		denial + `"right": "read", "topic": "$other/1"}]}`: "to filter, read or write",
	} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s gives %v, want %s", text, err, want)
		}
	}
}

func TestShrinkKeepsOnlyTheChangeThatTheFailureNeeds(t *testing.T) {
	large := new(Plan)
	for seed := uint64(1); len(large.LoginChanges) < 5; seed++ {
		large = Generate(seed, Options{Clients: 1})
	}
	isPassword := func(c Change) bool { return c.Kind == Password }
	needed := large.LoginChanges[slices.IndexFunc(large.LoginChanges, isPassword)]
	small := Shrink(large, Suspects{}, func(p *Plan) (failed, stop bool) {
		return slices.Contains(p.LoginChanges, needed), false
	})
	if len(small.LoginChanges) != 1 || len(small.Logins) != 1 || small.validate() != nil {
		t.Errorf("the result is %s", small.Text())
	}
}
