// Package ask reads passwords that a user types.
package ask

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"golang.org/x/term"
)

// MaxPassword is the largest length of a password in MQTT, in bytes.
const MaxPassword = 65535

// Reader returns a function that reads the next answer from in. If in is a terminal, it does not
// show what the user types. Otherwise each answer is one line, and the function returns it with the
// end of the line.
func Reader(in io.Reader) func() ([]byte, error) {
	if IsTerminal(in) {
		return func() ([]byte, error) { return readHidden(int(in.(*os.File).Fd())) }
	}
	return lineReader(in)
}

// ErrMismatch is the error if a user types two different passwords.
var ErrMismatch = errors.New("passwords do not match")

// Twice asks for a new password twice.
func Twice(in io.Reader, prompts io.Writer) ([]byte, error) {
	read := Reader(in)
	var answers [2][]byte
	for i, prompt := range [2]string{"Password: ", "Reenter password: "} {
		fmt.Fprint(prompts, prompt)
		answer, err := read()
		fmt.Fprintln(prompts)
		if answers[i], err = complete(answer, err); err != nil {
			return nil, err
		}
	}
	if !bytes.Equal(answers[0], answers[1]) {
		return nil, ErrMismatch
	}
	return answers[0], nil
}

// Password returns a new password. It asks for it twice on a terminal, and otherwise reads one
// line, because a program does not mistype.
func Password(in io.Reader, prompts io.Writer) ([]byte, error) {
	if IsTerminal(in) {
		return Twice(in, prompts)
	}
	return complete(Reader(in)())
}

// complete returns a password from an answer, without the end of the line.
func complete(answer []byte, err error) ([]byte, error) {
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read the password: %w", err)
	}
	if answer = bytes.TrimRight(answer, "\r\n"); len(answer) == 0 {
		return nil, errors.New("empty password")
	}
	return answer, nil
}

// IsTerminal reports whether a person can answer.
func IsTerminal(in io.Reader) bool {
	f, ok := in.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// lineReader reads line by line. If a line is longer than any password, the function returns its
// first part, which is one byte longer than the longest password with its end of line.
func lineReader(in io.Reader) func() ([]byte, error) {
	const room = MaxPassword + len("\r\n") + 1
	r := bufio.NewReaderSize(in, room)
	return func() ([]byte, error) {
		line, err := r.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			err = nil
		}
		return bytes.Clone(line), err
	}
}

// readHidden reads a line from a terminal, which does not show it. If a signal comes that asks the
// process to end, readHidden restores the terminal and returns an error. Otherwise the terminal
// would still hide what the user types.
func readHidden(fd int) ([]byte, error) {
	before, err := term.GetState(fd)
	if err != nil {
		return nil, err
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(signals)
	type answer struct {
		line []byte
		err  error
	}
	answers := make(chan answer, 1)
	go func() { // it ends when the line is read; after a signal, it ends with the process
		line, err := term.ReadPassword(fd)
		answers <- answer{line, err}
	}()
	select {
	case a := <-answers:
		return a.line, a.err
	case s := <-signals:
		return nil, errors.Join(fmt.Errorf("ended by %v", s), term.Restore(fd, before))
	}
}

// ErrNoTerminal is the error of Confirm if nobody can answer.
var ErrNoTerminal = errors.New("cannot prompt: standard input is not a terminal")

// Confirm asks a question that "y" or "yes" accepts. in must be a terminal.
func Confirm(in io.Reader, prompts io.Writer, question string) (bool, error) {
	if !IsTerminal(in) {
		return false, ErrNoTerminal
	}
	answer, err := Line(in, prompts, question+" [y/N] ")
	return strings.EqualFold(answer, "y") || strings.EqualFold(answer, "yes"), err
}

// YesNo repeats a question until the answer is one of them. An empty answer stands for preset.
func YesNo(in io.Reader, prompts io.Writer, question string, preset bool) (bool, error) {
	choices := " [y/N] "
	if preset {
		choices = " [Y/n] "
	}
	for {
		answer, err := Line(in, prompts, question+choices)
		switch strings.ToLower(answer) {
		case "":
			return preset, err
		case "y", "yes":
			return true, err
		case "n", "no":
			return false, err
		}
	}
}

// Line asks for a line on a terminal, and returns it without surrounding space.
func Line(in io.Reader, prompts io.Writer, prompt string) (string, error) {
	fmt.Fprint(prompts, prompt)
	answer, err := bufio.NewReader(in).ReadString('\n')
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return strings.TrimSpace(answer), err
}
