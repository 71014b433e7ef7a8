package function

import (
	"encoding/hex"
	"math/rand/v2"
	"strings"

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
	var id [16]byte
	for i := range id {
		id[i] = byte(rand.Uint32())
	}
	id[6], id[8] = id[6]&0x0F|0x40, id[8]&0x3F|0x80 // RFC 9562: the version and the variant
	s := hex.EncodeToString(id[:])
	return value.OfText(strings.Join([]string{s[:8], s[8:12], s[12:16], s[16:20], s[20:]}, "-")), ""
}

func plainUUID(e *Env, _ []value.Value) (value.Value, string) {
	id, _ := newUUID(e, nil)
	return value.OfText(strings.ReplaceAll(id.Text(), "-", "")), ""
}
