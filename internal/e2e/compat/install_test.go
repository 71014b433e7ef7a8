//go:build e2e

package compat

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// quickly compiles Unio without optimizations. Each commit has a folder of its own in the module
// cache, so the build cache has only its dependencies.
const quickly = "-gcflags=" + module + "/...=-N -l -dwarf=false"

// The test takes the commit HEAD, not the files of the checkout: that is what users can get.
func TestCommitInstallsAndEmbeds(t *testing.T) {
	skipIfNewestOnly(t)
	t.Parallel()
	commit := strings.TrimSpace(run(t, command(checkout, "git", "rev-parse", "HEAD")))
	dir := t.TempDir()
	env := append(fromLocalGit(t), "GOBIN="+dir)
	goIn := func(dir string, args ...string) *exec.Cmd {
		cmd := command(dir, "go", args...)
		cmd.Env = append(cmd.Env, env...)
		return cmd
	}
	type cached struct{ Version, Dir string }
	m := decode[cached](t, run(t, goIn(dir, "list", "-m", "-json", module+"@"+commit)))[0]
	if m.Dir == "" {
		t.Cleanup(func() { evict(t, m.Version) })
	}

	run(t, goIn(dir, "install", quickly, "-ldflags=-w", module+"/cmd/unio@"+commit))
	installed := &version{name: "installed", binary: filepath.Join(dir, "unio")}
	want := strings.TrimPrefix(m.Version, "v")
	if strings.HasSuffix(m.Version, commit[:12]) { // a pseudo-version: the commit has no tag
		coming := run(t, command(checkout, "git", "show", commit+":cmd/unio/coming_version.txt"))
		want = strings.TrimSpace(coming) + "-dev+" + commit[:8]
	}
	if got := run(t, installed.command("version")); got != "unio version "+want+"\n" {
		t.Errorf("unio version prints %q, want the version %s", got, want)
	}
	n := newNode(t)
	n.configure(t, current())
	n.process = testenv.Start(t, installed.command("-c", n.conf))
	n.process.Await(running)
	subscribe(t, n.addr, durable("reader"), "greeting")
	host, port, _ := strings.Cut(n.addr.String(), ":")
	run(t, installed.command("pub", "-h", host, "-p", port, "-q", "1",
		"-t", "greeting", "-m", "hello"))
	equal(t, "messages", plain(drain(t, resume(t, n.addr, durable("reader")))),
		[]string{"greeting hello"})
	n.stop(t)

	// The example listens on a fixed port. Its test runs it on a free one.
	user := filepath.Join(dir, "embed")
	for _, file := range []string{"main.go", "main_test.go"} {
		write(t, filepath.Join(user, file),
			run(t, command(checkout, "git", "show", commit+":examples/embed/"+file)))
	}
	run(t, goIn(user, "mod", "init", "example.com/embed"))
	run(t, goIn(user, "get", module+"/broker@"+commit))
	run(t, goIn(user, "build", quickly))
	run(t, goIn(user, "test", quickly, "-vet=off", "-count=1"))
}

// fromLocalGit returns the environment in which go takes Unio from the checkout's repository, and
// asks no host but the configured module proxy for the rest.
func fromLocalGit(t *testing.T) []string {
	t.Helper()
	proxies := slices.DeleteFunc(strings.FieldsFunc(
		strings.TrimSpace(run(t, command("", "go", "env", "GOPROXY"))),
		func(r rune) bool { return r == ',' || r == '|' },
	), func(proxy string) bool { return proxy == "direct" })
	return []string{
		"GOPROXY=" + strings.Join(append(proxies, "off"), ","),
		"GOPRIVATE=" + module, "GONOPROXY=" + module, "GOSUMDB=off",
		"GIT_ALLOW_PROTOCOL=file", "GIT_CONFIG_COUNT=1",
		"GIT_CONFIG_KEY_0=url.file://" + filepath.ToSlash(current().tree) + ".insteadOf",
		"GIT_CONFIG_VALUE_0=https://" + module,
	}
}

// evict removes a version of Unio from the module cache. A module cache for the test alone would be
// simpler, but the build cache knows dependencies by their paths, so all would be compiled again.
func evict(t *testing.T, version string) {
	t.Helper()
	cache := strings.TrimSpace(run(t, command("", "go", "env", "GOMODCACHE")))
	files, err := filepath.Glob(
		filepath.Join(cache, "cache", "download", module, "@v", version+".*"))
	must(t, err)
	tree := filepath.Join(cache, module+"@"+version)
	_ = filepath.WalkDir(tree, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			err = os.Chmod(path, 0o700) // go makes them read-only
		}
		return err // RemoveAll reports what remains
	})
	for _, path := range append(files, tree) {
		must(t, os.RemoveAll(path))
	}
}
