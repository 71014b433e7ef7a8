//go:build e2e && unix

package guides

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

// needs are programs that guides use, with their Debian packages.
var needs = map[string]string{
	"mosquitto": "mosquitto", "mosquitto_pub": "mosquitto-clients",
	"nginx": "nginx", "haproxy": "haproxy",
}

// streamModule is the part of nginx that passes on TCP connections.
const streamModule = "/usr/lib/nginx/modules/ngx_stream_module.so"

func TestGuidesWorkAsTheySay(t *testing.T) {
	t.Parallel()
	for name, debianPackage := range needs {
		testenv.Program(t, name, debianPackage)
	}
	testenv.File(t, streamModule, "libnginx-mod-stream")
	testenv.File(t, "/usr/bin/aws", "awscli")
	// The guide to embedding builds offline, in a workspace. That reads the go.mod of every
	// requirement, also of those that only tests of other packages need.
	if out, err := exec.CommandContext(t.Context(), "go", "mod", "download").
		CombinedOutput(); err != nil {
		t.Fatalf("go mod download: %v: %s", err, out)
	}
	pages, err := filepath.Glob("../../../../docs/guides/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("no guides: %v", err)
	}
	for _, page := range pages {
		t.Run(strings.TrimSuffix(filepath.Base(page), ".md"), func(t *testing.T) {
			t.Parallel()
			all, err := blocks(page)
			if err != nil {
				t.Fatal(err)
			}
			newReader(t).follow(all)
		})
	}
}

// reader does what a guide says.
type reader struct {
	t      *testing.T
	root   string // stands for the root of the file system
	ports  map[string]string
	words  map[string]string // what else the commands have on this machine
	screen *screen
	confs  map[string]string // the places of configurations in the guide, by their paths
}

