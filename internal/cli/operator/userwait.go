package operator

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/admin/newdevice"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// deviceWatch is a stream of the broker's events, and of the messages below a device's name.
type deviceWatch struct {
	device  *newdevice.AddedDevice
	timeout time.Duration
	events  io.ReadCloser
	cancel  context.CancelFunc
}

// watchDevice opens the stream, which ends after a timeout. The caller must call awaitMessage.
func watchDevice(
	ctx context.Context, c *client.Client, d *newdevice.AddedDevice, timeout time.Duration,
) (*deviceWatch, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	query := url.Values{"topic": {"timeline", "tap:" + d.Topics[0]}}
	events, err := c.Open(ctx, http.MethodGet, "/events", query, nil)
	if err != nil {
		cancel()
		return nil, fmt.Errorf("the user exists, but its first message cannot be awaited: %w", err)
	}
	return &deviceWatch{device: d, timeout: timeout, events: events, cancel: cancel}, nil
}

// awaitMessage reports what happens to the device until its first message, and closes the stream.
func (w *deviceWatch) awaitMessage(out io.Writer) error {
	defer w.cancel()
	defer w.events.Close()
	fmt.Fprintf(out, "\nWaiting for a message to %s. Ctrl-C ends that, and the user stays.\n",
		w.device.Topics[0])
	lines := bufio.NewReader(w.events)
	for {
		line, err := lines.ReadString('\n')
		if errors.Is(err, context.DeadlineExceeded) {
			return fmt.Errorf("the user exists, but no message has come within %v. Check that the "+
				"device reaches the broker's address and port", w.timeout)
		}
		if err != nil {
			return fmt.Errorf("the user exists, but the broker has ended the wait: %w", err)
		}
		data, isData := strings.CutPrefix(line, "data:")
		if !isData {
			continue
		}
		var news struct {
			Events   []timeline.Event
			Messages []api.TappedMessage
		}
		if err := json.Unmarshal([]byte(data), &news); err != nil {
			return fmt.Errorf("unexpected response from the broker: %w", err)
		}
		for i := range news.Events {
			w.report(out, &news.Events[i])
		}
		if len(news.Messages) > 0 {
			m := news.Messages[0]
			fmt.Fprintf(out, "The first message has arrived from %s: %s %s\n", printable(m.Client),
				printable(m.Topic), printable(string(m.Payload)))
			return nil
		}
	}
}

// report prints the events of the device, and all refusals: a device with a mistyped name, or one
// that fails in the TLS handshake, cannot be told from others.
func (w *deviceWatch) report(out io.Writer, e *timeline.Event) {
	isOwn := e.User == w.device.Name && e.Tenant == ""
	switch {
	case e.Time.Before(w.device.Created):
	case e.Event == reason.Refused:
		who := w.device.Name
		if !isOwn {
			who = "A client at " + e.Address
		}
		fmt.Fprintf(out, "%s was refused: %s. %s\n", who, eventDetails(e).text,
			reason.AdviceForRefusal(e.Cause))
	case isOwn && (e.Event == reason.Connected || e.Event == reason.Denied):
		fmt.Fprintf(out, "%s: %s %s\n", w.device.Name, e.Event, eventDetails(e).text)
	}
}
