package brokerpart

import (
	"reflect"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
)

func TestLimitsTurnNoLimitIntoWhatTheEngineCallsIt(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.MaxInflightMessages, cfg.MaxQueuedMessages = 0, 0
	cfg.MaxSubscriptions, cfg.MaxSharedSubscriptions = 0, 0
	got := limits(cfg)
	want := broker.Limits{
		MaxPacketSize: 2_000_000, MaxInflight: broker.None, MaxQueuedMessages: broker.None,
		MaxUnaccepted: 10000, ConnectTimeout: 10 * time.Second, CheckRetainSource: true,
		MaxSubscriptions: broker.None, MaxSharedSubscriptions: broker.None,
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}
