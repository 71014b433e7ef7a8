//go:build unix

package cli_test

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

const (
	loadedNothing = `Loaded 0 sessions, 0 queued messages and 0 retained messages\.$`
	loadedData    = `Loaded 1 session, 3 queued messages and 1 retained message\.$`
)

// host starts commands that share a port, an admin socket and a folder for state.
type host struct {
	t       *testing.T
	port    string
	program string
	run     string   // It is the folder of the admin socket.
	env     []string // It is added to the environment of each command.
}

func newHost(t *testing.T) *host {
	return &host{
		t: t, port: strconv.Itoa(testenv.FreePort(t)), program: clitest.Binary,
		run: testenv.ShortDir(t),
	}
}

// launch runs a command in a new working directory.
func (h *host) launch(input string, args ...string) *clitest.Process {
	h.t.Helper()
	cmd := exec.Command(h.program, args...)
	cmd.Dir, cmd.Stdin = h.t.TempDir(), strings.NewReader(input)
	cmd.Env = append(append(os.Environ(), "RUNTIME_DIRECTORY="+h.run), h.env...)
	return clitest.Launch(h.t, cmd)
}

func (h *host) start(args ...string) *clitest.Process {
	h.t.Helper()
	p := h.launch("", args...)
	p.Await(" running$")
	return p
}

// command runs a command that must succeed, and returns its standard error.
func (h *host) command(input string, args ...string) string {
	h.t.Helper()
	p := h.launch(input, args...)
	if err := p.Wait(); err != nil {
		h.t.Fatal(err)
	}
	return p.Text()
}

func (h *host) file(lines ...string) string {
	return clitest.File(h.t, append(lines, "listener "+h.port+" 127.0.0.1",
		"allow_anonymous true")...)
}

func (h *host) dial(connect mqtt.Connect) (*servertest.Client, mqtt.Connack) {
	h.t.Helper()
	c := servertest.Dial(h.t, servertest.Addr("127.0.0.1:"+h.port), mqtt.V311)
	connect.Version = mqtt.V311
	return c, c.Connect(connect)
}

// leaveData leaves what loadedData describes.
func (h *host) leaveData() {
	h.t.Helper()
	away, _ := h.dial(mqtt.Connect{ClientID: "away"})
	away.Subscribe("door", 1)
	away.Send(&mqtt.Disconnect{})
	for {
		if _, err := away.TryReceive(); err != nil {
			break
		}
	}
	door, _ := h.dial(mqtt.Connect{ClientID: "door", CleanStart: true})
	for i := range 3 {
		code := door.PublishPacket(mqtt.Publish{
			Topic: []byte("door"), Payload: []byte(strconv.Itoa(i)), QoS: 1, Retain: true,
		})
		if code.Failed() {
			h.t.Fatalf("message %d is refused with %v", i, code)
		}
	}
}

// expectData checks that the session of leaveData gets its messages.
func (h *host) expectData(connect mqtt.Connect) {
	h.t.Helper()
	connect.ClientID = "away"
	c, connack := h.dial(connect)
	if !connack.SessionPresent {
		h.t.Fatalf("the session is lost: %+v", connack)
	}
	for i := range 3 {
		if got := string(c.Message().Payload); got != strconv.Itoa(i) {
			h.t.Fatalf("message %d is %q", i, got)
		}
	}
}

// dataFolder returns the folder above the store that a start has named.
func dataFolder(p *clitest.Process) string {
	_, rest, _ := strings.Cut(p.Await("Data is stored in "), "Data is stored in ")
	store, _, _ := strings.Cut(rest, ". Loaded")
	return filepath.Dir(store)
}

func expectNothingStored(t *testing.T) {
	t.Helper()
	if entries, err := os.ReadDir(clitest.StateFolder(t)); err != nil || len(entries) > 0 {
		t.Errorf("the folder for state has %v: %v", entries, err)
	}
}

