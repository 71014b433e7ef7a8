//go:build e2e

package compat

import (
	"archive/zip"
	"crypto/sha256"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
)

// checkout is the root of the module, seen from this package.
const checkout = "../../.."

// version is a release, or this checkout.
type version struct {
	name   string // for messages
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

var releases = entries(releasesFile)

// The first two releases. Some tests are about what went wrong between them.
var first, second = releases[0], releases[1]

var versions sync.Map // from a commit to a func() (*version, error) that builds it once

// release returns a released version, which it builds unless the cache has it.
func release(t *testing.T, commit string) *version {
	t.Helper()
	once, _ := versions.LoadOrStore(commit,
		sync.OnceValues(func() (*version, error) { return build(commit) }))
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

// forEachRelease runs a parallel subtest for each release.
func forEachRelease(t *testing.T, test func(t *testing.T, old *version)) {
	t.Parallel()
	for _, commit := range releases {
		t.Run(short(commit), func(t *testing.T) {
			t.Parallel()
			test(t, release(t, commit))
		})
	}
}

func short(commit string) string { return commit[:8] }

func build(commit string) (*version, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}
	cache = filepath.Join(cache, "unio", "compat",
		fmt.Sprintf("%s-%s-%s", commit, runtime.Version(), runtime.GOARCH))
	v := &version{
		name: short(commit), cache: cache,
		tree: filepath.Join(cache, "tree"), binary: filepath.Join(cache, "unio"),
	}
	if err := ensure(v.tree, func(path string) error { return export(commit, path) }); err != nil {
		return nil, err
	}
	return v, ensure(v.binary, func(path string) error {
		_, err := output(command(v.tree,
			"go", "build", "-buildvcs=false", "-o", path, "./cmd/unio"))
		return err
	})
}

// export writes the files of a commit into a new folder.
func export(commit, dir string) error {
	archive, err := output(command(checkout, "git", "archive", "--format=zip", "-0", commit,
		".", ":!*/node_modules/*")) // 5660b317 has links there, which CopyFS cannot read
	if err != nil {
		return fmt.Errorf("the release %s must be in the history; in a shallow clone, "+
			"run 'git fetch --unshallow': %w", short(commit), err)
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
