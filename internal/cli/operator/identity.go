package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
)

// runsOther reports whether the broker behind c has neither a listener of cfg nor a line of its
// file. Of several brokers on a host, the first one has the default socket.
func runsOther(c *client.Client, cfg *config.Config, file string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	get := func(at string, out any) error { return c.Do(ctx, http.MethodGet, at, nil, nil, out) }
	type named struct{ Name string }
	var listeners struct{ Items []named }
	if get("/listeners", &listeners) != nil || slices.ContainsFunc(cfg.Listeners,
		func(l config.Listener) bool { return slices.Contains(listeners.Items, named{l.Name()}) }) {
		return false
	}
	var active struct{ Text string } // each line ends with "# FILE:LINE"
	var nodes struct{ Items []api.Node }
	ours, err := os.Stat(file)
	if errors.Join(err, get("/config", &active), get("/nodes", &nodes)) != nil {
		return false // the command's own request reports it
	}
	folder := ""
	if i := slices.IndexFunc(nodes.Items, func(n api.Node) bool { return n.Here }); i >= 0 {
		folder, _ = os.Readlink(fmt.Sprintf("/proc/%d/cwd", nodes.Items[i].PID))
	}
	origin := regexp.MustCompile(`(?m)^.*# (.+):\d+$`)
	for _, m := range origin.FindAllStringSubmatch(active.Text, -1) {
		path := m[1]
		if !filepath.IsAbs(path) {
			path = filepath.Join(folder, path)
		}
		if theirs, err := os.Stat(path); err == nil && os.SameFile(ours, theirs) {
			return false
		}
	}
	return true
}
