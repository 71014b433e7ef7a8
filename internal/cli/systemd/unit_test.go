//go:build unix

package systemd

import (
	"strings"
	"testing"
)

func TestAPathStaysTextInTheUnit(t *testing.T) {
	t.Parallel()
	u := &unit{user: "ann", program: programPath, configFile: `/srv/ann/50% "off" $x\/unio.conf`}
	text, err := u.text()
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{
		`WorkingDirectory=/srv/ann/50%% "off" $x\/`,
		`ExecStart=/usr/local/bin/unio -c "/srv/ann/50%% \"off\" $$x\\/unio.conf"`,
	} {
		if !strings.Contains(text, "\n"+line+"\n") {
			t.Errorf("no line %s in\n%s", line, text)
		}
	}
	other := &unit{configFile: "/unio.conf"}
	if !u.runs(text) || other.runs(text) {
		t.Error("the unit is not recognized by its configuration")
	}
	u.configFile = "/a\nUser=root/unio.conf"
	if _, err := u.text(); err == nil {
		t.Error("a line break is accepted")
	}
}
