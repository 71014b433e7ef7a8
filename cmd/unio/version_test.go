package main

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestVersionIsTheTagOrTheComingVersionWithTheCommit(t *testing.T) {
	t.Parallel()
	const (
		revision = "1a2b3c4d5e6f708192a3b4c5d6e7f8091a2b3c4d"
		untagged = "20260102030405-1a2b3c4d5e6f"
	)
	dev := strings.TrimSpace(comingVersion) + "-dev"
	atCommit := dev + "+1a2b3c4d"
	for name, c := range map[string]struct{ module, revision, modified, want string }{
		"checkout": {"v0.0.0-" + untagged, revision, "false", atCommit},
		"modified": {
			"v0.0.0-" + untagged + "+dirty", revision, "true", atCommit + ".dirty",
		},
		"no module version":   {"(devel)", revision, "false", atCommit},
		"go install":          {"v0.0.0-" + untagged, "", "", atCommit},
		"after a tag":         {"v1.2.4-0." + untagged, "", "", atCommit},
		"after a pre-release": {"v1.3.0-rc.1.0." + untagged, "", "", atCommit},
		"go install of a tag": {"v1.2.3", "", "", "1.2.3"},
		"checkout of a tag":   {"v1.3.0-rc.1", revision, "false", "1.3.0-rc.1"},
		"modified tag":        {"v1.2.3+dirty", revision, "true", "1.2.3+dirty"},
		"source archive":      {"(devel)", "", "", dev},
		"list of files":       {"", "", "", dev},
	} {
		info := &debug.BuildInfo{Main: debug.Module{Version: c.module}}
		if c.revision != "" {
			info.Settings = []debug.BuildSetting{
				{Key: "vcs.revision", Value: c.revision}, {Key: "vcs.modified", Value: c.modified},
			}
		}
		if got := buildVersion(info); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
	if got := buildVersion(nil); got != dev {
		t.Errorf("without build information: got %q, want %q", got, dev)
	}
}
