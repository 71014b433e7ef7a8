package datadir

import (
	"errors"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
)

// packageParent is the STATE_DIRECTORY of the package's service.
const packageParent = "/var/lib/unio"

var errNoHome = errors.New("the broker's user has no home folder")

// systemParent returns where root has its default folders. It is not the folder of the package,
// which only the service's user may enter.
func systemParent() string {
	switch runtime.GOOS {
	case "linux":
		return "/var/lib/unio-state"
	case "darwin":
		return "/Library/Application Support/Unio"
	}
	return "/var/db/unio-state"
}

// serviceParent returns the folder that the service manager has made for the broker, or "".
func serviceParent() string {
	if dirs := filepath.SplitList(os.Getenv("STATE_DIRECTORY")); len(dirs) > 0 {
		return dirs[0]
	}
	return ""
}

// parentOf returns the folder in which a user has the default folders.
func parentOf(uid int) (string, error) {
	if dir := serviceParent(); dir != "" {
		return filepath.Abs(dir)
	}
	if runtime.GOOS == "windows" {
		dir, err := os.UserCacheDir() // This is %LocalAppData%, which Windows does not clear.
		return filepath.Join(dir, "Unio", "state"), err
	}
	if uid == 0 {
		return systemParent(), nil
	}
	if dir := os.Getenv("XDG_STATE_HOME"); uid == os.Geteuid() && filepath.IsAbs(dir) {
		return filepath.Join(dir, "unio"), nil
	}
	switch home := homeOf(uid); {
	case !filepath.IsAbs(home):
		return "", errNoHome
	case runtime.GOOS == "darwin":
		return filepath.Join(home, "Library", "Application Support", "Unio"), nil
	default:
		return filepath.Join(home, ".local", "state", "unio"), nil
	}
}

// homeOf returns the home folder of a user, or "".
func homeOf(uid int) string {
	if home := os.Getenv("HOME"); home != "" && uid == os.Geteuid() {
		return home
	}
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		return u.HomeDir
	}
	return ""
}

// ForgetHome is for a process that has stopped being root before it looks for its folder. The
// variables that it has inherited describe the home of another user.
func ForgetHome() error { return errors.Join(os.Unsetenv("HOME"), os.Unsetenv("XDG_STATE_HOME")) }

// parents returns the folders in which earlier starts may have their default folders: those of this
// user, of the user who has called sudo, of the configuration's owner, of root, and of the package.
func parents(cfg *config.Config) (all []string) {
	users := []int{os.Geteuid(), 0}
	if caller, err := strconv.Atoi(os.Getenv("SUDO_UID")); err == nil {
		users = append(users, caller)
	}
	if owner, ok := files.OwnerOf(cfg.File()); ok {
		users = append(users, owner.UID)
	}
	for _, uid := range users {
		if dir, err := parentOf(uid); err == nil && !slices.Contains(all, dir) {
			all = append(all, dir)
		}
	}
	if runtime.GOOS == "linux" && serviceParent() == "" {
		all = append(all, packageParent)
	}
	return all
}
