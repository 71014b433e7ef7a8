package bridge

import (
	"context"
	"errors"
	"os"
	"slices"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/mqtt"
)

// A bridge without bridge_protocol_version tries MQTT 5.0, and remembers the addresses that need
// 3.1.1. One with mqttv50 falls back only if 5.0 is refused with a reason code. That is a
// Problem, and each of its connections tries 5.0 again.

// FallbackAdvice says what it means that a bridge's Status has Fallback.
const FallbackAdvice = "the remote broker refuses MQTT 5.0, so this connection uses 3.1.1, and " +
	"messages lose their properties. The next one tries 5.0 again, unless you set " +
	"'bridge_protocol_version mqttv311'"

// version returns the version of MQTT with which the bridge connects now.
func (b *bridge) version() mqtt.Version {
	if b.status.fallsBack.Load() {
		return mqtt.V311
	}
	return mqtt.Version(b.cfg.Version)
}

// attempt connects with the version that the other broker takes, and runs the connection until its
// end.
func (b *bridge) attempt(ctx context.Context) error {
	address := b.cfg.Addresses[b.address]
	if !b.needs311[address] {
		if isRefused, err := b.attemptFirstVersion(ctx); !isRefused {
			return err
		}
	}
	err := b.with311(func() error { return b.attemptVersion(ctx) })
	switch {
	case b.accepted && b.cfg.NegotiatesVersion:
		if b.needs311 == nil {
			b.needs311 = make(map[config.BridgeAddress]bool)
		}
		b.needs311[address] = true
	case errors.Is(err, mqtt.UnsupportedProtocolVersion): // Another broker has the address now.
		delete(b.needs311, address)
	}
	return err
}

// attemptFirstVersion is attempt for the version of the configuration. It reports whether that is
// 5.0, and the other broker does not take it.
func (b *bridge) attemptFirstVersion(ctx context.Context) (isRefused bool, err error) {
	try := func() error { return b.attemptVersion(ctx) }
	probe := func() error { return b.with311(func() error { return b.connect(ctx, probing) }) }
	isSuspect := func(err error) bool { return !b.accepted && b.cfg.mayNeed311(err) }
	err = try()
	if isSuspect(err) {
		isRefused, err = b.experiment(ctx, probe, try, isSuspect)
	}
	return isRefused || !b.accepted && b.cfg.needs311(err), err
}

func (b *bridge) with311(connect func() error) error {
	b.status.fallsBack.Store(true)
	defer b.status.fallsBack.Store(false)
	return connect()
}

// needs311 reports whether the answer to a CONNECT of the configured version is a reason to try
// 3.1.1. In that version, a broker may accept a will that it cannot keep as it is.
func (b *settings) needs311(err error) bool {
	if b.NegotiatesVersion && isAny(err, mqtt.RetainNotSupported, mqtt.QoSNotSupported) {
		return true
	}
	return mqtt.Version(b.Version) == mqtt.V5 && errors.Is(err, mqtt.UnsupportedProtocolVersion)
}

// mayNeed311 reports whether a CONNECT of the configured version has failed as it does at a broker
// that cannot read 5.0. A fault of the network looks the same.
func (b *settings) mayNeed311(err error) bool {
	if !b.NegotiatesVersion || errors.As(err, new(dialError)) {
		return false
	}
	return isClosed(err) ||
		isAny(err, os.ErrDeadlineExceeded, context.DeadlineExceeded) ||
		isAny(err, mqtt.MalformedPacket, mqtt.ProtocolError)
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// reportVersion logs that a connection has 3.1.1 instead of 5.0.
func (b *bridge) reportVersion() {
	switch {
	case !b.status.fallsBack.Load():
	case !b.cfg.NegotiatesVersion:
		b.warn("%s", FallbackAdvice)
	case !b.needs311[b.cfg.Addresses[b.address]]:
		b.log.Info("Bridge " + b.cfg.Name + ": the remote broker does not accept MQTT 5.0, so " +
			"the bridge uses 3.1.1 until it restarts.")
	}
}
