package logs

import (
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/mosqlog"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/mqtt"
)

func TestTheLastLinesStayInMemory(t *testing.T) {
	t.Parallel()
	log := logTo(t, config.Log{Types: config.LogAll})
	for i := range MaxRecent + 10 {
		log.Warn(fmt.Sprint("line ", i))
	}
	log.Error(strings.Repeat("x", 2*maxRecentLine))
	all := Recent(log.Logger, 0, 2*MaxRecent)
	if len(all) != MaxRecent || len(all[MaxRecent-1].Text) != maxRecentLine {
		t.Fatalf("%d lines", len(all))
	}
	last := all[MaxRecent-2]
	if last.Text != fmt.Sprint("Warning: line ", MaxRecent+9) || last.Level != "warning" {
		t.Errorf("the last but one is %+v", last)
	}
	if some := Recent(log.Logger, last.Seq-1, 10); len(some) != 2 || some[0] != last {
		t.Errorf("after it are %+v", some)
	}
	if some := Recent(log.Logger, 0, 3); len(some) != 3 || some[1] != last {
		t.Errorf("the last three are %+v", some)
	}
	if got := Recent(slog.New(slog.DiscardHandler), 0, 10); got != nil {
		t.Errorf("another log has %v", got)
	}
}

func TestATenantPushesOutOnlyItsOwnLines(t *testing.T) {
	t.Parallel()
	log := logTo(t, config.Log{Types: config.LogAll})
	events := mosqlog.NewObserver(log.Logger, reason.New(config.Default()), true).Events(false)
	log.Warn("of the broker")
	events.Disconnected(&broker.Client{ID: "1", Tenant: &broker.Tenant{Name: "quiet"}}, nil)
	address := &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1}
	for i := range 2 * MaxRecent {
		events.Opened(address, address)
		events.Disconnected(&broker.Client{ID: "1", Tenant: &broker.Tenant{Name: "greedy"}}, nil)
		named := &broker.Tenant{Name: fmt.Sprint("unknown", i)}
		events.Refused(&broker.Client{ID: "1", Tenant: named}, mqtt.NotAuthorized)
	}
	all := Recent(log.Logger, 0, MaxRecent)
	if all[0].Text != "Warning: of the broker" || !strings.Contains(all[1].Text, "1@quiet") {
		t.Errorf("the first lines are %+v", all[:2])
	}
}
