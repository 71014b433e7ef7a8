package mosqlog

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// forbidden returns the error for something that an option does not allow.
func forbidden(option, limit, text string, code error) error {
	return &broker.OptionError{
		Option: option, Limit: limit, Err: fmt.Errorf("%s: %w", text, code),
	}
}

// refusals has an example of each cause, as the engine and its parts have them.
var refusals = [broker.RefuseCauses]error{
	broker.RefuseRate: &broker.OptionError{
		Option: "max_connection_rate", Limit: "10", Err: broker.ErrConnectionRate,
	},
	broker.RefuseUnaccepted: &broker.OptionError{
		Option: "max_unauthenticated_connections", Limit: "10000", Err: broker.ErrUnaccepted,
	},
	broker.RefuseTimeout: &broker.OptionError{
		Option: "connect_timeout", Limit: "10", Err: late{context.DeadlineExceeded},
	},
	broker.RefuseHandshake: handshake(),
	broker.RefuseProtocol: &mqtt.Error{
		Reason: mqtt.MalformedPacket, Detail: "packet ends early",
	},
	broker.RefuseCredentials: fmt.Errorf("password_file: wrong password: %w", mqtt.NotAuthorized),
	broker.RefuseBusy: forbidden("global_max_clients", "500", "too many sessions",
		mqtt.ServerBusy),
	broker.RefuseClosed: io.EOF,
}

// late is the error of a client that has not sent CONNECT in time.
type late struct{ error }

func (late) Error() string   { return "no CONNECT was accepted within 10s" }
func (l late) Unwrap() error { return l.error }

// handshake returns the error of a connection whose handshake has failed.
func handshake() (cause error) {
	b := broker.Make()
	b.Reconfigure(broker.Options{Events: broker.Events{
		Refused: func(_ *broker.Client, err error) { cause = err },
	}})
	b.Refuse(remote, local, errors.New("TLS handshake: remote error: bad certificate"))
	return cause
}

// ends has an example of each cause. nil stands for DISCONNECT.
var ends = [broker.EndCauses]error{
	broker.EndDisconnect:   nil,
	broker.EndWithWill:     nil, // the event does not tell it from EndDisconnect
	broker.EndClosed:       io.EOF,
	broker.EndFailed:       errors.New("read: connection timed out"),
	broker.EndKeepAlive:    mqtt.KeepAliveTimeout,
	broker.EndWriteTimeout: broker.ErrWriteTimeout,
	broker.EndTakenOver:    mqtt.SessionTakenOver,
	broker.EndProtocol: forbidden("max_packet_size", "200", "a packet of 306 bytes",
		mqtt.PacketTooLarge),
	broker.EndNotAuthorized: fmt.Errorf("its credentials are no longer valid: %w",
		mqtt.NotAuthorized),
	broker.EndExpired: fmt.Errorf("the client's credentials expired: %w",
		mqtt.MaximumConnectTime),
	broker.EndAdministrative: fmt.Errorf("by the operator ann: %w", mqtt.AdministrativeAction),
	broker.EndShutdown:       mqtt.ServerShuttingDown,
	broker.EndBusy: forbidden("memory_limit", "1000000", "no room for a large packet",
		mqtt.QuotaExceeded),
	broker.EndFault: fmt.Errorf("panic: nil map: %w", mqtt.ImplementationSpecificError),
}

// section returns the text of docs/reasons.md below a heading, without line breaks.
func section(t *testing.T, event reason.Event, cause string) string {
	t.Helper()
	page := testenv.ReadFile(t, "../../../docs/reasons.md")
	_, text, ok := strings.Cut(string(page), "\n### "+string(event)+": "+cause+"\n")
	if !ok {
		t.Errorf("docs/reasons.md has no section %s: %s", event, cause)
	}
	text, _, _ = strings.Cut(text, "\n#")
	return text
}

// TestEachCauseIsLoggedAndExplained has an example of each cause for which the broker refuses or
// disconnects a client, or drops a message. The log must have all fields, and the manual must have
// a section with the line and the metric.
func TestEachCauseIsLoggedAndExplained(t *testing.T) {
	t.Parallel()
	check := func(event reason.Event, cause, metric string, call func(broker.Events)) {
		t.Helper()
		text := section(t, event, cause)
		if !strings.Contains(text, "`"+metric+"`") {
			t.Errorf("%s: %s: the manual does not have `%s`", event, cause, metric)
		}
		if line := logged(config.LogAll, call); !strings.Contains(text, line) {
			t.Errorf("%s: %s: the manual does not have the line %s", event, cause, line)
		}
		var out bytes.Buffer
		log := slog.New(New(&out, config.Log{Types: config.LogAll, JSON: true}))
		call(NewObserver(log, finder, true).Events(false))
		if out.Len() == 0 && cause == "shutdown" {
			return // there may be many clients, and Mosquitto says nothing
		}
		for line := range strings.SplitSeq(strings.TrimSpace(out.String()), "\n") {
			var fields map[string]string
			if err := json.Unmarshal([]byte(line), &fields); err != nil {
				t.Fatalf("%s: %v", line, err)
			}
			_, option := fields["option"]
			_, limit := fields["limit"]
			if fields["event"] != string(event) || fields["cause"] != cause ||
				fields["client"] != "sensor" || fields["reason"] == "" || !option || !limit {
				t.Errorf("%s: %s: the log has %s", event, cause, line)
			}
		}
	}
	for i, err := range refusals {
		cause := reason.Word(broker.RefuseCause(i))
		check(reason.Refused, cause, `unio_connections_refused_total{cause="`+cause+`"}`,
			func(e broker.Events) { e.Refused(sensor, err) })
	}
	for i, err := range ends {
		if i == int(broker.EndWithWill) {
			continue
		}
		end := broker.EndCause(i)
		check(reason.Disconnected, reason.Word(end), fmt.Sprintf(
			`unio_disconnects_total{by="%s",reason="%s"}`, end.By(), reason.Word(end)),
			func(e broker.Events) { e.Disconnected(sensor, err) })
	}
	for i := range broker.DropCauses {
		cause := broker.DropCause(i)
		check(reason.Dropped, reason.Word(cause),
			`unio_messages_dropped_total{cause="`+reason.Word(cause)+`"}`,
			func(e broker.Events) { e.Dropped("sensor", cause, "a/b") })
	}
}

func TestEachDenialIsExplained(t *testing.T) {
	t.Parallel()
	page := testenv.ReadFile(t, "../../../docs/reasons.md")
	for action := broker.ActionPublish; int(action) < broker.Actions; action++ {
		var out bytes.Buffer
		o := NewObserver(slog.New(New(&out, config.Log{Types: config.LogAll})), finder, true)
		o.TellDenials(func(a broker.Access) *reason.Reason {
			return reason.OfDenial(a.Action, "no rule matched, default deny", "rules_file", "rules")
		})
		o.Events(false).Denied(broker.Access{
			Client: sensor, Action: action, Topic: []byte("a/b"), QoS: 1,
		})
		want := fmt.Sprintf("| %v | `%s` | `unio_authorizations_total{action=\"%v\",outcome=\"denied\"}` |",
			action, strings.TrimSpace(out.String()), action)
		if !strings.Contains(string(page), want) {
			t.Errorf("docs/reasons.md does not have the row\n%s", want)
		}
	}
}
