package terminal

import (
	"bytes"
	"errors"
	"os"

	"golang.org/x/term"
)

// Escape sequences for the whole screen. Programs such as less use the same ones, so every terminal
// knows them.
const (
	enter = "\x1b[?1049h\x1b[?25l\x1b[?7l" // another screen, no cursor, long lines are cut
	leave = "\x1b[?7h\x1b[?25h\x1b[?1049l"
)

// Screen is a terminal that a program has for itself, with all keys, from Open until Close.
type Screen struct {
	in, out *os.File
	before  *term.State
	keys    chan string
}

// Open takes a terminal. The caller must call Close, or the user's shell is left without a cursor
// and without what is typed.
func Open(in, out *os.File) (*Screen, error) {
	before, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return nil, err
	}
	s := &Screen{in: in, out: out, before: before, keys: make(chan string)}
	if _, err := out.WriteString(enter); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	go s.read() // it ends with the process, because nothing ends the reading of a terminal
	return s, nil
}

// Close gives the terminal back, as it was.
func (s *Screen) Close() error {
	_, err := s.out.WriteString(leave)
	return errors.Join(err, term.Restore(int(s.in.Fd()), s.before))
}

// Keys returns the keys that the user presses, such as "a", "\x03" for Ctrl-C and "\x1b[A" for an
// arrow. The channel is closed if the terminal is gone.
func (s *Screen) Keys() <-chan string { return s.keys }

func (s *Screen) read() {
	defer close(s.keys)
	buffer := make([]byte, 64)
	for {
		n, err := s.in.Read(buffer)
		if err != nil {
			return
		}
		for rest := buffer[:n]; len(rest) > 0; {
			length := keyLength(rest)
			s.keys <- string(rest[:length])
			rest = rest[length:]
		}
	}
}

// keyLength returns how many bytes the first key has. Several keys may come at once.
func keyLength(b []byte) int {
	if len(b) < 3 || b[0] != '\x1b' || b[1] != '[' && b[1] != 'O' {
		return 1
	}
	for i, c := range b[2:] {
		if c >= '@' && c <= '~' { // it ends the sequence
			return i + 3
		}
	}
	return len(b)
}

// Draw replaces what the screen shows by a text. It writes over the old text and does not clear the
// screen before, because that would flicker.
func (s *Screen) Draw(text []byte) error {
	_, height := Size(s.out)
	lines := bytes.Split(bytes.TrimSuffix(text, []byte("\n")), []byte("\n"))
	if height > 0 {
		lines = lines[:min(len(lines), height)]
	}
	all := append([]byte("\x1b[H"), bytes.Join(lines, []byte("\x1b[K\r\n"))...)
	_, err := s.out.Write(append(all, "\x1b[K\x1b[J"...))
	return err
}
