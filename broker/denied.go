package broker

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/uniomq/unio/mqtt"
)

// may asks the Authorizer, and reports a denial to the event Denied.
func (o *Options) may(a *Access) bool {
	allowed := false
	if o.Authorizer == nil {
		// Everything is allowed, except that publishing the state of a bridge needs a bridge or a
		// login.
		allowed = WithoutRules(*a)
	} else {
		allowed = a.Client.Trusted || o.Authorizer.Authorize(*a)
	}
	if allowed {
		return true
	}
	if event := o.Events.Denied; event != nil {
		event(*a)
	}
	o.traceDenied(*a)
	return false
}

// mayConnect asks the Authorizer whether an authenticated client may connect.
func (who *identity) mayConnect(e *environment) error {
	o := e.options.Load()
	a := Access{Client: who.client, Action: ActionConnect}
	if !e.counters.judged(a.Action, o.may(&a)) {
		return o.denial(a)
	}
	return nil
}

// mayChange asks the Authorizer whether the client may subscribe or unsubscribe. After a denial,
// bt.reasonString is the reason string for the client.
func (c *conn) mayChange(bt *batch, a Access) bool {
	if bt.judged(a.Action, bt.o.may(&a)) {
		return true
	}
	bt.reasonString = c.denialReason(bt.o, a)
	return false
}

// errDenied has the errors for what is denied in CONNECT.
var errDenied = [actions]error{
	ActionConnect: fmt.Errorf("the rules do not let it connect: %w", mqtt.NotAuthorized),
	ActionWill:    fmt.Errorf("the rules do not allow its will: %w", mqtt.NotAuthorized),
}

// denial returns the error for a CONNECT that the Authorizer has denied.
func (o *Options) denial(a Access) error {
	if o.Explain == nil {
		return errDenied[a.Action]
	}
	return WithReason(errDenied[a.Action], o.Explain(a))
}

// WithReason returns an error that wraps err and adds a reason string. A v5 client receives this
// string in CONNACK or DISCONNECT. At most 1,024 bytes of text are used.
func WithReason(err error, text string) error {
	text = reasonString(text)
	if text == "" {
		return err
	}
	return &reasoned{err, text}
}

// reasoned is the error that WithReason returns.
type reasoned struct {
	error
	text string
}

func (r *reasoned) Unwrap() error { return r.error }

// maxReason is the maximum size of a reason string in bytes.
const maxReason = 1024

// reasonString changes text so that a packet may contain it: at most maxReason bytes of valid UTF-8
// without NUL. [MQTT-1.5.4-1, -2]
func reasonString(text string) string {
	text = strings.ReplaceAll(strings.ToValidUTF8(text, "\ufffd"), "\x00", "\ufffd")
	if len(text) <= maxReason {
		return text
	}
	n := maxReason
	for !utf8.RuneStart(text[n]) {
		n--
	}
	return text[:n]
}

// takeReason returns bt.reasonString and clears it.
func (bt *batch) takeReason() string {
	why := bt.reasonString
	bt.reasonString = ""
	return why
}

// adoptReason moves the reason string of bt to a, unless a already has one. A packet has only one,
// even if it has several filters.
func (a *ack) adoptReason(bt *batch) {
	why := bt.takeReason()
	if a.reasonString == "" {
		a.reasonString = why
	}
}

// reasonOverhead is a size in bytes. It is enough for everything in such a packet except the reason
// string and the reason codes.
const reasonOverhead = 32

// setReason sets the reason string of CONNACK or DISCONNECT to that of err, if err has one (see
// WithReason) and if the packet is then not too large for the client. It does the same with the
// Server Reference. [MQTT-3.2.2-19, MQTT-3.14.2-3]
func setReason(p *mqtt.Properties, err error, maxPacket uint32) {
	if r, ok := errors.AsType[*reasoned](err); ok && len(r.text)+reasonOverhead <= int(maxPacket) {
		p.SetReasonString(r.text)
	}
	setReference(p, err, maxPacket)
}
