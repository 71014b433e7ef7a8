package clustering

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/format/golden"
)

func TestTheIdentityKeepsItsFormat(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, identityFile)
	golden.Document(t, "machine", identityVersion, func(text []byte) ([]byte, error) {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		id, err := readIdentity(dir)
		if err == nil {
			err = id.write(dir)
		}
		if err != nil {
			return nil, err
		}
		return os.ReadFile(path)
	})
}

func TestRequestsKeepTheirLevel(t *testing.T) {
	golden.Level(t, "requests", slices.Concat(
		golden.Shape("request", reflect.TypeFor[request]()),
		golden.Shape("joined", reflect.TypeFor[joinAnswer]()),
		golden.Shape("about", reflect.TypeFor[About]())))
}
