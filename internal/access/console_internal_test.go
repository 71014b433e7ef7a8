package access

import (
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/golden"
)

func TestUsersAndRulesOfTheConsoleKeepTheirFormat(t *testing.T) {
	golden.Document(t, "access", format.Console, func(text []byte) ([]byte, error) {
		if _, err := new(Console).compile(text); err != nil {
			return nil, err
		}
		m, _ := managedJSON.Decode(text) // compile has
		return format.Console.Marshal(m)
	})
}

func TestTheNamesOfTheConsoleKeepTheirFormat(t *testing.T) {
	golden.Document(t, "access-names", format.Console, func(text []byte) ([]byte, error) {
		m, err := managedJSON.Decode(text)
		if err != nil {
			return nil, err
		}
		return format.Console.Marshal(m)
	})
}

func TestTheLinesOfRemovedDevicesStayOnlyForOldNodes(t *testing.T) {
	const rules = "default pass  # Clients without a line here keep their rights.\n" +
		"deny connect user=lock tenant!=*  # removed device lock\n"
	c := &Console{review: &Review{access: new(Access)}}
	c.review.access.takesExtra.Store(true)
	for hasOldNodes, want := range map[bool]string{true: rules, false: ""} {
		m := &managed{Rules: rules}
		err := c.settleNames(m, hasOldNodes)
		if err != nil || m.Rules != want || !slices.Equal(m.Removed, []string{"lock"}) {
			t.Errorf("with old nodes (%t): got %+v, %v", hasOldNodes, m, err)
		}
	}
}
