package testenv_test

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// scriptEnv makes the test binary act as a program. It holds the name of one of the scripts.
const scriptEnv = "TESTENV_SCRIPT"

var scripts = map[string]func() int{
	"lines": func() int {
		fmt.Fprint(os.Stderr, "one\r\nt")
		fmt.Println("other")
		fmt.Fprint(os.Stderr, "wo\nthree")
		return 4
	},
	"echo": func() int {
		var word string
		_, _ = fmt.Scan(&word)
		fmt.Println("got", word)
		_, _ = fmt.Scan(&word)
		fmt.Fprintln(os.Stderr, word, "too")
		return 0
	},
	"wait": func() int {
		term := make(chan os.Signal, 1)
		signal.Notify(term, syscall.SIGTERM)
		fmt.Fprintln(os.Stderr, "ready")
		<-term
		fmt.Fprintln(os.Stderr, os.Args[1])
		return 0
	},
}

func TestMain(m *testing.M) {
	if script := scripts[os.Getenv(scriptEnv)]; script != nil {
		os.Exit(script())
	}
	os.Exit(m.Run())
}

func script(t *testing.T, name string, args ...string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self, args...)
	cmd.Env = append(os.Environ(), scriptEnv+"="+name)
	return cmd
}

func TestProcessGivesLinesOfStandardError(t *testing.T) {
	t.Parallel()
	p := testenv.Start(t, script(t, "lines"))
	if got := p.Await("^t"); got != "two" {
		t.Errorf("Await: %q", got)
	}
	if first, second := p.Next("o"), p.Next("^t"); first != "one" || second != "two" {
		t.Errorf("Next: %q, %q", first, second)
	}
	if got := p.Status(); got != 4 {
		t.Errorf("status %d", got)
	}
	if got := p.Rest(); got != "three" {
		t.Errorf("Rest: %q", got)
	}
	if got := p.Since(2); !slices.Equal(got, []string{"three"}) || p.Mark() != 3 ||
		p.Text() != "one\ntwo\nthree" {
		t.Errorf("%q, %d, %q", got, p.Mark(), p.Text())
	}
	if _, err := p.Find("other"); err == nil || !strings.Contains(err.Error(), "three") {
		t.Errorf("a line that is not there: %v", err)
	}
	if err := p.Wait(); err == nil || !strings.Contains(err.Error(), "exit status 4") {
		t.Errorf("Wait: %v", err)
	}
}

func TestTalkWritesInputAndReadsBothOutputs(t *testing.T) {
	t.Parallel()
	p := testenv.Talk(t, script(t, "echo"))
	for _, word := range []string{"a", "b"} {
		if _, err := io.WriteString(p.Input, word+"\n"); err != nil {
			t.Fatal(err)
		}
	}
	p.Next("^got a$")
	p.Next("^b too$")
	if err := p.Wait(); err != nil {
		t.Error(err)
	}
}

func TestProcessIsStoppedOrKilled(t *testing.T) {
	t.Parallel()
	for said, want := range map[string]string{"bye": "", "a panic": "met a panic"} {
		p := testenv.Talk(t, script(t, "wait", said))
		p.Await("ready")
		if err := p.Stop(); (err == nil) != (want == "") ||
			err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", said, err)
		}
		p.Await("^" + said + "$")
	}
	p := testenv.Start(t, script(t, "wait"))
	p.Await("ready")
	p.Kill()
	if err := p.Wait(); err == nil || !strings.Contains(err.Error(), "killed") {
		t.Errorf("after Kill: %v", err)
	}
	p.Kill() // again
}

func TestLaunchCopiesStandardErrorAndGivesUpAfterTimeout(t *testing.T) {
	t.Parallel()
	var log testenv.Buffer
	cmd := script(t, "wait")
	cmd.Stderr = &log
	p, err := testenv.Launch(cmd)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Kill()
	if _, err := p.Find("ready"); err != nil || log.String() != "ready\n" || !p.Running() {
		t.Fatalf("%v; the copy is %q", err, log.String())
	}
	p.Timeout = time.Millisecond
	err = p.Wait()
	if err == nil || !strings.Contains(err.Error(), "does not end") || p.Running() {
		t.Errorf("Wait: %v", err)
	}
}
