package dynsec_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/dynsec"
	"github.com/uniomq/unio/internal/lib/files"
)

// twins are two machines that share their file.
type twins struct {
	files.Alone
	all      []*bench
	commands []string
	err      error
}

// one is the files.Shared of one of them.
type one struct {
	*twins
	number int
}

func (*twins) Read(string) ([]byte, bool) { return []byte(empty), true }

func (o one) Append(_ string, command []byte, mine any) (bool, error) {
	if o.err != nil {
		return true, o.err
	}
	o.commands = append(o.commands, string(command))
	for i, b := range o.all {
		if i == o.number {
			b.Execute(command, mine)
		} else {
			b.Execute(command, nil)
		}
	}
	return true, nil
}

func newTwins(t *testing.T) *twins {
	t.Helper()
	w := new(twins)
	for i := range 2 {
		b := &bench{t: t, path: "/nowhere"}
		o := b.options()
		o.Shared = one{w, i}
		var err error
		if b.Security, _, err = dynsec.Open(o); err != nil {
			t.Fatal(err)
		}
		w.all = append(w.all, b)
	}
	return w
}

func TestARequestIsExecutedOnAllMachines(t *testing.T) {
	t.Parallel()
	w := newTwins(t)
	a, b := w.all[0], w.all[1]
	joe := &broker.Client{ID: "c", Username: "joe", HasUsername: true}
	b.clients = []*broker.Client{joe}
	for _, c := range []struct {
		at       *bench
		commands string
		fails    string
	}{
		{a, `{"command":"createRole","rolename":"r","acls":[{"acltype":"publishClientSend","topic":"\u003ca\"","priority":1e300,"allow":true}]}`, ""},
		{b, `{"command":"createClient","username":"joe","password":"s3cret","roles":[{"rolename":"r","priority":-1}]}`, ""},
		{a, `{"command":"createClient","username":"joe","password":"s3cret"}`, "already exists"},
		{a, `{"command":"modifyClient","username":"joe","Password":"0ther","textname":null},{"command":"getDetails"}`, ""},
		{b, `{"command":"fly"},{"command":"disableClient","username":"admin"}`, "Unknown command"},
	} {
		answer := c.at.request(c.commands)
		if c.fails == "" && strings.Contains(answer, "error") ||
			!strings.Contains(answer, c.fails) {
			t.Errorf("%s\nis answered by %s", c.commands, answer)
		}
	}
	if text := string(a.Text()); text != string(b.Text()) || !strings.Contains(text, `"joe"`) {
		t.Errorf("one machine has %s\nand the other one %s", text, b.Text())
	}
	for _, c := range w.commands {
		if strings.Contains(c, "s3cret") || strings.Contains(c, "0ther") {
			t.Errorf("a password goes to other machines: %s", c)
		}
	}
	if !slices.Equal(b.kicked, []string{"c"}) || a.kicked != nil {
		t.Errorf("disconnected are %v and %v, want the client of the second machine", a.kicked, b.kicked)
	}

	late := newTwins(t).all[0]
	commands := make([][]byte, len(w.commands))
	for i, c := range w.commands {
		commands[i] = []byte(c)
	}
	late.clients = b.clients
	if err := late.Load([]byte(empty), commands); err != nil {
		t.Fatal(err)
	}
	if string(late.Text()) != string(a.Text()) || late.kicked != nil {
		t.Errorf("a machine that comes later has %s, and disconnects %v", late.Text(), late.kicked)
	}
}

func TestARequestThatTheClusterRefusesChangesNothing(t *testing.T) {
	t.Parallel()
	w := newTwins(t)
	w.err = errors.New("too few")
	answer := w.all[0].request(`{"command":"deleteClient","username":"admin","correlationData":"x"}`)
	if !strings.Contains(answer, "too few") || !strings.Contains(answer, `"x"`) {
		t.Errorf("the answer is %s", answer)
	}
	if answer := w.all[0].request(`{"command":"listClients"}`); !strings.Contains(answer, "admin") {
		t.Errorf("the answer is %s", answer)
	}
}
