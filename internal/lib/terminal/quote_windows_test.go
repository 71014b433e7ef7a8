package terminal

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

// printArguments is the environment variable with which the test binary only prints its arguments.
const printArguments = "UNIO_TEST_PRINT_ARGUMENTS"

func TestMain(m *testing.M) {
	if os.Getenv(printArguments) != "" {
		fmt.Printf("%q", os.Args[1:])
		return
	}
	m.Run()
}

func TestCmdPassesQuotedWordsOnUnchanged(t *testing.T) {
	t.Parallel()
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range quotedWords {
		line := Quote(program) + " " + Quote(c.word) + " " + Quote("next & last")
		cmd := exec.CommandContext(t.Context(), "cmd")
		cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd /s /c "` + line + `"`}
		cmd.Env = append(os.Environ(), printArguments+"=1")
		got, err := cmd.CombinedOutput()
		want := fmt.Sprintf("%q", []string{c.word, "next & last"})
		if err != nil || string(got) != want {
			t.Errorf("%s: got %s, want %s: %v", line, got, want, err)
		}
	}
}
