package documents

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/lib/files"
)

// two starts two nodes with the same files.
func two(t *testing.T) (*cluster, *machine, *machine) {
	t.Helper()
	c := newCluster(t)
	same := map[string]string{"passwd": "old", "dynsec": "zero\n"}
	a, b := c.add(same).start(), c.add(same).start()
	t.Cleanup(func() {
		for _, m := range c.machines {
			if m.Keeper != nil {
				m.stop()
			}
		}
	})
	return c, a, b
}

// has checks what a node has in force, and in its file.
func has(t *testing.T, m *machine, want string) {
	t.Helper()
	if got := m.has(Passwords); got != want {
		t.Errorf("machine %d has %q in force, want %q", m.id, got, want)
	}
	if got := m.read("passwd"); got != want {
		t.Errorf("machine %d has %q in its file, want %q", m.id, got, want)
	}
}

func beside(m *machine) string {
	text, _ := os.ReadFile(m.path("passwd.before-cluster"))
	return string(text)
}

func TestAChangedFileComesToAllNodes(t *testing.T) {
	t.Parallel()
	c, a, b := two(t)
	a.write("passwd", "new")
	c.settle(a)
	has(t, a, "new")
	has(t, b, "new")
	b.write("passwd", "newer")
	c.settle(b)
	has(t, a, "newer")
	if err := os.Remove(a.path("passwd")); err != nil {
		t.Fatal(err)
	}
	c.settle(a)
	has(t, a, "newer")
}

func TestAnEditMayReturnToAnEarlierText(t *testing.T) {
	t.Parallel()
	c, a, b := two(t)
	for _, editor := range []*machine{a, b} {
		a.write("passwd", "old, and one more user")
		c.settle(a)
		has(t, b, "old, and one more user")
		editor.write("passwd", "old")
		c.settle(editor)
		has(t, a, "old")
		has(t, b, "old")
	}
}

func TestANodeThatWasOffGetsWhatHasChanged(t *testing.T) {
	t.Parallel()
	c, a, b := two(t)
	b.stop()
	a.write("passwd", "new")
	c.settle(a)
	b.start()
	has(t, b, "new")
	if text := beside(b); text != "" {
		t.Errorf("the old file was set aside: %q", text)
	}

	// what has changed only on the node that was off, counts
	b.stop()
	b.write("passwd", "newer")
	b.start()
	c.settle(b)
	has(t, a, "newer")
	has(t, b, "newer")
}

func TestTheFileOfTheClusterWinsOverOneThatHasChanged(t *testing.T) {
	t.Parallel()
	c, a, b := two(t)
	b.stop()
	a.write("passwd", "new")
	c.settle(a)
	b.write("passwd", "own")
	b.start()
	has(t, a, "new")
	has(t, b, "new")
	if text := beside(b); text != "own" {
		t.Errorf("set aside is %q, want what the file had", text)
	}
	if !strings.Contains(b.out.String(), "passwd.before-cluster") {
		t.Errorf("the log does not say so: %s", b.out)
	}

	other := c.add(map[string]string{"passwd": "strange", "dynsec": "strange\n"}).start()
	has(t, other, "new")
	if text := beside(other); text != "strange" {
		t.Errorf("set aside is %q, want what the new machine had", text)
	}
}

func TestANodeThatJoinsGetsMissingFiles(t *testing.T) {
	t.Parallel()
	c, _, _ := two(t)
	m := c.add(nil).start()
	has(t, m, "old")
	if got := string(m.lines.Text()); got != "zero\n" {
		t.Errorf("dynamic security is %q", got)
	}
	if text := beside(m); text != "" {
		t.Errorf("%q was set aside", text)
	}
}

func TestANewClusterBeginsWithWhatANodeHadInForce(t *testing.T) {
	t.Parallel()
	c, a, b := two(t)
	a.write("passwd", "new")
	c.settle(a)
	if _, err := a.Keeper.Change(Bans, func([]byte) ([]byte, error) {
		return []byte("joe"), nil
	}); err != nil {
		t.Fatal(err)
	}
	c.settle(b)
	a.stop()
	b.stop()
	clear(c.all)
	b.write("passwd", "old") // as if the broker could not write it
	b.start()
	has(t, b, "new")
	if got := string(c.all[Bans].Data); got != "joe" {
		t.Errorf("the bans are %q", got)
	}
}

func TestAFileThatNoNodeHasIsAnError(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	a := c.add(map[string]string{"dynsec": "zero\n"})
	a.Keeper, a.lines = New(slog.New(slog.DiscardHandler)), new(lines)
	a.Recall(a.config(), true, a.uses())
	a.Start(a, a.id)
	defer a.stop()
	if err := a.Agree(t.Context()); err == nil || !strings.Contains(err.Error(), "password_file") {
		t.Errorf("got %v, want an error that names password_file", err)
	}
}

