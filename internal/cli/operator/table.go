package operator

import (
	"bytes"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/lib/terminal"
)

// A style is an escape sequence for a colour or the like.
type style string

const (
	plain   style = ""
	heading style = "\x1b[1m"
	faint   style = "\x1b[2m"
	trouble style = "\x1b[33m"
	marked  style = "\x1b[1;7m"
	reset         = "\x1b[0m"
)

// A cell is a text in a table.
type cell struct {
	text  string
	style style
	right bool // right-aligned, as numbers are
}

// text returns a cell for a text that may come from a client.
func text(s string) cell {
	if s == "" {
		return cell{text: "-", style: faint}
	}
	return cell{text: printable(s)}
}

// number returns a cell for a number. Zeros are faint, so that the others stand out.
func number(s string) cell {
	if strings.Trim(s, "0.") == "" {
		return cell{s, faint, true}
	}
	return cell{s, plain, true}
}

// loss returns a cell for a number that should be zero.
func loss(n uint32) cell {
	c := number(count(n))
	if n > 0 {
		c.style = trouble
	}
	return c
}

// A table has columns that are as wide as their longest cell.
type table struct {
	names  []string
	rows   [][]cell
	marked int // the column whose name stands out, from 1 on; 0: none
	least  int // the least width of columns with numbers, so that they stay where they are
}

// add adds a row.
func (t *table) add(row ...cell) { t.rows = append(t.rows, row) }

// A sheet is what tables are printed on.
type sheet struct {
	bytes.Buffer
	colours bool
	width   int // of the terminal; 0: lines may have any length
}

// on returns a sheet for the output of a command.
func on(w io.Writer) *sheet {
	width, _ := terminal.Size(w)
	return &sheet{colours: terminal.HasColours(w), width: width}
}

// paint writes a text in a style.
func (s *sheet) paint(text string, in style) {
	if !s.colours || in == plain || text == "" {
		s.WriteString(text)
		return
	}
	s.WriteString(string(in) + text + reset)
}

// write writes the table, with a heading if it has names. If a line is too long for the terminal,
// the last column loses its end.
func (t *table) write(s *sheet) {
	rows := t.rows
	if len(t.names) > 0 {
		head := make([]cell, len(t.names))
		for i, name := range t.names {
			head[i] = cell{name, heading, len(rows) > 0 && rows[0][i].right}
			if i == t.marked-1 {
				head[i].style = marked
			}
		}
		rows = append([][]cell{head}, rows...)
	}
	widths := widthsOf(rows)
	for i := range widths {
		if rows[0][i].right {
			widths[i] = max(widths[i], t.least)
		}
	}
	for _, row := range rows {
		writeRow(s, row, widths)
	}
}

func writeRow(s *sheet, row []cell, widths []int) {
	room, space := s.width, 0 // the space is written only if something follows
	for i, c := range row {
		length := utf8.RuneCountInString(c.text)
		if c.right {
			space += widths[i] - length
		}
		if i == len(row)-1 {
			c.text = cut(c.text, length, room)
		}
		if c.text != "" {
			s.WriteString(strings.Repeat(" ", space))
			s.paint(c.text, c.style)
			space = 0
		}
		if !c.right {
			space += widths[i] - length
		}
		space += len(gap)
		room -= widths[i] + len(gap)
	}
	s.WriteByte('\n')
}

// print prints the table, or that there is nothing.
func (t *table) print(cmd *cobra.Command) error {
	if len(t.rows) == 0 {
		_, err := io.WriteString(cmd.OutOrStdout(), "None.\n")
		return err
	}
	out := on(cmd.OutOrStdout())
	t.write(out)
	_, err := out.WriteTo(cmd.OutOrStdout())
	return err
}

// writeBelow writes the table after an empty line. It writes nothing if there are no rows.
func (t *table) writeBelow(s *sheet) {
	if len(t.rows) > 0 {
		s.WriteByte('\n')
		t.write(s)
	}
}

// gap is between two columns.
const gap = "  "

// widthsOf returns the width of each column.
func widthsOf(rows [][]cell) (widths []int) {
	for _, row := range rows {
		for i, c := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], utf8.RuneCountInString(c.text))
		}
	}
	return widths
}

// cut shortens a text to a room, unless there is so little that the text would say nothing.
func cut(text string, length, room int) string {
	const least = 10
	if length <= room || room < least {
		return text
	}
	return string([]rune(text)[:room-1]) + "…"
}

// printable returns a text that cannot change what a terminal shows around it. Client ids and
// topics may have any character, also one that moves the cursor, and payloads any byte.
func printable(s string) string {
	if utf8.ValidString(s) && strings.TrimSpace(s) == s && strings.IndexFunc(s, isHidden) < 0 {
		return s
	}
	return strconv.Quote(s)
}

func isHidden(r rune) bool { return !unicode.IsPrint(r) }

// thousands are the units of numbers that are too long.
const thousands = "kMGTPE"

// An amount is a number of things. None is negative.
type amount interface {
	int | int64 | uint32 | uint64 | float64
}

// count returns a number in at most five digits.
func count[N amount](n N) string {
	if n < 100_000 {
		return strconv.FormatUint(uint64(n), 10)
	}
	return scaled(float64(n))
}

// messages returns a number of messages.
func messages[N amount](n N) string {
	if n == 1 {
		return "1 message"
	}
	return count(n) + " messages"
}

// size returns a number of bytes.
func size[N amount](n N) string {
	if n < 1000 {
		return fmt.Sprintf("%d B", uint64(n))
	}
	short := scaled(float64(n))
	return short[:len(short)-1] + " " + short[len(short)-1:] + "B"
}

// scaled returns a number of at least a thousand in three digits or so.
func scaled(n float64) string {
	i := -1
	for n >= 999.5 && i < len(thousands)-1 {
		n, i = n/1000, i+1
	}
	if n < 99.95 {
		return fmt.Sprintf("%.1f%c", n, thousands[i])
	}
	return fmt.Sprintf("%.0f%c", n, thousands[i])
}

// rate returns how often something happens in a second.
func rate(n float64) string {
	switch {
	case n < 0.05:
		return "0"
	case n < 100:
		return fmt.Sprintf("%.1f", n)
	}
	return count(n + 0.5)
}

// long returns a duration in its two largest units.
func long(d time.Duration) string {
	s := int64(d / time.Second)
	switch {
	case s < 60:
		return fmt.Sprintf("%ds", max(s, 0))
	case s < 3600:
		return fmt.Sprintf("%dm%02ds", s/60, s%60)
	case s < 86400:
		return fmt.Sprintf("%dh%02dm", s/3600, s/60%60)
	}
	return fmt.Sprintf("%dd%02dh", s/86400, s/3600%24)
}

// age returns a cell that says how long ago something was.
func age(t time.Time) cell {
	if t.IsZero() {
		return cell{"-", faint, true}
	}
	return cell{text: long(time.Since(t)), right: true}
}
