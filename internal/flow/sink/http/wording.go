package http

import (
	"cmp"
	"strings"
	"time"
	"unicode"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/lib/value"
)

// testText is the message that an operator sends to try a connector.
const testText = "This is a test from Unio. Notifications reach you here."

// highPriority makes a phone with ntfy vibrate longer, and show the notification at once.
const highPriority = 4

// defaultNotification returns a sentence for a problem or for silence, and otherwise the result.
func defaultNotification(m *lang.Message, o lang.Output) (notification, error) {
	if strings.HasPrefix(m.Event, "problem.") {
		return aboutProblem(m.Event, m.Fields), nil
	}
	if n, ok := aboutSilence(o.Value()); ok {
		return n, nil
	}
	text, err := o.AppendJSON(nil)
	return notification{text: string(text)}, err
}

func aboutProblem(event string, fields value.Value) notification {
	field := func(name string) string { return oneLine(fields.Get(name).Text()) }
	var n notification
	switch {
	case event == "problem.resolved":
		n.text = "Resolved"
	case field("severity") == "error":
		n.text, n.priority = "Error", highPriority
	default:
		n.text = "Warning"
	}
	n.text += ": " + subjectOfProblem(field) + ": " + field("summary")
	if since, err := time.Parse(time.RFC3339, field("since")); err == nil {
		n.text += "\nBegan: " + readableTime(since)
	}
	if node := field("node"); node != "" {
		n.text += "\nNode: " + node
	}
	return n
}

// subjectOfProblem returns what a problem is about, such as "bridge cloud".
func subjectOfProblem(field func(name string) string) string {
	subject := field("kind")
	switch {
	case subject == "machine": // The summary names the node.
		subject = "cluster"
	case field("name") != "":
		subject += " " + field("name")
	case field("client")+field("address") != "":
		subject = "client " + cmp.Or(field("client"), field("address")) + " (" + subject + ")"
	}
	if tenant := field("tenant"); tenant != "" {
		subject += " of tenant " + tenant
	}
	return subject
}

// aboutSilence describes the result of a flow with the key silence. ok is false for any other.
func aboutSilence(result value.Value) (_ notification, ok bool) {
	key, lastSeen := oneLine(result.Get("key").Text()), result.Get("last_seen")
	if key == "" || lastSeen.Kind() == value.Undefined {
		return notification{}, false
	}
	switch result.Get("state").Text() {
	case "silent":
		last := "none since the flow watches it"
		if lastSeen.IsNumber() {
			last = readableTime(time.UnixMilli(lastSeen.Int()))
		}
		return notification{
			text: "Silent: " + key + "\nLast message: " + last, priority: highPriority,
		}, true
	case "back":
		return notification{text: "Back: " + key + " sends again."}, true
	}
	return notification{}, false
}

func readableTime(t time.Time) string { return t.UTC().Format(time.DateTime) + " UTC" }

// oneLine replaces what would let a name add a line of its own, or turn the text around it.
func oneLine(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control) {
			return ' '
		}
		return r
	}, text)
}
