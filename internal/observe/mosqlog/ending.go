package mosqlog

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"syscall"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/lib/errno"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/mqtt"
)

// The line about the end of a connection is "Client ID [ADDRESS:PORT] disconnected: WHY.", and
// programs such as fail2ban ban that address. So no text of a client may imitate it, in any line.
const afterAddress = "] disconnected"

// The id and the cause are cut to these lengths, so that no line is cut at its address.
const maxLoggedID, maxLoggedCause = 400, 1200

// ended logs the end of a connection, whether it was accepted or refused. why returns the reason.
func (o *Observer) ended(c *broker.Client, cause error, why func(error) *reason.Reason) {
	o.wills.Delete(c)
	line := ending(cause)
	if line == "" || !o.logsConnections() {
		return
	}
	r := why(cause)
	if errors.Is(cause, broker.ErrMaxConnections) {
		line := "Client connection from " + host(c) + " denied: max_connections exceeded."
		if r.Option != "" {
			line += " Cause: " + r.Option + " " + r.Limit + "."
		}
		o.event(LevelNotice, c, r, "", line)
		return
	}
	if errors.Is(cause, mqtt.ErrProtocolLevel) {
		o.printf(slog.LevelInfo, "Protocol error from %s: CONNECT with invalid protocol version.",
			addressAndPort(c))
	}
	if details := reason.Details(cause); r.Code != 0 && !strings.Contains(line, details) {
		line += " Cause: " + details + "."
	}
	o.event(LevelNotice, c, r, "", "Client "+nameBeforeAddress(c)+" ["+addressAndPort(c)+"] "+
		clip.Middle(line, maxLoggedCause))
}

var withoutBrackets = strings.NewReplacer(" [", ` \x5b`, afterAddress, `]\x20disconnected`)

// nameBeforeAddress returns the name of a client, or its address if it has none yet.
func nameBeforeAddress(c *broker.Client) string {
	if c == nil || c.ID == "" {
		return host(c)
	}
	return withoutBrackets.Replace(" " + clip.Middle(name(c), maxLoggedID))[1:]
}

func addressAndPort(c *broker.Client) string {
	if c != nil {
		if address, isTCP := c.RemoteAddr.(*net.TCPAddr); isTCP {
			return peer(address)
		}
	}
	return host(c) + ":0"
}

// escapeImitations escapes each afterAddress in a formatted line, except the real one of a record
// about the end of a connection. In JSON the strings keep their values.
func escapeImitations(line []byte, r *slog.Record, isJSON bool) []byte {
	first := bytes.Index(line, []byte(afterAddress))
	if first < 0 {
		return line
	}
	if isEnding(r) {
		first += len(afterAddress)
	}
	escaped := `]\x20disconnected`
	if isJSON {
		escaped = `]\u0020disconnected`
	}
	rest := bytes.ReplaceAll(line[first:], []byte(afterAddress), []byte(escaped))
	return append(line[:first], rest...)
}

func isEnding(r *slog.Record) (found bool) {
	endings := []reason.Event{reason.Refused, reason.Disconnected}
	r.Attrs(func(a slog.Attr) bool {
		found = a.Key == "event" && slices.Contains(endings, reason.Event(valueText(a.Value)))
		return !found
	})
	return found && strings.Contains(r.Message, afterAddress)
}

// ending returns the text about the end of a connection, which follows the client's address. If it
// is empty, nothing is logged.
func ending(cause error) string {
	code, hasCode := errors.AsType[mqtt.ReasonCode](cause)
	switch {
	case cause == nil, hasCode && (code == mqtt.Success || code == mqtt.DisconnectWithWill):
		return "disconnected."
	case hasCode && code == mqtt.ServerShuttingDown:
		return ""
	case hasCode && endingOf[code] != "":
		return "disconnected: " + endingOf[code] + "."
	case !hasCode && isClosedByClient(cause):
		return "disconnected: connection closed by client."
	}
	return "disconnected: " + cause.Error() + "."
}

func isClosedByClient(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errno.Is(err, syscall.ECONNRESET, syscall.EPIPE)
}

const disallowedFeature = "used disallowed feature (QoS too high, retain not supported, or bad " +
	"AUTH method)"

// endingOf has the words by which readers of Mosquitto 2.1's log know each cause.
var endingOf = map[mqtt.ReasonCode]string{
	mqtt.AdministrativeAction:        "administrative action",
	mqtt.BadAuthenticationMethod:     disallowedFeature,
	mqtt.BadUserNameOrPassword:       "not authorised",
	mqtt.Banned:                      "client banned",
	mqtt.ClientIdentifierNotValid:    "client identifier not valid",
	mqtt.ConnectionRateExceeded:      "connection rate exceeded",
	mqtt.ImplementationSpecificError: "implementation specific error",
	mqtt.KeepAliveTimeout:            "exceeded timeout",
	mqtt.MalformedPacket:             "malformed packet",
	mqtt.NotAuthorized:               "not authorised",
	mqtt.PacketTooLarge:              "oversize packet",
	mqtt.ProtocolError:               "protocol error",
	mqtt.QoSNotSupported:             disallowedFeature,
	mqtt.QuotaExceeded:               "quota exceeded",
	mqtt.ReceiveMaximumExceeded:      "receive maximum exceeded",
	mqtt.RetainNotSupported:          disallowedFeature,
	mqtt.ServerBusy:                  "server busy",
	mqtt.ServerUnavailable:           "server unavailable",
	mqtt.SessionTakenOver:            "session taken over",
	mqtt.TopicAliasInvalid:           "topic alias invalid",
	mqtt.UnsupportedProtocolVersion:  "protocol error",
}
