package nodetest

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// Member is a node's place in a cluster. The zero value is the only node of a cluster, with the
// default port, and suits a test that does not start it.
type Member struct {
	Host string // the IP address on which it accepts other nodes; 127.0.0.1 if it is empty
	Port int    // the port on which it accepts other nodes

	Advertised string   // where the others reach it, if that is a proxy, for example
	Seeds      []string // the addresses of the nodes that it joins; without any it begins a cluster
	SecretFile string   // if it is empty, the node looks for a secret in its data folder
	Insecure   bool     // it talks without TLS even to other hosts
}

// NewMember returns a member on a free port, for a test that chooses the seeds itself.
func NewMember(t testing.TB) *Member {
	t.Helper()
	return &Member{Port: testenv.FreePort(t)}
}

// Address returns where the other nodes reach the member.
func (m *Member) Address() string { return cmp.Or(m.Advertised, joinHostPort(m.Host, m.Port)) }

// Lines returns the member's lines of a configuration.
func (m *Member) Lines() []string {
	lines := []string{"cluster_name test"}
	if m.Port != 0 {
		lines = append(lines,
			fmt.Sprintf("cluster_listener %d %s", m.Port, cmp.Or(m.Host, loopback)))
	}
	if m.Advertised != "" {
		lines = append(lines, "cluster_address "+m.Advertised)
	}
	for _, seed := range m.Seeds {
		lines = append(lines, "cluster_seed "+seed)
	}
	if m.SecretFile != "" {
		lines = append(lines, "cluster_secret_file "+m.SecretFile)
	}
	if m.Insecure {
		lines = append(lines, "cluster_insecure true")
	}
	return lines
}

// Cluster creates the members of one cluster. The first member begins the cluster, and is the seed
// of the others. Without a secret they talk without TLS. The zero value is ready for use; call
// Release when its nodes have ended.
type Cluster struct {
	ports      testenv.Ports
	first      *Member
	secretFile string
}

// NewCluster returns a cluster that is released at the end of the test.
func NewCluster(t testing.TB) *Cluster {
	c := new(Cluster)
	t.Cleanup(c.Release)
	return c
}

// Release ends the reservation of the members' ports.
func (c *Cluster) Release() { c.ports.Release() }

// CreateSecret writes a new secret into a folder. The members that are added later share it.
func (c *Cluster) CreateSecret(dir string) error {
	c.secretFile = filepath.Join(dir, "secret")
	return os.WriteFile(c.secretFile, []byte(rand.Text()+rand.Text()+"\n"), 0o600)
}

// NewMember returns one more member, on a free port.
func (c *Cluster) NewMember() (*Member, error) {
	port, err := c.ports.Free()
	if err != nil {
		return nil, err
	}
	m := &Member{Port: port, SecretFile: c.secretFile}
	if c.first == nil {
		c.first = m
	} else {
		m.Seeds = []string{c.first.Address()}
	}
	return m, nil
}

// Add makes a node a new member. If the node has no data folder, it keeps its data in its Dir.
func (c *Cluster) Add(t testing.TB, node *Config) {
	t.Helper()
	member, err := c.NewMember()
	if err != nil {
		t.Fatal(err)
	}
	node.Member = member
	node.DataDir = cmp.Or(node.DataDir, node.Dir)
}

// Admin is a client of a node's admin API.
type Admin interface {
	Do(ctx context.Context, method, path string, query url.Values, in, out any) error
}

// AwaitCopies waits until a node reports that size nodes have all their data.
func AwaitCopies(t testing.TB, admin Admin, size int) {
	t.Helper()
	err := testenv.Poll(2*testenv.Patience, func() error { // copying is slow on a busy machine
		return checkCopies(t.Context(), admin, size)
	})
	if err != nil {
		t.Fatal(err)
	}
}

func checkCopies(ctx context.Context, admin Admin, size int) error {
	var nodes struct {
		Items []struct {
			Address string
			Copies  int // a percentage
		}
	}
	if err := admin.Do(ctx, http.MethodGet, "/nodes", nil, nil, &nodes); err != nil {
		return err
	}
	complete := 0
	for _, n := range nodes.Items {
		if n.Copies == 100 {
			complete++
		}
	}
	if complete != size {
		return fmt.Errorf("%d nodes have all their data, want %d: %+v", complete, size, nodes.Items)
	}
	return nil
}
