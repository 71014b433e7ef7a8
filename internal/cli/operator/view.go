package operator

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// view is what the screen shows.
type view struct {
	delay   time.Duration
	hint    string // above the clients
	sorted  int    // the column
	up      bool
	offset  int
	last    *reading
	figures *figures // nil before the second reading
	clients page
	err     error // of the last answer
}

// topColumns are the columns of the clients.
var topColumns = pick("IN/S", "OUT/S", "QUEUED", "IN FLIGHT", "DROPPED", "FOR", "CLIENT", "USER",
	"ADDRESS")

// sortBy sets the order by its name in the API. It returns false if no column has that.
func (v *view) sortBy(order string) bool {
	name, down := strings.CutPrefix(order, "-")
	v.up = !down
	v.sorted = slices.IndexFunc(topColumns, func(c column) bool { return c.order == name })
	return v.sorted >= 0 && name != ""
}

// order returns the name of the order in the API.
func (v *view) order() string {
	if v.up {
		return topColumns[v.sorted].order
	}
	return "-" + topColumns[v.sorted].order
}

// press does what a key stands for. page is how many clients fit on the screen. It returns false if
// the user wants to quit.
func (v *view) press(key string, page int) bool {
	switch key {
	case "q", "Q", "\x03", "\x04": // Ctrl-C and Ctrl-D, which a terminal of our own does not handle
		return false
	case "<", ",", "\x1b[D", "\x1bOD":
		v.sorted, v.offset = max(v.sorted-1, 0), 0
	case ">", ".", "\x1b[C", "\x1bOC":
		v.sorted, v.offset = min(v.sorted+1, len(topColumns)-1), 0
	case "r", "R":
		v.up, v.offset = !v.up, 0
	case "\x1b[A", "\x1bOA", "k":
		v.offset--
	case "\x1b[B", "\x1bOB", "j":
		v.offset++
	case "\x1b[5~":
		v.offset -= page
	case "\x1b[6~":
		v.offset += page
	}
	v.offset = max(min(v.offset, v.clients.Total-page), 0)
	return true
}

// take takes what the broker has answered. After an error the view shows what it has had before.
func (v *view) take(a answer) {
	if v.err = a.err; a.err != nil {
		return
	}
	if v.last != nil {
		v.figures = between(v.last, a.reading)
	}
	v.last = a.reading
	if a.clients != nil {
		v.clients = *a.clients
	}
}

// headerLines is how many lines there are besides the clients.
const headerLines = 9

// keys is the line above the clients on a terminal.
const keys = "q quits, < > sort, r reverses, arrows scroll"

// write writes the view.
func (v *view) write(s *sheet) {
	f := v.figures
	if f == nil {
		f = &figures{}
	}
	fact := func(name, format string, values ...any) {
		s.paint(fmt.Sprintf("%-10s", name), faint)
		fmt.Fprintf(s, format+"\n", values...)
	}
	switch {
	case v.err != nil:
		s.paint(v.err.Error(), trouble)
	case v.figures == nil:
		s.paint("querying the broker ...", faint)
	default:
		s.paint("unio "+f.Version, heading)
		fmt.Fprintf(s, ", up %s, %s", long(time.Duration(f.Uptime)*time.Second),
			v.last.at.Format(time.TimeOnly))
		if missing := v.clients.Missing; len(missing) > 0 {
			s.paint(", without "+nodeNames(missing...), trouble)
		}
	}
	s.WriteByte('\n')
	fact("clients", "%s connected, %s offline, %s/s refused", count(f.Connected),
		offlineCount(f.Offline, f.Gone), rate(f.Refused))
	fact("in", "%s/s, %s/s", rate(f.Received), size(f.ReceivedBytes))
	fact("out", "%s/s, %s/s", rate(f.Sent), size(f.SentBytes))
	fact("waiting", "%s, %s, %s in flight, %s queues nearly full", messages(f.Queued),
		size(f.QueuedBytes), count(f.InFlight), count(f.NearlyFull))
	v.writeDrops(s, f)
	fact("CPU", "%.0f %%, %s", f.CPU*100, memoryOf(f))
	s.paint(v.hint, faint)
	s.WriteByte('\n')
	shown := topColumns
	if hasMachine(v.clients.Items) {
		shown = slices.Concat(shown, pick(machineName))
	}
	t := tableOf(shown, v.clients.Items)
	t.marked, t.least = v.sorted+1, len("99.9k")+1
	t.write(s)
}

// memoryOf describes the memory as the console does: it is the resident memory of the process.
func memoryOf(f *figures) string {
	return fmt.Sprintf("memory %s, %s of it heap", size(f.Resident), size(f.Heap))
}

func (v *view) writeDrops(s *sheet, f *figures) {
	s.paint(fmt.Sprintf("%-10s", "dropped"), faint)
	style := plain
	if f.DroppedRate > 0 {
		style = trouble
	}
	s.paint(rate(f.DroppedRate)+"/s", style)
	fmt.Fprintf(s, ", %s since startup", count(f.Dropped))
	if len(f.Causes) > 0 {
		s.paint(": "+strings.ReplaceAll(strings.Join(f.Causes, ", "), "_", " "), style)
	}
	s.WriteByte('\n')
}
