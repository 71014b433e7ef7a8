package mesh

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/golden"
)

func TestTheMeshKeepsItsLevel(t *testing.T) {
	var greeting bytes.Buffer
	m := &Mesh{opts: Options{Cluster: "c", Number: "ff", ID: 1, Run: 2}}
	if err := m.writeHello(&greeting, hello{}); err != nil {
		t.Fatal(err)
	}
	l := new(link)
	l.enqueue([]byte("frame"), 0)
	golden.Level(t, "mesh", append(golden.Shape("hello", reflect.TypeFor[hello]()),
		"greeting "+strings.TrimSpace(greeting.String()), fmt.Sprintf("frame %x", l.queue)))
}
