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
	m := &Mesh{o: Options{Cluster: "c", Number: "ff", ID: 1, Node: 2}}
	if err := m.say(&greeting, hello{}); err != nil {
		t.Fatal(err)
	}
	l := new(link)
	l.put([]byte("frame"), 0)
	golden.Level(t, "mesh", append(golden.Shape("hello", reflect.TypeFor[hello]()),
		"greeting "+strings.TrimSpace(greeting.String()), fmt.Sprintf("frame %x", l.queue)))
}
