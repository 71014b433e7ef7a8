package mesh

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/store/wire"
)

func TestTheMeshKeepsItsLevel(t *testing.T) {
	var greeting bytes.Buffer
	m := &Mesh{opts: Options{Cluster: "c", Number: "ff", ID: 1, Run: 2}}
	if err := m.writeHello(&greeting, hello{}); err != nil {
		t.Fatal(err)
	}
	l := new(link)
	l.enqueue([]byte("frame"), 0)
	line := "greeting " + strings.TrimSpace(greeting.String())
	// Release 0.6.0 ignores the level.
	asRead := strings.Replace(line, fmt.Sprint(`,"level":`, wire.Newest()), "", 1)
	golden.Level(t, "mesh", append(golden.Shape("hello", reflect.TypeFor[hello]()),
		asRead, fmt.Sprintf("frame %x", l.queue)))
}
