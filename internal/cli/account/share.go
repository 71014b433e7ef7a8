package account

import (
	"fmt"
	"io"
	"os"
	"os/user"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
)

// Share lets the broker's user read a file that root has created. If the system has no user for
// brokers, it writes a warning. If the process does not run as root, it does nothing.
func Share(path string, warnings io.Writer) error {
	if os.Geteuid() != 0 {
		return nil
	}
	cfg := config.Default()
	if _, err := user.Lookup(ServiceUser); err == nil {
		cfg.User = ServiceUser
	}
	account, err := Of(cfg)
	if err != nil {
		return err
	}
	var owner *files.Owner
	if account != nil && account.Name != FallbackUser { // others use this account, too
		o := account.Owner()
		owner = &o
	}
	done, err := files.Share(path, owner)
	if err == nil && !done {
		fmt.Fprintf(warnings, "Warning: Only root can read %s. Change its owner to the user that "+
			"the broker runs as: chown USER %[1]s\n", path)
	}
	return err
}
