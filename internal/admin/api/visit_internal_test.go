package api

import (
	"errors"
	"testing"

	"github.com/uniomq/unio/mqtt"
)

func TestAnMQTTClientLeavesWithItsOperator(t *testing.T) {
	t.Parallel()
	over := make(chan struct{})
	close(over)
	if err := endOf(nil, nil, over); !errors.Is(err, errLoggedOut) {
		t.Errorf("the operator has logged out: %v", err)
	}
	if err := endOf(over, nil, nil); err != nil {
		t.Errorf("the client has gone: %v", err)
	}
	if err := endOf(nil, over, nil); !errors.Is(err, mqtt.ServerShuttingDown) {
		t.Errorf("the broker stops: %v", err)
	}
}