func TestWithoutAPersistenceLineAcknowledgedDataSurvivesAKill(t *testing.T) {
	t.Parallel()
	for name, arguments := range map[string]func(*host) []string{
		"no file":    func(h *host) []string { return []string{"-p", h.port} },
		"small file": func(h *host) []string { return []string{"-c", h.file()} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHost(t)
			args := arguments(h)
			p := h.start(args...)
			p.Await(loadedNothing)
			if dir := dataFolder(p); filepath.Dir(dir) != clitest.StateFolder(t) {
				t.Errorf("the data is in %s", dir)
			}
			h.leaveData()
			if text := h.command("", "ban", "mallory"); text != "" {
				t.Errorf("a stored ban says %q", text)
			}
			p.Kill()

			p = h.start(args...)
			p.Await(loadedData)
			if _, connack := h.dial(mqtt.Connect{ClientID: "mallory"}); connack.Reason == 0 {
				t.Error("a banned client has logged in")
			}
			h.command("", "reload")
			if strings.Contains(p.Text(), "has changed") {
				t.Errorf("the reload has chosen another folder:\n%s", p.Text())
			}
			h.expectData(mqtt.Connect{})
		})
	}
}

func TestWrittenLinesDecideWhereTheDataIs(t *testing.T) {
	t.Parallel()
	h, written := newHost(t), testenv.ShortDir(t)
	p := h.start("-c", h.file("user root", "persistence_location "+written))
	if dir := dataFolder(p); dir != written {
		t.Errorf("with persistence_location the data is in %s", dir)
	}
	p.Terminate()

	p = h.start("-c", h.file("user root", "persistence true"))
	if _, err := os.Stat(filepath.Join(p.Cmd.Dir, "mosquitto.db.unio")); err != nil {
		t.Errorf("with persistence true: %v", err)
	}
	p.Terminate()

	p = h.start("-c", h.file("persistence false"))
	p.Await("Data is kept in memory only")
	p.Signal(syscall.SIGUSR1)
	p.Await("There is nothing to save")
	expectNothingStored(t)
}

func TestAnEmptyStartNamesAnEarlierFolderWithData(t *testing.T) {
	t.Parallel()
	const hint = "This broker starts empty"
	h := newHost(t)
	h.start("-p", h.port).Terminate()
	file := h.file()
	p := h.start("-c", file)
	if strings.Contains(p.Text(), hint) {
		t.Errorf("an empty store is named:\n%s", p.Text())
	}
	h.leaveData()
	p.Terminate()

	moved := filepath.Join(filepath.Dir(file), "moved.conf")
	if err := os.Rename(file, moved); err != nil {
		t.Fatal(err)
	}
	next := h.start("-c", moved)
	next.Await(loadedNothing)
	_, line, _ := strings.Cut(next.Await(hint), "use the line: ")
	if want := "persistence_location " + dataFolder(p); line != want {
		t.Fatalf("the advice is %q, want %q", line, want)
	}
	next.Terminate()
	h.start("-c", h.file(line)).Await(loadedData)
}

func TestCommandsFindTheDefaultStoreOfAConfiguration(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	file, backup := h.file("delayed_messages true"), filepath.Join(t.TempDir(), "backup")
	h.command("", "--test-config", "-c", file)
	expectNothingStored(t)
	p := h.start("-c", file)
	h.leaveData()
	h.command("", "db", "backup", "-c", file, backup)
	p.Terminate()
	if err := os.RemoveAll(dataFolder(p)); err != nil {
		t.Fatal(err)
	}
	h.command("", "db", "restore", "-c", file, backup)
	h.start("-c", file).Await(loadedData)
}

