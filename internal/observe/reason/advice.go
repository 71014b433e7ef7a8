package reason

import "github.com/uniomq/unio/broker"

var refusalAdvice = [broker.RefuseCauses]string{
	broker.RefuseRate:       "Add backoff to the client, or raise max_connection_rate.",
	broker.RefuseUnaccepted: "Too many logins are pending. Check the authentication backend.",
	broker.RefuseTimeout:    "Check the client's network, and the authentication backend.",
	broker.RefuseHandshake: "Check the client's port, CA certificate and clock, and that the " +
		"broker's certificate has the name that it connects to.",
	broker.RefuseProtocol:    "Check the client's port and MQTT version.",
	broker.RefuseCredentials: "Check the client's user name and password, the bans and the rules.",
	broker.RefuseBusy: "Raise the limit that the reason names. If clients wait for a handshake " +
		"or a password check, too many connect at once.",
	broker.RefuseClosed: "The client may distrust the broker's certificate.",
}

// AdviceForRefusal says what an operator can do about a cause.
func AdviceForRefusal(cause string) string {
	for c, advice := range refusalAdvice {
		if Word(broker.RefuseCause(c)) == cause {
			return advice
		}
	}
	return ""
}

// AdviceForTenant is AdviceForRefusal for the operators of a tenant, who cannot change the broker.
func AdviceForTenant(cause string) string {
	switch cause {
	case Word(broker.RefuseCredentials):
		return "Check the client's user name and password, and the tenant's users and rules."
	case Word(broker.RefuseProtocol):
		return "Check the client's MQTT version and connection settings."
	}
	return "If this goes on, ask the operator of the broker."
}
