package reason

import (
	"errors"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

var wordsOfEMQX = [broker.EndCauses]string{
	broker.EndDisconnect:     "normal",
	broker.EndWithWill:       "disconnect_with_will_message",
	broker.EndClosed:         "tcp_closed",
	broker.EndFailed:         "tcp_closed",
	broker.EndKeepAlive:      "keepalive_timeout",
	broker.EndWriteTimeout:   "tcp_closed",
	broker.EndTakenOver:      "takenover",
	broker.EndProtocol:       "protocol_error",
	broker.EndNotAuthorized:  "not_authorized",
	broker.EndExpired:        "not_authorized",
	broker.EndAdministrative: "kicked",
	broker.EndShutdown:       "server_shutting_down",
	broker.EndBusy:           "quota_exceeded",
	broker.EndFault:          "internal_error",
}

// WordOfEMQX returns EMQX's word for what broker.Events.Disconnected gets.
func WordOfEMQX(c *broker.Client, cause error) string {
	end := broker.EndCauseOf(cause)
	switch {
	// EMQX goes by the Clean Start of the newer connection, which a device sets as it did before.
	case end == broker.EndTakenOver && c.CleanStart:
		return "discarded"
	case errors.Is(cause, mqtt.UseAnotherServer), errors.Is(cause, mqtt.ServerMoved):
		return "use_another_server"
	case end == broker.EndClosed && c.Transport != nil && c.Transport.TLS != "" &&
		!c.Transport.Forwarded:
		return "ssl_closed"
	}
	return wordsOfEMQX[end]
}
