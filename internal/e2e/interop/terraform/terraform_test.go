//go:build e2e && unix

package terraform

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

// project is a folder with Terraform's configuration, and the broker that it manages.
type project struct {
	t    *testing.T
	node *clitest.Node
	// program is the path of Terraform, and env is its whole environment.
	program string
	env     []string
	dir     string
}

// findTerraform returns Terraform, and the folder in which conda-forge has its providers.
func findTerraform(t *testing.T) (program, providers string) {
	t.Helper()
	if os.Getenv(testenv.PackagesVariable) != "" { // Only the gate sets it.
		t.Skip("it takes minutes, so it runs in the slice interop of the long tier")
	}
	program, err := exec.LookPath("terraform")
	providers = filepath.Join(filepath.Dir(program), "..", "plugins")
	if err == nil {
		_, err = os.Stat(filepath.Join(providers, "registry.terraform.io/hashicorp/aws"))
	}
	if err != nil {
		t.Fatalf("%v: run 'micromamba create -p DIR -c conda-forge terraform "+
			"terraform-provider-aws', and add DIR/bin to PATH", err)
	}
	return program, providers
}

// newProject starts a broker, and returns a project that has only the manual's provider block.
func newProject(t *testing.T) *project {
	t.Helper()
	program, providers := findTerraform(t)
	authority := clitest.NewAuthority(t, "ca")
	server := authority.Leaf("broker", net.IPv4(127, 0, 0, 1))
	port := testenv.FreePort(t)
	endpoint := fmt.Sprint("https://127.0.0.1:", port)
	p := &project{t: t, program: program, dir: t.TempDir()}
	p.node = clitest.StartNode(t, "allow_anonymous true", "things true",
		"flow_allow_hosts 127.0.0.1", fmt.Sprint("listener ", port, " 127.0.0.1"),
		"protocol aws_api", "certfile "+server+".crt", "keyfile "+server+".key")
	for _, service := range []string{"sns", "sqs", "lambda"} {
		p.admin("PUT", "/connectors/aws-"+service, map[string]string{
			"type": service, "url": endpoint, "region": "us-east-1",
			"access_key_id": "unused", "secret_access_key": "unused",
		}, nil)
	}
	var key struct{ ID, Secret string }
	p.admin("POST", "/thing-keys", map[string]any{"name": "terraform", "admin": true}, &key)

	// With only a mirror as the source of providers, Terraform downloads nothing.
	settings := p.write("terraformrc",
		fmt.Sprintf("provider_installation {\n filesystem_mirror { path = %q }\n}\n", providers))
	p.env = []string{
		"HOME=" + p.dir, "TF_CLI_CONFIG_FILE=" + settings, "CHECKPOINT_DISABLE=1", "TF_INPUT=0",
		"AWS_EC2_METADATA_DISABLED=true", "AWS_ENDPOINT_URL=" + endpoint,
		"AWS_ACCESS_KEY_ID=" + key.ID, "AWS_SECRET_ACCESS_KEY=" + key.Secret,
		"AWS_CA_BUNDLE=" + filepath.Join(authority.Dir, "ca.crt"), "TF_VAR_pki=" + p.dir,
	}
	manual := testenv.ReadFile(t, "../../../../docs/things-terraform.md")
	block := regexp.MustCompile("(?s)```hcl\n(provider .*?)```").FindSubmatch(manual)
	if block == nil {
		t.Fatal("the manual has no provider block")
	}
	p.write("provider.tf", regexp.MustCompile(`https://[^"]+`).
		ReplaceAllLiteralString(string(block[1]), endpoint))
	return p
}

func (p *project) admin(method, path string, body, answer any) {
	p.t.Helper()
	if err := p.node.Admin().Do(p.t.Context(), method, path, nil, body, answer); err != nil {
		p.t.Fatal(err)
	}
}

// write writes a file of the project, and returns its path.
func (p *project) write(name, text string) string {
	return testenv.WriteFile(p.t, filepath.Join(p.dir, name), text)
}

// copyIn copies a file into the project.
func (p *project) copyIn(from, name string) { p.write(name, string(testenv.ReadFile(p.t, from))) }

// run runs Terraform, which must succeed and print a text. It returns the whole output.
func (p *project) run(want string, args ...string) string {
	p.t.Helper()
	cmd := exec.Command(p.program, append(args, "-no-color")...)
	cmd.Dir = p.dir
	cmd.Env = p.env
	process := testenv.Talk(p.t, cmd)
	process.Timeout = 5 * time.Minute
	if err := process.Wait(); err != nil {
		p.t.Fatal(err)
	}
	if !strings.Contains(process.Text(), want) {
		p.t.Fatalf("%v: expected %q in:\n%s", args, want, process.Text())
	}
	return process.Text()
}

// issueCertificates writes the certificates that fleet.tf registers. code is the registration code.
func (p *project) issueCertificates(code string) {
	factory := clitest.NewAuthority(p.t, "factory")
	p.copyIn(filepath.Join(factory.Dir, "factory.crt"), "factory.crt")
	p.copyIn(factory.Leaf(code, nil)+".crt", "proof.crt")
	p.copyIn(factory.Leaf("signed", nil)+".crt", "signed.crt")
	supplier := clitest.NewAuthority(p.t, "supplier")
	p.copyIn(filepath.Join(supplier.Dir, "supplier.crt"), "supplier.crt")
	p.copyIn(clitest.NewAuthority(p.t, "other").Leaf("foreign", nil)+".crt", "foreign.crt")
}

// expectRule checks that the topic rule of a step handles a message.
func (p *project) expectRule(step int) {
	p.t.Helper()
	c := clitest.Dial(p.t, p.node.Port, mqtt.V5)
	c.Connect(mqtt.Connect{Version: mqtt.V5, ClientID: "lamp", CleanStart: true})
	c.Subscribe("dark/#", 0)
	c.Publish("lamps/7", `{"lux":3}`, 0)
	m := c.Message()
	want := fmt.Sprintf(`dark/7 {"lux":3,"step":%d}`, step)
	if got := string(m.Topic) + " " + string(m.Payload); got != want {
		p.t.Errorf("got %s, want %s", got, want)
	}
}

func TestTerraformCreatesUpdatesAndDestroysAFleet(t *testing.T) {
	p := newProject(t)
	p.copyIn("testdata/account.tf", "account.tf")
	p.run("successfully initialized", "init")
	outputs := p.run(`endpoint = "127.0.0.1"`, "apply", "-auto-approve")
	code := regexp.MustCompile(`registration_code = "(\w+)"`).FindStringSubmatch(outputs)
	if code == nil {
		t.Fatalf("there is no registration code in:\n%s", outputs)
	}
	p.issueCertificates(code[1])
	p.copyIn("testdata/fleet.tf", "fleet.tf")

	for i, want := range []string{
		"22 added, 0 changed, 0 destroyed", "0 added, 14 changed, 0 destroyed",
	} {
		step := fmt.Sprint("-var=step=", i+1)
		p.run(want, "apply", "-auto-approve", step)
		p.run("No changes.", "plan", step)
		p.expectRule(i + 1)
	}
	p.run("22 destroyed", "destroy", "-auto-approve", "-var=step=2")
	for _, path := range []string{"/things", "/flows"} {
		var list struct{ Items []json.RawMessage }
		p.admin("GET", path, nil, &list)
		if len(list.Items) > 0 {
			t.Errorf("%s still has %s", path, list.Items)
		}
	}
}