func TestTheFirstStartAfterInitTakesOverTheDefaultStore(t *testing.T) {
	t.Parallel()
	h, dir := newHost(t), testenv.ShortDir(t)
	trial := h.start("-p", h.port)
	h.leaveData()
	h.command("a long password\n", "admin", "user", "add", "ann", "--role", "admin")
	h.command("secret\n", "init", "--dir", dir, "--user", "joe", "--lan=false", "--tls=false",
		"--port", h.port, "--console-port", strconv.Itoa(testenv.FreePort(t)))

	file := filepath.Join(dir, "unio.conf")
	early := h.launch("", "-c", file)
	early.Await("Stop the broker from before the set-up")
	if status := early.Status(); status != exit.Failure {
		t.Errorf("beside the first broker the status is %d", status)
	}
	trial.Terminate()

	h.start("-c", file).Await(loadedData)
	h.expectData(mqtt.Connect{
		Username: "joe", HasUsername: true, Password: []byte("secret"), HasPassword: true,
	})
	accounts, err := os.ReadFile(filepath.Join(dir, "data", "admin.json"))
	if !strings.Contains(string(accounts), `"ann"`) {
		t.Errorf("the operator is lost: %s, %v", accounts, err)
	}
	expectNothingStored(t)
}

func TestInitTakesOverTheStoreOfTheFileThatItReplaces(t *testing.T) {
	t.Parallel()
	h, dir := newHost(t), testenv.ShortDir(t)
	h.start("-p", h.port).Terminate() // This store has no data.
	file := testenv.WriteFile(t, filepath.Join(dir, "unio.conf"),
		"user root\nallow_anonymous true\nlistener "+h.port+" 127.0.0.1\n")
	trial := h.start("-c", file)
	h.leaveData()
	trial.Terminate()
	h.command("secret\n", "init", "--dir", dir, "--user", "joe", "--lan=false", "--tls=false",
		"--force", "--port", h.port, "--console-port", strconv.Itoa(testenv.FreePort(t)))
	h.start("-c", file).Await(loadedData)
}

func TestABrokerDoesNotRunInMemoryBesideAStoreThatItCannotWrite(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	p := h.start("-p", h.port)
	folder := dataFolder(p)
	p.Terminate()
	closed, mode := folder, os.FileMode(0o500)
	if os.Geteuid() == 0 { // The broker becomes another user, and root mends the folder itself.
		closed, mode = filepath.Dir(folder), 0o700
	}
	if err := os.Chmod(closed, mode); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.Chmod(closed, 0o700) }) // Otherwise its removal fails.
	p = h.launch("", "-p", h.port)
	p.Await("the broker cannot write its store")
	if p.Status() == exit.OK {
		t.Error("the broker has run without its store")
	}
}

func TestTheNoteOfAnEarlierSetupIsFollowed(t *testing.T) {
	t.Parallel()
	h, data := newHost(t), testenv.ShortDir(t)
	trial := filepath.Join(clitest.StateFolder(t), "port-1883")
	p := h.start("-c", h.file("user root", "persistence_location "+trial))
	h.leaveData()
	p.Terminate()
	note, err := os.ReadFile("datadir/testdata/take-over-1")
	if err != nil {
		t.Fatal(err)
	}
	testenv.WriteFile(t, filepath.Join(data, "take-over"), string(note))
	h.start("-c", h.file("user root", "persistence_location "+data)).Await(loadedData)
}

func TestWithoutAWritableDefaultFolderTheBrokerRunsInMemoryAndSaysSo(t *testing.T) {
	t.Parallel()
	const why = "the broker runs in memory, and a restart loses"
	h := newHost(t)
	h.env = []string{"STATE_DIRECTORY=" + filepath.Join(clitest.File(t), "below a file")}
	p := h.start("-p", h.port)
	p.Await(why)
	h.leaveData()
	h.command("", "reload")

	admin, err := client.New(client.Options{Socket: filepath.Join(h.run, "admin.sock")})
	if err != nil {
		t.Fatal(err)
	}
	var problems any
	err = admin.Do(t.Context(), http.MethodGet, "/problems", nil, nil, &problems)
	if !strings.Contains(fmt.Sprint(problems), why) {
		t.Errorf("Problems has %v: %v", problems, err)
	}
	if text := h.command("", "ban", "a", "b"); strings.Count(text, "forgets this ban") != 1 {
		t.Errorf("two bans say %q", text)
	}
	var warning string
	admin.Warn = func(text string) { warning = text }
	for _, c := range []struct{ method, path, what string }{
		{http.MethodPut, "/rules/console", "these rules"},
		{http.MethodPut, "/users", "this user"},
		{http.MethodPost, "/accounts", "this operator"},
	} {
		body := map[string]map[string]string{
			"/rules/console": {"text": ""},
			"/users":         {"file": "(console)", "name": "joe", "password": "secret"},
			"/accounts":      {"name": "ann", "role": "admin", "password": "a long password"},
		}[c.path]
		err := admin.Do(t.Context(), c.method, c.path, nil, body, nil)
		if !strings.Contains(warning, "forgets "+c.what) {
			t.Errorf("%s warns %q: %v", c.path, warning, err)
		}
	}
	p.Terminate()

	node := h.launch("", "-c", h.file(nodetest.NewMember(t).Lines()...))
	node.Await("cannot run in memory")
	if node.Status() == exit.OK {
		t.Error("a node of a cluster has run without a store")
	}
}

