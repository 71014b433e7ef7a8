//go:build e2e

package compat

import (
	"archive/zip"
	"crypto/sha256"
	_ "embed"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
)

// checkout is the root of the module, seen from this package.
const checkout = "../../.."

// version is a release, or this checkout.
type version struct {
	name   string // the number of a release, or "checkout"
	tree   string // the folder with go.mod
	binary string
	cache  string // the folder for what is derived from a release; empty for this checkout

	derived sync.Map // from a name to its *derivation
}

// derivation is a result of derive. Its mutex is held while the result is computed.
type derivation struct {
	mu   sync.Mutex
	text string
}

//go:embed releases.txt
var releasesFile string

// releases has the numbers of the releases, oldest first, and commits has the commit of each.
var releases, commits = parseReleases(releasesFile)

func parseReleases(list string) (numbers []string, commits map[string]string) {
	commits = make(map[string]string)
	for _, line := range entries(list) {
		number, commit, _ := strings.Cut(line, " ")
		numbers = append(numbers, number)
		commits[number] = commit
	}
	return numbers, commits
}

const (
	first  = "0.1.0"
	second = "0.2.0" // the first release with clusters
	// firstRolling is the first release whose clusters upgrade node by node, and whose programs are
	// tried. Of earlier releases only the stored data is.
	firstRolling = "0.6.0"
)

var newestOnly = flag.Bool("newest", false,
	"try only the newest release, and do not install the last commit")

// selectedReleases returns the numbers of the releases that this run tries.
func selectedReleases() []string {
	if *newestOnly {
		return releases[len(releases)-1:]
	}
	return releases
}

// selectedSince returns those of selectedReleases that are not older than a release.
func selectedSince(number string) []string {
	return slices.DeleteFunc(slices.Clone(selectedReleases()), func(other string) bool {
		return slices.Index(releases, other) < slices.Index(releases, number)
	})
}

// selectedBetween is like selectedSince, but ends before the release end.
func selectedBetween(number, end string) []string {
	return missing("", selectedSince(number), selectedSince(end))
}

// skipIfNewestOnly skips a test that builds more than the newest release.
func skipIfNewestOnly(t *testing.T) {
	t.Helper()
	if *newestOnly {
		t.Skip("-newest builds only the newest release")
	}
}

var versions sync.Map // from a number to a func() (*version, error) that builds it once

// release returns a released version, which it builds unless the cache has it.
func release(t *testing.T, number string) *version {
	t.Helper()
	if !slices.Contains(selectedReleases(), number) {
		t.Fatalf("this run does not try %s: the test must call skipIfNewestOnly", number)
	}
	once, _ := versions.LoadOrStore(number,
		sync.OnceValues(func() (*version, error) { return build(number) }))
	v, err := once.(func() (*version, error))()
	must(t, err)
	return v
}

// current returns this checkout.
var current = sync.OnceValue(func() *version {
	tree, err := filepath.Abs(checkout)
	if err != nil {
		panic(err)
	}
	return &version{name: "checkout", tree: tree, binary: clitest.Binary}
})

// forEachRelease runs a parallel subtest for each selected release.
func forEachRelease(t *testing.T, test func(t *testing.T, old *version)) {
	forEachOf(t, selectedReleases(), test)
}

// forEachOf runs a parallel subtest for each of some releases.
func forEachOf(t *testing.T, numbers []string, test func(t *testing.T, old *version)) {
	if len(numbers) == 0 {
		t.Skip("-newest selects none of this test's releases")
	}
	t.Parallel()
	for _, number := range numbers {
		t.Run(number, func(t *testing.T) {
			t.Parallel()
			test(t, release(t, number))
		})
	}
}

func build(number string) (*version, error) {
	commit := commits[number]
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}
	cache = filepath.Join(cache, "unio", "compat",
		fmt.Sprintf("%s-%s-%s", commit, runtime.Version(), runtime.GOARCH))
	v := &version{
		name: number, cache: cache,
		tree: filepath.Join(cache, "tree"), binary: filepath.Join(cache, "unio"),
	}
	if err := ensure(v.tree, func(path string) error { return export(commit, path) }); err != nil {
		return nil, err
	}
	return v, ensure(v.binary, func(path string) error {
		_, err := output(v.goCommand("build", "-buildvcs=false", "-o", path, "./cmd/unio"))
		return err
	})
}

// export writes the files of a commit into a new folder.
func export(commit, dir string) error {
	archive, err := output(command(checkout, "git", "archive", "--format=zip", "-0", commit,
		".", ":!*/node_modules/*")) // 0.1.0 has links there, which CopyFS cannot read
	if err != nil {
		return fmt.Errorf("the released commit %s must be in the history; in a shallow clone, "+
			"run 'git fetch --unshallow': %w", commit, err)
	}
	files, err := zip.NewReader(strings.NewReader(archive), int64(len(archive)))
	if err != nil {
		return err
	}
	return os.CopyFS(dir, files)
}

// ensure creates a file or folder unless it exists. It appears whole or not at all, also for
// another run of the tests.
func ensure(path string, create func(path string) error) error {
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(filepath.Dir(path), "tmp")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	draft := filepath.Join(dir, filepath.Base(path))
	if err := create(draft); err != nil {
		return err
	}
	err = os.Rename(draft, path)
	if _, missing := os.Stat(path); missing == nil {
		return nil // perhaps another run was faster
	}
	return err
}

// derive returns a text that depends only on the version and on the code of this package. It
// computes the text once; for a release, once for all runs of that code.
func (v *version) derive(t *testing.T, name string, compute func() string) string {
	t.Helper()
	entry, _ := v.derived.LoadOrStore(name, new(derivation))
	d := entry.(*derivation)
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.text != "":
	case v.cache == "":
		d.text = compute()
	default:
		path := filepath.Join(v.cache, codeHash(t), name)
		must(t, ensure(path, func(path string) error {
			text := compute()
			if t.Failed() {
				return fmt.Errorf("%s of %s is not complete", name, v.name)
			}
			return os.WriteFile(path, []byte(text), 0o600)
		}))
		d.text = read(t, path)
	}
	return d.text
}

// codeHash identifies the code of this package.
func codeHash(t *testing.T) string {
	t.Helper()
	files, err := filepath.Glob("*.go")
	must(t, err)
	hash := sha256.New()
	for _, file := range files {
		hash.Write([]byte(read(t, file)))
	}
	return fmt.Sprintf("%.8x", hash.Sum(nil))
}

// command prepares a run of the version's command unio.
func (v *version) command(args ...string) *exec.Cmd { return command("", v.binary, args...) }

// goCommand prepares a run of a go subcommand that compiles, in the version's tree. Releases are
// compiled without cgo and with -trimpath, so that they share the build cache wherever their trees
// are. The checkout keeps the caller's settings, with which this test has just been compiled.
func (v *version) goCommand(subcommand string, args ...string) *exec.Cmd {
	if v == current() {
		return command(v.tree, "go", append([]string{subcommand}, args...)...)
	}
	cmd := command(v.tree, "go", append([]string{subcommand, "-trimpath"}, args...)...)
	cmd.Env = append(cmd.Env, "CGO_ENABLED=0")
	return cmd
}
