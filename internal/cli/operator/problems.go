package operator

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/jsonout"
	"github.com/uniomq/unio/internal/observe/incident"
)

// problemTable lists the current problems.
func problemTable(all []api.Finding) *table {
	tab := &table{names: []string{"SEVERITY", "KIND", "WHO", "SINCE", "AMOUNT", "PROBLEM"}}
	for _, p := range all {
		who := whoOf(&incident.Problem{
			Name: p.Name, Client: p.Client, Tenant: p.Tenant, User: p.User, Address: p.Address,
		})
		tab.add(text(p.Severity), text(kindName(p.Kind)), text(who), age(p.Since),
			text(amountOf(&p)), text(onNode(cmp.Or(p.Summary, p.Text), p.Node)))
	}
	return tab
}

// maxIncidents is how many incidents the broker returns at most.
const maxIncidents = 1000

// printProblemHistory prints the incidents of all nodes.
func (t *target) printProblemHistory(cmd *cobra.Command, c *client.Client) error {
	var history struct {
		Items   []incident.Incident `json:"items"`
		Missing []string            `json:"missing,omitempty"`
	}
	query := url.Values{"limit": {strconv.Itoa(maxIncidents)}}
	err := c.Do(cmd.Context(), http.MethodGet, "/problems/history", query, nil, &history)
	if err != nil {
		return err
	}
	if len(history.Items) == maxIncidents {
		warn(cmd, fmt.Sprintf("only the newest %d problems are listed. GET "+
			"/api/v1/problems/history finds older ones by kind or node.", maxIncidents))
	}
	if t.asJSON && !jsonout.Reshaped(cmd) {
		return writeJSON(cmd.OutOrStdout(), history)
	}
	for _, node := range history.Missing {
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: %s, so its history is missing\n",
			notResponding(node))
	}
	if t.asJSON {
		return writeJSON(cmd.OutOrStdout(), history.Items...)
	}
	tab := table{names: []string{"RAISED", "LASTED", "TIMES", "SEVERITY", "KIND", "WHO", "PROBLEM"}}
	for _, i := range history.Items {
		lasted := "ongoing"
		if !i.Resolved.IsZero() {
			lasted = long(i.Resolved.Sub(i.Since))
		}
		tab.add(text(i.Since.Local().Format(time.DateTime)), text(lasted), number(count(i.Times)),
			text(i.Severity), text(kindName(i.Kind)), text(whoOf(&i.Problem)),
			text(onNode(i.Summary, i.Node)))
	}
	return tab.print(cmd)
}

// whoOf names what a problem is about, such as "boiler, user ann, 192.0.2.7".
func whoOf(p *incident.Problem) string {
	name, user := cmp.Or(p.Name, p.Client), ""
	if p.Tenant != "" {
		name += "@" + p.Tenant
	}
	if p.User != "" {
		user = "user " + p.User
	}
	parts := slices.DeleteFunc([]string{name, user, p.Address},
		func(part string) bool { return part == "" })
	return strings.Join(parts, ", ")
}

// amountOf returns the count of a problem with its unit, such as "120 queued".
func amountOf(p *api.Finding) string {
	switch {
	case p.Count == 0, p.Count == 1 && p.Unit == "":
		return ""
	case p.Count == 1:
		return "1 " + strings.TrimSuffix(p.Unit, "s")
	}
	return strings.TrimSpace(count(p.Count) + " " + p.Unit)
}

func kindName(kind string) string {
	if kind == "machine" {
		return "cluster"
	}
	return kind
}

func onNode(sentence, node string) string {
	if node == "" {
		return sentence
	}
	return sentence + " (on " + node + ")"
}