func TestAFileWithAMistakeReplacesNoGoodOne(t *testing.T) {
	t.Parallel()
	c, a, b := two(t)
	a.write("passwd", "mistake")
	if err := a.Prepare(a.config()); err == nil || !strings.Contains(err.Error(), "mistake") {
		t.Errorf("got %v, want the mistake", err)
	}
	a.Settle(t.Context())
	if got := a.has(Passwords); got != "old" {
		t.Errorf("%q is in force", got)
	}
	has(t, b, "old")

	// one that an older node does not understand
	b.cannot = "modern"
	a.write("passwd", "modern")
	c.settle(a)
	has(t, a, "modern")
	has(t, b, "old")
	if !strings.Contains(b.out.String(), "unknown word modern") {
		t.Errorf("the log does not say so: %s", b.out)
	}
	a.write("passwd", "plain")
	c.settle(a)
	has(t, b, "plain")
}

// The folder of a configuration is often one that the broker may not write.
func TestAFileThatCannotBeWrittenIsInForceAllTheSame(t *testing.T) {
	t.Parallel()
	c, a, b := two(t)
	if err := os.Remove(b.path("passwd")); err != nil {
		t.Fatal(err)
	}
	// so that nobody can write a file there
	if err := os.Mkdir(b.path("passwd"), 0o700); err != nil {
		t.Fatal(err)
	}
	a.write("passwd", "new")
	c.settle(a)
	if got := b.has(Passwords); got != "new" {
		t.Errorf("%q is in force", got)
	}
	b.stop()
	c.tooFew = true
	b.start()
	if got := b.has(Passwords); got != "new" {
		t.Errorf("after a restart without the others, %q is in force", got)
	}
}

func TestNoChangeOfTwoNodesIsLost(t *testing.T) {
	t.Parallel()
	c, a, b := two(t)
	const each = 50
	var all sync.WaitGroup
	for _, m := range []*machine{a, b} {
		all.Go(func() {
			for range each {
				if ok, err := m.Keeper.Change(m.path("passwd"), func(text []byte) ([]byte, error) {
					n, _ := strconv.Atoi(string(text)) // 0 at first
					return strconv.AppendInt(nil, int64(n+1), 10), nil
				}); !ok || err != nil {
					t.Errorf("%v, %v", ok, err)
				}
			}
		})
	}
	all.Wait()
	for _, m := range c.machines {
		m.Settle(t.Context())
		if got := m.has(Passwords); got != strconv.Itoa(2*each) {
			t.Errorf("machine %d has counted %s, want %d", m.id, got, 2*each)
		}
	}
	if ok, err := a.Keeper.Change("/other", nil); ok || err != nil {
		t.Errorf("a file that nobody shares: %v, %v", ok, err)
	}
}

func TestANodeThatLagsDoesNotTakeAChangeForDone(t *testing.T) {
	t.Parallel()
	c, a, b := two(t)
	set := func(m *machine, text string) error {
		_, err := m.Keeper.Change(m.path("passwd"), func([]byte) ([]byte, error) {
			return []byte(text), nil
		})
		return err
	}
	caughtUp := make(chan struct{})
	b.work.Put(func() { <-caughtUp })
	if err := set(a, "new"); err != nil {
		t.Fatal(err)
	}
	catchUp := sync.OnceFunc(func() { close(caughtUp) })
	if _, err := b.Keeper.Change(b.path("passwd"), func([]byte) ([]byte, error) {
		catchUp()
		return []byte("old"), nil
	}); err != nil {
		t.Fatal(err)
	}
	c.settle(b)
	has(t, a, "old")

	c.tooFew = true
	if err := set(b, "old"); !errors.Is(err, files.ErrTooFew) {
		t.Errorf("without a quorum: %v", err)
	}
	refuse := func([]byte) ([]byte, error) { return nil, errors.New("there is no such user") }
	if _, err := b.Keeper.Change(b.path("passwd"), refuse); !errors.Is(err, files.ErrTooFew) {
		t.Errorf("a refusal without a quorum: %v", err)
	}
}

func TestCommandsAreExecutedInTheSameOrder(t *testing.T) {
	t.Parallel()
	c, a, b := two(t)
	long := strings.Repeat("x", 1000)
	var all sync.WaitGroup
	for _, m := range []*machine{a, b} {
		all.Go(func() {
			for n := range 200 { // more than minCondenseSize
				line, answer := fmt.Sprint(m.id, n, long), ""
				if ok, err := m.Append(m.path("dynsec"), []byte(line), &answer); !ok || err != nil {
					t.Errorf("%v, %v", ok, err)
				}
				if !strings.HasSuffix(answer, line+"\n") {
					t.Errorf("command %d was executed elsewhere", n)
				}
			}
		})
	}
	all.Wait()
	m := c.add(nil).start()
	for _, m := range c.machines {
		m.Settle(t.Context())
	}
	text := string(a.lines.Text())
	if n := strings.Count(text, "\n"); n != 401 {
		t.Errorf("there are %d lines, want 401", n)
	}
	if text != string(b.lines.Text()) || text != string(m.lines.Text()) {
		t.Error("the machines have come to different texts")
	}
	if d := c.all[DynamicSecurity]; len(d.Commands) > 300 {
		t.Errorf("%d commands were never condensed", len(d.Commands))
	}
	if a.lines.loaded != 1 {
		t.Errorf("the content was loaded %d times", a.lines.loaded)
	}
	a.stop()
	if a.read("dynsec") != text {
		t.Error("the file does not have what the commands have made")
	}
}

func TestWithTooFewNodesNothingChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, a, b := two(t)
		c.tooFew = true
		if _, err := a.Keeper.Change(Bans, func([]byte) ([]byte, error) {
			return []byte("x"), nil
		}); !errors.Is(err, files.ErrTooFew) {
			t.Errorf("a change: %v", err)
		}
		_, err := a.Append(a.path("dynsec"), []byte("x"), nil)
		if !errors.Is(err, files.ErrTooFew) {
			t.Errorf("a command: %v", err)
		}
		a.write("passwd", "new")
		c.settle(a)
		out := a.out.String()
		if got := a.has(Passwords); got != "old" ||
			!strings.Contains(out, "once there is a quorum") {
			t.Errorf("%q is in force, and the log has %s", got, out)
		}
		if pending := a.Pending(); len(pending) != 1 || !strings.Contains(pending[0], "passwd") {
			t.Errorf("without a quorum, %q is pending", pending)
		}
		c.mu.Lock()
		c.tooFew = false
		c.mu.Unlock()
		time.Sleep(2 * retryInterval)
		has(t, a, "new")
		has(t, b, "new")
		if pending := a.Pending(); len(pending) > 0 {
			t.Errorf("with a quorum, %q is pending", pending)
		}
	})
}

func TestAStartBringsBackNoEarlierVersion(t *testing.T) {
	t.Parallel()
	c, a, b := two(t)
	earlier := c.all[Passwords]
	a.write("passwd", "new")
	c.settle(a)
	b.stop()
	c.all[Passwords], c.tooFew = earlier, true // The logs have not got further.
	c.settle(b.start())
	has(t, b, "new")

	b.stop()
	c.tooFew = false // A recovery has lost the last version.
	has(t, b.start(), "old")
}

func TestEachListenerMayHaveItsFiles(t *testing.T) {
	t.Parallel()
	m := newCluster(t).add(nil)
	cfg := m.config()
	cfg.Listeners = append(cfg.Listeners, cfg.Listeners[0])
	cfg.Listeners[1].PasswordFile = "/other"
	names := make(map[string]string)
	kinds := slices.Values([]string{Bans, Passwords, "flows", Bans})
	for _, f := range withNames(cfg, kinds) {
		names[f.Name] = f.Path
	}
	for name, path := range map[string]string{
		"password_file-1": m.path("passwd"), "password_file-2": "/other", "bans": "",
		"plugin_opt_config_file": m.path("dynsec"),
		"admin_file":             filepath.Join(m.dir, "admin.json"),
	} {
		if got, ok := names[name]; !ok || got != path {
			t.Errorf("%s is %q, want %q", name, got, path)
		}
	}
	cfg.Cluster.ShareAccess = false
	all := withNames(cfg, kinds)
	if len(all) != 2 || all[0].Name != Bans || all[1].Name != "flows" {
		t.Errorf("shared are %v, want only bans and flows", all)
	}
}

func TestANewClusterBeginsWithAFileThatWasNeverWritten(t *testing.T) {
	t.Parallel()
	c, a, b := two(t)
	m := c.add(nil)
	// so that nobody can write a file there
	if err := os.Symlink("missing/passwd", m.path("passwd")); err != nil {
		t.Fatal(err)
	}
	for _, m := range []*machine{a, b, m.start()} {
		m.stop()
	}
	clear(c.all)
	m.start()
	if got := string(c.all[Passwords].Data); got != "old" {
		t.Errorf("the users are %q", got)
	}
}

func TestABackupBringsTheDocumentsToANewNode(t *testing.T) {
	t.Parallel()
	c, a, b := two(t)
	_, err := a.Keeper.Change(Bans, func([]byte) ([]byte, error) { return []byte("joe"), nil })
	if err == nil {
		_, err = a.Append(a.path("dynsec"), []byte("one"), nil)
	}
	texts, failed := a.Texts()
	if err := errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
	dynamic := string(a.lines.Text())
	a.stop()
	b.stop()
	if saved, err := Saved(a.config()); err != nil || !maps.EqualFunc(saved, texts, bytes.Equal) {
		t.Errorf("a stopped machine has %q, want %q: %v", saved, texts, err)
	}
	clear(c.all)
	m := c.add(map[string]string{"passwd": "strange"})
	texts[ACL] = nil
	unused, err := Restore(m.config(), texts)
	if err != nil || !slices.Equal(unused, []string{ACL}) {
		t.Fatalf("unused: %v, %v", unused, err)
	}
	has(t, m.start(), "old")
	if string(c.all[Bans].Data) != "joe" || m.read("dynsec") != dynamic {
		t.Errorf("the documents are %v", c.all)
	}
}
