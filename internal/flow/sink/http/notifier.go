package http

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"strings"

	"golang.org/x/time/rate"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/clip"
)

// maxNotification is how many bytes of a text are sent. ntfy makes an attachment of 4,096 bytes,
// Telegram refuses more than 4,096 characters, and Slack recommends at most 4,000.
const maxNotification = 3900

// A notification is a message for people. It is plain text, so nothing in it is markup.
type notification struct {
	text     string
	title    string // only for ntfy, like priority
	priority int    // 0: the default
}

// A service delivers notifications to people.
type service interface {
	// encode returns the body of the request for a notification, and adds its header.
	encode(n *notification, header http.Header) ([]byte, error)
	// judge returns the error in an answer.
	judge(a sink.Answer) error
}

// services has the functions that read the keys of a service, by its format. They return nil after
// a mistake, and otherwise a connector that has its URL.
var services = map[string]func(sink.Table, *options) *notifier{
	"ntfy": newNtfy, "slack": newSlack, "telegram": newTelegram,
}

// notifier is a connector to a service.
type notifier struct {
	web *connector
	service
}

// Close implements sink.Connector.
func (c *notifier) Close() { c.web.Close() }

// Ping implements sink.Pinger. A service tries the credentials only with a message.
func (c *notifier) Ping(ctx context.Context) (bool, error) {
	return false, c.web.Connect(ctx, c.web.url)
}

// SendTest implements sink.TestSender.
func (c *notifier) SendTest(ctx context.Context) error {
	return c.send(ctx, &notification{text: testText})
}

func (c *notifier) send(ctx context.Context, n *notification) error {
	header := http.Header{"Content-Type": {jsonType}}
	body, err := c.encode(n, header)
	if err != nil {
		return sink.Permanent(err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.web.url.String(),
		bytes.NewReader(body))
	if err != nil {
		return sink.Permanent(sink.WithoutURL(err))
	}
	maps.Copy(req.Header, c.web.header)
	maps.Copy(req.Header, header)
	got, err := c.web.Do(req)
	if err != nil {
		return err
	}
	return c.judge(got)
}

// judgeNotification returns the error that a status stands for. The request is valid whatever the
// text is, so a refusal is about the address or the credentials. An operator can mend these, and
// until then the action fails and keeps its messages.
func judgeNotification(a sink.Answer) error {
	if a.Status == http.StatusRequestEntityTooLarge || a.Status == http.StatusInternalServerError {
		return sink.Doubtful(a.Err())
	}
	return a.Err()
}

type notifyAction struct {
	*notifier
	text     *lang.Template // nil: see defaultNotification
	title    *lang.Template // nil: none
	priority int

	messageRate *rate.Limiter
}

// CarryAlerts implements sink.Notifier. Such an action always keeps what an operator can mend.
func (*notifyAction) CarryAlerts() bool { return true }

// Action implements sink.Connector.
func (c *notifier) Action(t sink.Table) sink.Action {
	a := &notifyAction{notifier: c, messageRate: newMessageRate()}
	if text := t.Text("text"); text != "" {
		a.text = t.Template("text", text)
	}
	if _, ok := c.service.(ntfy); !ok {
		return a
	}
	var o struct {
		Title    string `toml:"title"`
		Priority *int   `toml:"priority"`
	}
	if !t.Decode(&o) {
		return nil
	}
	if o.Title != "" {
		a.title = t.Template("title", o.Title)
	}
	if o.Priority != nil {
		a.priority = *o.Priority
		if a.priority < 1 || a.priority > 5 {
			t.Wrong("priority", "expected a number from 1 to 5")
		}
	}
	return a
}

// Most implements sink.Action.
func (*notifyAction) Most() int { return maxDigest }

// Serial implements sink.Serial. People read messages in order, and the services limit their rate.
func (*notifyAction) Serial() bool { return true }

// Make implements sink.Action.
func (a *notifyAction) Make(m *lang.Message, o lang.Output) (sink.Record, error) {
	n, err := a.notificationFor(m, o)
	if err != nil {
		return nil, err
	}
	n.text = clip.End(strings.ToValidUTF8(n.text, "\ufffd"), maxNotification)
	if strings.TrimSpace(n.text) == "" {
		return nil, errors.New("the text of the notification is empty")
	}
	if a.title != nil {
		title, err := a.title.Append(nil, o)
		if err != nil {
			return nil, err
		}
		n.title = oneLine(string(title))
	}
	n.priority = cmp.Or(a.priority, n.priority)
	return &n, nil
}

func (a *notifyAction) notificationFor(m *lang.Message, o lang.Output) (notification, error) {
	if a.text == nil {
		return defaultNotification(m, o)
	}
	text, err := a.text.Append(nil, o)
	return notification{text: string(text)}, err
}

// Send implements sink.Action.
func (a *notifyAction) Send(ctx context.Context, all []sink.Record) error {
	err := a.send(ctx, digestOf(all))
	if err == nil {
		a.messageRate.Reserve()
	}
	return err
}
