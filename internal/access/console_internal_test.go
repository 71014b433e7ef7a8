package access

import (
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
