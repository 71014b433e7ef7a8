package function

import (
	"math/rand/v2"
	"strings"
	"uuid"

	"github.com/uniomq/unio/internal/lib/value"
)

var randomFunctions = []Function{
	{Name: "rand", takes: "", call: random, Random: true},
	{Name: "random", takes: "", call: random, Random: true},
	{Name: "newuuid", takes: "", call: newUUID, Random: true},
	{Name: "uuid_v4", takes: "", call: newUUID, Random: true},
	{Name: "uuid_v4_no_hyphen", takes: "", call: plainUUID, Random: true},
}

func random(*Env, []value.Value) (value.Value, string) { return number(rand.Float64()) }

func newUUID(*Env, []value.Value) (value.Value, string) {
	return value.OfText(uuid.NewV4().String()), ""
}

func plainUUID(e *Env, _ []value.Value) (value.Value, string) {
	id, _ := newUUID(e, nil)
	return value.OfText(strings.ReplaceAll(id.Text(), "-", "")), ""
}
