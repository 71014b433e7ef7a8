// Package client asks a running broker over its admin listener, for the commands of unio. It
// also knows where the broker's Unix socket is if the configuration does not say it.
package client

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/namedpipe"
)

// socketName is the name of the Unix socket in its folder.
const socketName = "admin.sock"

// systemFolder is where the broker of a package has its socket.
func systemFolder() string {
	if runtime.GOOS == "linux" {
		return "/run/unio"
	}
	return "/var/run/unio"
}

// setupFolder is where a broker has its socket that root has started for its setup. Such a broker
// opens the socket a second time, when it is no longer root.
func setupFolder() string { return filepath.Join(systemFolder(), "setup") }

// SocketForSetup is DefaultSocket for root, if the broker will be another user when it opens it.
func SocketForSetup(user files.Owner) (string, error) {
	err := os.MkdirAll(setupFolder(), 0o755)
	if err == nil {
		err = files.Give(setupFolder(), user)
	}
	if err != nil {
		return "", fmt.Errorf("the folder for the admin socket: %w", err)
	}
	return filepath.Join(setupFolder(), socketName), nil
}

// folder returns the folder for the socket of a broker that this user starts: that of the service
// manager, or that of the system for root, or a private one.
func folder() string {
	if dir := os.Getenv("RUNTIME_DIRECTORY"); dir != "" {
		return filepath.SplitList(dir)[0]
	}
	if os.Geteuid() == 0 {
		return systemFolder()
	}
	if dir := os.Getenv("XDG_RUNTIME_DIR"); dir != "" {
		return filepath.Join(dir, "unio")
	}
	return filepath.Join(os.TempDir(), "unio-"+strconv.Itoa(os.Geteuid()))
}

// DefaultSocket returns the path of the Unix socket for a broker whose configuration names none. It
// makes the folder. On Windows it returns the path of a named pipe.
func DefaultSocket() (string, error) {
	if runtime.GOOS == "windows" {
		return namedpipe.UsualPaths()[0], nil
	}
	dir := folder()
	mode := os.FileMode(0o700)
	if dir == systemFolder() {
		mode = 0o755 // other users may ask, if the socket itself lets them
	}
	if err := os.MkdirAll(dir, mode); err != nil {
		return "", fmt.Errorf("the folder for the admin socket: %w", err)
	}
	if err := check(dir); err != nil {
		return "", fmt.Errorf("%w, so the admin socket is not there", err)
	}
	return filepath.Join(dir, socketName), nil
}

// check returns an error if somebody else could have made what is in a folder, such as a socket
// that gets the passwords for a broker. Every user may make folders among the temporary files.
func check(dir string) error {
	info, err := os.Lstat(dir)
	if err == nil && (!info.IsDir() || !isOwn(info)) {
		err = fmt.Errorf("others than this user can write in %s", dir)
	}
	return err
}

// dial connects to a Unix socket or a named pipe.
func dial(ctx context.Context, path string) (net.Conn, error) {
	if namedpipe.IsPath(path) {
		return namedpipe.Dial(ctx, path)
	}
	return new(net.Dialer).DialContext(ctx, "unix", path)
}

// Sockets returns where a running broker may have its socket.
func Sockets() []string {
	if runtime.GOOS == "windows" {
		return namedpipe.UsualPaths()
	}
	own, system := filepath.Join(folder(), socketName), filepath.Join(systemFolder(), socketName)
	all := slices.Compact([]string{own, system})
	if _, err := os.Stat(setupFolder()); err == nil {
		all = append(all, filepath.Join(setupFolder(), socketName))
	}
	return all
}
