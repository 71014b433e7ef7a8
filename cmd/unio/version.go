package main

import (
	_ "embed"
	"runtime/debug"
	"strings"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// comingVersion is the number of the next release, and a newline. .goreleaser.yaml reads the same
// file.
//
//go:embed coming_version.txt
var comingVersion string

// commitDigits is how many hexadecimal digits of a commit a version shows.
const commitDigits = 8

// pseudoVersion matches the version that Go gives to a commit without a tag, and captures the
// commit. See https://go.dev/ref/mod#pseudo-versions.
var pseudoVersion = lazyregexp.New(`[-.]\d{14}-([0-9a-f]{12})(\+dirty)?$`)

// buildVersion returns the semantic version of a build, from what Go has recorded in it. A tagged
// commit has its tag, such as 1.2.0. Any other build is a pre-release of the coming version:
// 1.3.0-dev+1a2b3c4d, with ".dirty" at the end if files were modified, or only 1.3.0-dev if the
// commit is unknown. info may be nil.
func buildVersion(info *debug.BuildInfo) string {
	development := strings.TrimSpace(comingVersion) + "-dev"
	if info == nil {
		return development
	}
	commit := buildSetting(info, "vcs.revision")
	if match := pseudoVersion.FindStringSubmatch(info.Main.Version); match != nil {
		commit = match[1] // go install of a module records no vcs settings
	} else if tag, tagged := strings.CutPrefix(info.Main.Version, "v"); tagged {
		return tag
	}
	if len(commit) < commitDigits {
		return development
	}
	development += "+" + commit[:commitDigits]
	if buildSetting(info, "vcs.modified") == "true" {
		development += ".dirty"
	}
	return development
}

// buildSetting returns the value of a build setting, or "" if the build does not have it.
func buildSetting(info *debug.BuildInfo, key string) string {
	for _, setting := range info.Settings {
		if setting.Key == key {
			return setting.Value
		}
	}
	return ""
}
