package reason

import (
	"errors"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

var wordsOfAWS = [broker.EndCauses]string{
	broker.EndDisconnect:     "CLIENT_INITIATED_DISCONNECT",
	broker.EndWithWill:       "CLIENT_INITIATED_DISCONNECT",
	broker.EndClosed:         "CONNECTION_LOST",
	broker.EndFailed:         "CONNECTION_LOST",
	broker.EndKeepAlive:      "MQTT_KEEP_ALIVE_TIMEOUT",
	broker.EndWriteTimeout:   "CONNECTION_LOST",
	broker.EndTakenOver:      "DUPLICATE_CLIENTID",
	broker.EndProtocol:       "CLIENT_ERROR",
	broker.EndNotAuthorized:  "AUTH_ERROR",
	broker.EndExpired:        "AUTH_ERROR",
	broker.EndAdministrative: "SERVER_INITIATED_DISCONNECT",
	broker.EndShutdown:       "SERVER_INITIATED_DISCONNECT",
	broker.EndBusy:           "THROTTLED",
	broker.EndFault:          "SERVER_ERROR",
}

// WordOfAWS returns AWS's word for the cause that broker.Events.Disconnected gets.
func WordOfAWS(cause error) string {
	switch {
	case errors.Is(cause, mqtt.AdministrativeAction):
		return "API_INITIATED_DISCONNECT"
	case errors.Is(cause, mqtt.Banned):
		return "FORBIDDEN_ACCESS"
	case errors.Is(cause, mqtt.MessageRateTooHigh):
		return "THROTTLED"
	}
	return wordsOfAWS[broker.EndCauseOf(cause)]
}
