package function

import (
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/value"
)

var thingFunctions = []Function{
	{Name: "get_thing_shadow", takes: "tt?t", call: thingShadow, Shadows: true},
}

// Messages choose these names, and they become levels of a topic.
var (
	thingName  = lazyregexp.New(`^[\w:-]{1,128}$`)
	shadowName = lazyregexp.New(`^[\w:$-]{0,64}$`)
)

// thingShadow ignores its last argument, a role of AWS.
func thingShadow(e *Env, a []value.Value) (value.Value, string) {
	thing, name := a[0].Text(), ""
	if len(a) > 2 {
		name = a[1].Text()
	}
	e.Spend(100) // for the patterns
	if !thingName.MatchString(thing) || !shadowName.MatchString(name) {
		return wrong("expected names of letters, digits, colons, _ and -")
	}
	return e.Message.Parse(e.Message.FindShadow(thing, name)), ""
}
