package integration_test

import (
	"testing"

	"github.com/uniomq/unio/internal/access/explain"
	"github.com/uniomq/unio/internal/admin/api"
)

func TestALimitThatActsIsShown(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	conn := d.connect("fast")
	d.do("PUT", "/rules/console", api.ConsoleRules{Text: "default allow\nlimit messages=1/h"}, nil)
	conn.Subscribe("a", 0)
	conn.Publish("a", "1", 0)
	conn.Publish("a", "2", 0)
	d.awaitProblem("limited", "warning", "publishes too fast (limit messages=1/h per=client)")
	d.shows("/limits", `"hits":1`)
	var a explain.Answer
	d.do("GET", "/explain", nil, &a, "action", "connect", "client", "c")
	if len(a.Limits) != 1 {
		t.Errorf("explain says %+v", a)
	}
	d.do("PUT", "/rules/console", api.ConsoleRules{}, nil)
	d.gets(conn, "a 1", "a 2")
}
