package mesh

import (
	"bufio"
	"bytes"
	"errors"
	"strings"
	"testing"
)

func TestOnlyUpgradedNodesGreetOneThatShunsEarlierReleases(t *testing.T) {
	t.Parallel()
	serving := &Mesh{opts: Options{Cluster: "c"}}
	shunning := &Mesh{opts: Options{Cluster: "c", ShunsEarlier: func() bool { return true }}}
	helloOf := func(m *Mesh) string {
		var line bytes.Buffer
		if err := m.writeHello(&line, hello{}); err != nil {
			t.Fatal(err)
		}
		return line.String()
	}
	const earlier = `{"unio":1,"cluster":"c","machine":"1","node":"2"}` + "\n"
	for _, c := range []struct {
		reader *Mesh
		line   string
		want   error
	}{
		{shunning, earlier, ErrEarlier},
		{shunning, helloOf(serving), nil},
		{shunning, helloOf(shunning), nil},
		{serving, earlier, nil},
		{serving, helloOf(shunning), nil},
	} {
		_, err := c.reader.readHello(bufio.NewReader(strings.NewReader(c.line)))
		if !errors.Is(err, c.want) {
			t.Errorf("shunning %t, %s: got %v, want %v", c.reader == shunning, c.line, err, c.want)
		}
	}
	// All earlier releases refuse any other version than 1.
	for m, want := range map[*Mesh]string{serving: `{"unio":1,`, shunning: `{"unio":2,`} {
		if line := helloOf(m); !strings.HasPrefix(line, want) {
			t.Errorf("%s does not begin with %s", line, want)
		}
	}
}
