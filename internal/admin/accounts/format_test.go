package accounts

import (
	"testing"

	"github.com/uniomq/unio/internal/testkit/golden"
)

func TestTheFileKeepsItsFormat(t *testing.T) {
	golden.Document(t, "admin", fileVersion, func(text []byte) ([]byte, error) {
		c, err := parse("admin.json", text)
		if err != nil {
			return nil, err
		}
		return c.text()
	})
}
