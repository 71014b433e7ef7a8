//go:build e2e

package integration_test

import (
	"regexp"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
)

func TestAThingWithItsShadowAndAnAccessKey(t *testing.T) {
	t.Parallel()
	s := start(t, "things true")
	s.ask("thing", "add", "lamp", "fan", "--attribute", "floor=3")
	s.ask("thing", "delete", "fan")
	shows(t, s.ask("thing", "shadow", "lamp", `{"state":{"desired":{"on":true}}}`), `"version":1`)
	s.fail(exit.Invalid, "thing", "shadow", "lamp", "{", "-c", s.conf)
	shows(t, s.ask("thing", "list", "attributes.floor:3"), `^lamp .*has a delta`)
	shows(t, s.ask("thing", "show", "lamp"), `^attributes +floor=3$`, `^shadow +\(classic\)$`)
	s.ask("thing", "shadow", "lamp", "--delete")
	shows(t, s.fail(exit.Failure, "thing", "shadow", "lamp", "-c", s.conf), `No shadow exists`)
	shows(t, s.ask("thing", "list", "thingName:fan"), `^None\.$`)
	shows(t, s.ask("thing", "jobs"), `^None\.$`)

	id := regexp.MustCompile(`UNIO\w+`).FindString(s.ask("thing", "key", "add", "laptop", "--admin"))
	shows(t, s.ask("thing", "key", "list"), `^`+id+` +laptop +true`)
	s.ask("thing", "key", "delete", id)
	shows(t, s.ask("thing", "key", "list"), `^None\.$`)
}
