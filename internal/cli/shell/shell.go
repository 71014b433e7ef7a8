// Package shell builds the commands that unio suggests to its user.
package shell

import (
	"cmp"
	"net"
	"net/url"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/host"
	"github.com/uniomq/unio/internal/lib/terminal"
)

// Program returns how the user starts this program again.
func Program() string {
	if isRunByGo(os.Args[0]) {
		return goRun("")
	}
	return terminal.Quote(os.Args[0])
}

// ProgramAsRoot is Program with sudo, which searches only the system's folders.
func ProgramAsRoot() string {
	if isRunByGo(os.Args[0]) {
		return goRun("-exec sudo ")
	}
	path, err := os.Executable()
	if err != nil || IsInstalled(path) {
		path = filepath.Base(os.Args[0])
	}
	return "sudo " + terminal.Quote(path)
}

// IsInstalled reports whether a program is in one of the system's folders for programs.
func IsInstalled(path string) bool {
	folders := []string{"/usr/bin", "/usr/sbin", "/usr/local/bin", "/usr/local/sbin"}
	return slices.Contains(folders, filepath.Dir(path))
}

// isRunByGo reports whether "go run" has built a program. Go deletes such a file when it ends, or
// keeps it in its cache for a few days.
func isRunByGo(path string) bool {
	const cacheEntry = 64 + len("-d") // The folder is named after a SHA-256.
	folder := filepath.Base(filepath.Dir(path))
	isCached := len(folder) == cacheEntry && strings.HasSuffix(folder, "-d")
	return isCached || folder == "exe" && strings.Contains(path, "go-build")
}

// goRun returns the command that runs this program from a checkout, or else from its module.
func goRun(flags string) string {
	source := "./cmd/unio"
	info, ok := debug.ReadBuildInfo()
	if ok && info.Main.Sum != "" {
		source = info.Path + "@" + info.Main.Version
	}
	command := "go run " + flags + source
	withoutC := debug.BuildSetting{Key: "CGO_ENABLED", Value: "0"}
	if ok && runtime.GOOS != "windows" && slices.Contains(info.Settings, withoutC) {
		return "CGO_ENABLED=0 " + command // Otherwise Go compiles everything again.
	}
	return command
}

// Tunnel says how a browser on another machine gets to a link. It returns "" if this machine has a
// screen, or if the link is not on loopback.
func Tunnel(link string) string {
	u, err := url.Parse(link)
	if err != nil || hasDisplay() {
		return ""
	}
	if u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback() {
		return ""
	}
	to, port := append(host.Names(), "HOST")[0], "22"
	if ends := strings.Fields(os.Getenv("SSH_CONNECTION")); len(ends) == 4 {
		to, port = ends[2], ends[3] // The user has come by this address.
	}
	if me, err := user.Current(); err == nil {
		to = cmp.Or(os.Getenv("SUDO_USER"), me.Username) + "@" + to
	}
	if port != "22" {
		to = "-p " + port + " " + to
	}
	return "For a browser on your own machine, first run there: ssh -L " + u.Port() + ":" + u.Host +
		" " + to
}

func hasDisplay() bool {
	desktop := runtime.GOOS == "darwin" || runtime.GOOS == "windows" ||
		os.Getenv("DISPLAY")+os.Getenv("WAYLAND_DISPLAY") != ""
	return desktop && os.Getenv("SSH_CONNECTION") == ""
}
