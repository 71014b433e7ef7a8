package migrate

import (
	"fmt"
	"io"
	"strings"

	"github.com/uniomq/unio/internal/migrate/mosquittodb"
	"github.com/uniomq/unio/store"
)

// Report says what was taken over, and what was skipped and why.
type Report struct {
	Sessions, Subscriptions int
	Queued, InFlight        int // messages for clients: not sent yet, and sent but not acknowledged
	Received                int // QoS 2 messages that clients have sent and not released
	Delivered               int // how many of these Plan has delivered
	Retained                int
	withoutSubscription     int               // sessions without a subscription
	examples                [reasons][]string // examples of skipped items
	counts                  [reasons]int      // numbers of skipped items
	notes                   []string
	version                 int // of the file format
	size                    int64
	shutdown                bool // Mosquitto wrote the file when it stopped
}

// reason says why something was skipped.
type reason int

const (
	sessionsExpired reason = iota
	sessionsEnded
	sessionsUnnamed
	subscriptionsInvalid
	subscriptionsWithoutSession
	queuedExpired
	receivedExpired
	receivedInvalid
	deliveriesMissing
	deliveriesWithoutSession
	retainedExpired
	retainedMissing
	messagesInvalid
	reasons
)

// reasonTexts are the texts for the reasons. The report prints them after the number of items.
var reasonTexts = [reasons]string{
	sessionsExpired:             "session(s), expired",
	sessionsEnded:               "session(s), ended with the connection",
	sessionsUnnamed:             "session(s) without a client id, at offset",
	subscriptionsInvalid:        "subscription(s) with an invalid filter",
	subscriptionsWithoutSession: "subscription(s) of a client without session in the file",
	queuedExpired:               "queued message(s), expired",
	receivedExpired:             "message(s) received at QoS 2 and not released, expired",
	receivedInvalid:             "message(s) received, neither released nor at QoS 2",
	deliveriesMissing:           "message(s) for or from a client, expired and no longer in the file",
	deliveriesWithoutSession:    "message(s) for or from a client without session in the file",
	retainedExpired:             "retained message(s), expired",
	retainedMissing:             "retained message(s), expired and no longer in the file",
	messagesInvalid:             "message(s) with an invalid topic",
}

// counted returns a number with its text. In the text, "(s)" becomes the ending of the plural.
func counted(n int, text string) string {
	ending := "s"
	if n == 1 {
		ending = ""
	}
	return fmt.Sprintf("%9d %s", n, strings.Replace(text, "(s)", ending, 1))
}

// maxExamples is how many examples the report gives for each reason.
const maxExamples = 5

func newReport(db *mosquittodb.DB) *Report {
	return &Report{version: db.Version, size: db.Size, shutdown: db.Shutdown}
}

// skip counts an item that is not taken over.
func (r *Report) skip(why reason, example string) {
	r.counts[why]++
	if len(r.examples[why]) < maxExamples {
		r.examples[why] = append(r.examples[why], example)
	}
}

// maxNotes is the largest number of notes in a report.
const maxNotes = 20

func (r *Report) note(format string, args ...any) {
	if len(r.notes) < maxNotes {
		r.notes = append(r.notes, fmt.Sprintf(format, args...))
	}
}

func (r *Report) count(s *session) {
	r.Sessions++
	r.Subscriptions += len(s.Subscriptions)
	r.Received += len(s.Received)
	if len(s.Subscriptions) == 0 {
		r.withoutSubscription++
	}
	for i := range s.Queue {
		if s.Queue[i].State == store.Queued {
			r.Queued++
		} else {
			r.InFlight++
		}
	}
}

// Skipped returns how many items were not taken over.
func (r *Report) Skipped() int {
	n := 0
	for _, c := range r.counts {
		n += c
	}
	return n
}

// IsWhole reports whether all that Mosquitto had is taken over.
func (r *Report) IsWhole() bool { return r.Skipped() == 0 && len(r.allNotes()) == 0 }

// WriteTo writes the report as text.
func (r *Report) WriteTo(w io.Writer) (int64, error) {
	var b strings.Builder
	how := "written when Mosquitto ended"
	if !r.shutdown {
		how = "written while Mosquitto ran"
	}
	if r.size == 0 {
		b.WriteString("The file is empty.\n\nTaken over:\n")
	} else {
		fmt.Fprintf(&b, "The file has format %d and %d bytes, %s.\n\nTaken over:\n",
			r.version, r.size, how)
	}
	for _, line := range []struct {
		n    int
		text string
	}{
		{r.Sessions, "session(s)"},
		{r.Subscriptions, "subscription(s)"},
		{r.Queued, "message(s) queued for clients"},
		{r.InFlight, "message(s) sent to clients, not acknowledged"},
		{r.Received, "QoS 2 message(s) received from clients, not released"},
		{r.Retained, "retained message(s)"},
	} {
		b.WriteString(counted(line.n, line.text) + "\n")
	}
	if r.Skipped() > 0 {
		b.WriteString("\nNot taken over:\n")
		for why, n := range r.counts {
			if n == 0 {
				continue
			}
			more := ""
			if n > maxExamples {
				more = ", ..."
			}
			fmt.Fprintf(&b, "%s: %s%s\n", counted(n, reasonTexts[why]),
				strings.Join(r.examples[why], "; "), more)
		}
	}
	for i, note := range r.allNotes() {
		if i == 0 {
			b.WriteString("\nNotes:\n")
		}
		b.WriteString("- " + note + "\n")
	}
	n, err := io.WriteString(w, b.String())
	return int64(n), err
}

func (r *Report) allNotes() []string {
	notes := r.notes
	add := func(n int, text string) {
		if n > 0 {
			notes = append(notes, fmt.Sprintf(text, n))
		}
	}
	if !r.shutdown {
		notes = append(notes, "Mosquitto did not write the file at shutdown, so later changes "+
			"are not in it. Stop Mosquitto and run this again.")
	}
	add(r.Delivered, "QoS 2 messages not released, delivered to the sessions above: %d. "+
		"Mosquitto does that when they are released, Unio when they arrive.")
	add(r.withoutSubscription, "Sessions without a subscription in the file: %d. Mosquitto does "+
		"not store shared subscriptions; clients that have them must subscribe again.")
	return notes
}