func TestUnderTheNameMosquittoOnlyTheImagePersistsByDefault(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.program = filepath.Join(clitest.Links(t), "mosquitto")
	p := h.start("-p", h.port)
	h.leaveData()
	p.Terminate()
	p = h.start("-p", h.port)
	if _, connack := h.dial(mqtt.Connect{ClientID: "away"}); connack.SessionPresent {
		t.Error("a session has outlived the broker")
	}
	p.Terminate()
	expectNothingStored(t)

	h.env = []string{"UNIO_DEFAULT_DATA=" + filepath.Join(clitest.StateFolder(t), "data")}
	p = h.start("-p", h.port)
	h.leaveData()
	p.Terminate()
	h.start("-c", h.file()).Await(loadedData)
}

// startEphemeral starts a broker, and returns it with the port that it prints.
func startEphemeral(t *testing.T, runFolder string, args ...string) (*clitest.Process, string) {
	t.Helper()
	var stdout testenv.Buffer
	cmd := exec.Command(clitest.Binary, args...)
	cmd.Dir, cmd.Stdout = runFolder, &stdout
	cmd.Env = append(os.Environ(), "RUNTIME_DIRECTORY="+runFolder)
	p := clitest.Launch(t, cmd)
	testenv.Eventually(t, func() error {
		if !strings.HasSuffix(stdout.String(), "\n") {
			return fmt.Errorf("no port; the log has %s", p.Text())
		}
		return nil
	})
	return p, strings.TrimSuffix(stdout.String(), "\n")
}

func TestEphemeralBrokersPrintTheirPortsAndLeaveNothing(t *testing.T) {
	t.Parallel()
	fixed, folder := newHost(t), testenv.ShortDir(t)
	storing := clitest.File(t, "persistence true", "persistence_location "+folder)
	for _, args := range [][]string{
		{"-p", "0"}, {"-p", "0"}, {"-p", "0", "-c", storing}, {"--ephemeral", "-p", fixed.port},
	} {
		p, port := startEphemeral(t, folder, args...)
		if args[0] == "--ephemeral" && port != fixed.port {
			t.Errorf("%q prints %q", args, port)
		}
		h := &host{t: t, port: port}
		if _, connack := h.dial(mqtt.Connect{ClientID: "away"}); connack.SessionPresent {
			t.Errorf("%q has the session of another broker", args)
		}
		h.leaveData()
		p.Signal(syscall.SIGHUP)
		p.Await("Reloading config")
		if text := p.Text(); strings.Contains(text, "admin listener") ||
			strings.Contains(text, "console") {
			t.Errorf("%q has an admin listener:\n%s", args, text)
		}
	}
	expectNothingStored(t)
	if left, err := fs.Glob(os.DirFS(folder), "*"); err != nil || len(left) > 0 {
		t.Errorf("the brokers have left %v: %v", left, err)
	}

	refused := fixed.launch("", "-p", "0", "-c", fixed.file())
	refused.Await("expected no listener with -p 0")
	if status := refused.Status(); status != exit.Invalid {
		t.Errorf("with a listener the status is %d", status)
	}
}
