package limit

import (
	"fmt"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/mqtt"
)

// reasons has the text that a client gets when it exceeds a limit, by quantity.
var reasons = [acl.Quantities]string{
	acl.Messages: "it publishes too fast", acl.Bytes: "it publishes too fast",
	acl.Deliveries: "it gets messages too fast", acl.DeliveredBytes: "it gets messages too fast",
	acl.Subscribes: "it subscribes too fast", acl.Connects: "it connects too often",
	acl.Connections: "too many connections", acl.Sessions: "too many sessions",
	acl.Retained: "too many retained messages", acl.Stored: "too many bytes are stored",
	acl.Subscriptions: "too many subscriptions", acl.PacketSize: "a packet is too large",
	acl.Queue: "its queue is full", acl.KeepAlive: "its keep alive is too long",
	acl.SubscriptionTime:    "the time of the subscription is over",
	acl.NameSize:            "its client id and user name are too long",
	acl.SharedSubscriptions: "too many shared subscriptions",
	acl.Memory:              "sessions, subscriptions and retained messages need too much memory",
	acl.Buffered:            "too many bytes are buffered",
}

// limitError returns the error for a limit that has acted. A client may read it, so it names no
// file.
func limitError(l *acl.Limit) error {
	code := mqtt.QuotaExceeded
	switch {
	case l.Over == acl.Disconnect:
		code = mqtt.MessageRateTooHigh
	case l.Of == acl.Connects:
		code = mqtt.ConnectionRateExceeded
	case l.Of == acl.PacketSize:
		code = mqtt.PacketTooLarge
		// The option max_keepalive refuses with the same code.
	case l.Of == acl.NameSize, l.Of == acl.KeepAlive:
		code = mqtt.ClientIdentifierNotValid
	}
	err := &broker.OptionError{
		Option: "limit", Limit: l.Text, Err: fmt.Errorf("%s: %w", reasons[l.Of], code),
	}
	// The reason code does not distinguish these limits from others, so the client gets a text.
	if l.Of.IsResource() || l.Of == acl.NameSize {
		return broker.WithReason(err, err.Error())
	}
	return err
}

// willsError returns the error that refuses a client with a will, because earlier wills have
// overdrawn a rate.
func willsError(l *acl.Limit) error {
	err := &broker.OptionError{
		Option: "limit", Limit: l.Text,
		Err: fmt.Errorf("too many wills were published: %w", mqtt.QuotaExceeded),
	}
	return broker.WithReason(err, err.Error())
}
