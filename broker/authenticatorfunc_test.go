package broker_test

import (
	"context"
	"errors"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

// A client must not get past the password check by naming an authentication method.
func TestAuthenticatorFuncRefusesEnhancedAuthentication(t *testing.T) {
	t.Parallel()
	acceptAll := broker.AuthenticatorFunc(
		func(context.Context, *broker.Client, []byte) error { return nil })
	exchange, err := acceptAll.Exchange(t.Context(), &broker.Client{}, "SCRAM-SHA-256")
	if exchange != nil || !errors.Is(err, mqtt.BadAuthenticationMethod) {
		t.Errorf("got %v, %v, want no exchange and BadAuthenticationMethod", exchange, err)
	}
}