func newReader(t *testing.T) *reader {
	t.Helper()
	// t.TempDir may be too long for the path of a socket, and only its owner may enter it.
	root := testenv.ShortDir(t)
	r := &reader{
		t: t, root: root, ports: map[string]string{}, words: map[string]string{},
		confs: map[string]string{},
	}
	if err := os.Chmod(root, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{"home", "run", "tmp", "etc/unio", "var/lib", "var/log"} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	testenv.Track(t, "testdata/programs")
	r.screen = newScreen(t, r.notify())
	// These files have default options of clients, of Unio's and of Mosquitto's.
	for _, tool := range []string{"pub", "sub", "rr"} {
		options := "-p 1883\n"
		if tool == "sub" {
			options += "-d\n" // so that the test sees when it has subscribed
		}
		r.write("home/.config/mosquitto_"+tool, options)
	}
	t.Cleanup(r.stopDaemons)
	return r
}

// notify returns the path of the socket that stands for systemd's.
func (r *reader) notify() string { return filepath.Join(r.root, "run", "notify") }

// port finds the ports that guides use.
var port = regexp.MustCompile(`\b(80|443|188[3-5]|7883|8080|8443|888[3-4]|9001|9883)\b`)

// path finds paths of folders that belong to the reader's machine.
var path = regexp.MustCompile(`(^|[^\w./-])/(config|data|etc|run|share|srv|var)\b`)

// local replaces the ports and paths in a text.
func (r *reader) local(text string) string {
	text = port.ReplaceAllStringFunc(text, func(number string) string {
		if r.ports[number] == "" {
			r.ports[number] = strconv.Itoa(testenv.FreePort(r.t))
		}
		return r.ports[number]
	})
	text = path.ReplaceAllString(text, "${1}"+r.root+"/$2")
	for word, here := range r.words {
		text = strings.ReplaceAll(text, word, here)
	}
	return text
}

// write writes a file below root, and returns its path.
func (r *reader) write(name, text string) string {
	r.t.Helper()
	file := filepath.Join(r.root, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		r.t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(r.local(text)), 0o644); err != nil {
		r.t.Fatal(err)
	}
	return file
}

// follow does what the blocks say, in their order.
func (r *reader) follow(all []block) {
	if len(all) == 0 {
		r.t.Error("the page has no blocks")
	}
	for i, b := range all {
		switch {
		case b.skip:
		case b.language == "sh":
			r.run(b, i+1 < len(all) && all[i+1].language == "text")
		case b.language == "text":
			r.await(b)
		default:
			r.keep(b)
		}
	}
	for file, where := range r.confs {
		if err := testenv.Talk(r.t, r.shell("unio --test-config -c "+file)).Wait(); err != nil {
			r.t.Errorf("%s: %v", where, err)
		}
	}
}

// await waits until a terminal shows the text of a block.
func (r *reader) await(b block) {
	text := r.local(b.text)
	want := pattern(text)
	testenv.Eventually(r.t, func() error {
		if r.screen.shows(want) {
			return nil
		}
		return fmt.Errorf("%s: no terminal shows this:\n%s%s", b.where, text, r.screen)
	})
}

// daemons finds commands that return when a broker runs. More commands may follow.
var daemons = regexp.MustCompile(`systemctl|--start|unio -d`)

// run runs the commands of a block. They may fail if the guide shows what they print.
func (r *reader) run(b block, shown bool) {
	if err := r.enter(b); err != nil && !shown {
		r.t.Fatalf("%v\n%s", err, r.screen)
	}
}

// enter runs the commands of a block in a new terminal. It returns an error if they have failed.
func (r *reader) enter(b block) error {
	term := r.screen.open(r.t, r.shell(b.text), daemons.MatchString(b.text))
	if err := term.failure(); err != nil {
		return fmt.Errorf("%s: %w", b.where, err)
	}
	return nil
}

// keep writes the file that a block shows.
func (r *reader) keep(b block) {
	name := b.file
	switch {
	case strings.HasPrefix(name, "/"):
	case name != "":
		name = filepath.Join("home", name)
	case b.language == "conf":
		name = fmt.Sprintf("home/part-%d.conf", len(r.confs))
	default:
		r.t.Fatalf("%s: what is this block for? See the doc of package guides.", b.where)
	}
	file := r.write(name, b.text)
	if b.language == "conf" {
		r.confs[file] = b.where
	}
}

// shell returns a shell that runs commands in the reader's home.
func (r *reader) shell(commands string) *exec.Cmd {
	cmd := exec.Command("stdbuf", "-oL", "bash", "-e", "-c", r.local(commands))
	cmd.Dir = filepath.Join(r.root, "home")
	bin, err := filepath.Abs("testdata/programs")
	if err != nil {
		r.t.Fatal(err)
	}
	cmd.Env = append(os.Environ(),
		"PATH="+bin+":"+os.Getenv("PATH")+":/usr/sbin",
		"HOME="+cmd.Dir, "XDG_CONFIG_HOME="+cmd.Dir+"/.config",
		"STATE_DIRECTORY="+filepath.Join(r.root, "state"), // for a broker's default folder
		"RUNTIME_DIRECTORY="+filepath.Join(r.root, "run"), // for the broker's admin socket
		"NOTIFY_SOCKET="+r.notify(), "ROOT="+r.root, "UNIO="+clitest.Binary,
		"PORT="+r.local("1883"))
	return cmd
}

// pattern returns the regular expression for lines that a guide shows.
func pattern(text string) *regexp.Regexp {
	return regexp.MustCompile("(?m)^" + strings.ReplaceAll(regexp.QuoteMeta(text), `\.\.\.`, ".*"))
}

// stopDaemons ends the programs that went to the background, such as nginx. Each has a file with
// its process id.
func (r *reader) stopDaemons() {
	files, _ := filepath.Glob(filepath.Join(r.root, "run", "*.pid"))
	trials, _ := filepath.Glob(filepath.Join(r.root, "home", "*", "*.pid"))
	for _, file := range append(files, trials...) {
		text, err := os.ReadFile(file)
		if err != nil {
			r.t.Error(err)
			continue
		}
		if id, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			_ = syscall.Kill(id, syscall.SIGTERM)
		}
	}
}
