package logs

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
)

func TestTheLastLinesStayInMemory(t *testing.T) {
	t.Parallel()
	log := logTo(t, config.Log{Types: config.LogAll})
	for i := range maxRecent + 10 {
		log.Warn(fmt.Sprint("line ", i))
	}
	log.Error(strings.Repeat("x", 2*maxRecentLine))
	all := Recent(log.Logger, 0, 2*maxRecent)
	if len(all) != maxRecent || len(all[maxRecent-1].Text) != maxRecentLine {
		t.Fatalf("%d lines", len(all))
	}
	last := all[maxRecent-2]
	if last.Text != fmt.Sprint("Warning: line ", maxRecent+9) || last.Level != "warning" {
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
