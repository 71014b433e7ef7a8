//go:build e2e && unix

package firmware

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

const (
	storeUser   = "operator"
	storeSecret = "made-up/secret+1"
	// imageKey has characters that a URL must escape, as imageLink does.
	imageKey  = "lamp/v1 ä+&.bin"
	imageLink = "https://s3.eu-west-1.amazonaws.com/firmware/lamp/v1%20%C3%A4%2B%26.bin"
	thing     = "$aws/things/lamp/"
)

// cli is the aws CLI for one endpoint.
type cli struct {
	*testing.T
	service, endpoint string
	// key has the environment variables with the access key.
	key []string
}

func (c cli) try(args ...string) ([]byte, error) {
	c.Helper()
	cmd := exec.Command(testenv.Program(c.T, "aws", "awscli"),
		append([]string{c.service, "--endpoint-url", c.endpoint, "--output", "json"}, args...)...)
	cmd.Env = append([]string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + c.TempDir(), "LC_ALL=C.UTF-8",
		"AWS_DEFAULT_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true", "AWS_MAX_ATTEMPTS=1",
	}, c.key...)
	return cmd.CombinedOutput()
}

func (c cli) run(args ...string) []byte {
	c.Helper()
	out, err := c.try(args...)
	if err != nil {
		c.Fatalf("%v: %v\n%s", args, err, out)
	}
	return out
}

// put stores an object, and returns the id of its version.
func (c cli) put(key string, content []byte) string {
	c.Helper()
	var out struct{ VersionID string }
	decode(c.T, c.run("put-object", "--bucket", "firmware", "--key", key,
		"--body", testenv.WriteFile(c.T, c.TempDir()+"/body", content)), &out)
	return out.VersionID
}

func decode(t *testing.T, text []byte, to any) {
	t.Helper()
	if err := json.Unmarshal(text, to); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
}

func get(url string) (status int, body []byte, _ error) {
	response, err := http.Get(url)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	return response.StatusCode, body, err
}

// startMinIO starts a store with the bucket firmware, which keeps versions.
func startMinIO(t *testing.T) cli {
	address := fmt.Sprint("127.0.0.1:", testenv.FreePort(t))
	cmd := exec.Command(testenv.Program(t, "minio", "minio-server"), "server", t.TempDir(),
		"--address", address, "--quiet")
	cmd.Env = []string{
		"HOME=" + t.TempDir(), "MINIO_ROOT_USER=" + storeUser, "MINIO_ROOT_PASSWORD=" + storeSecret,
		"MINIO_BROWSER=off", "MINIO_UPDATE=off",
	}
	testenv.Spawn(t, cmd)
	store := cli{t, "s3api", "http://" + address, []string{
		"AWS_ACCESS_KEY_ID=" + storeUser, "AWS_SECRET_ACCESS_KEY=" + storeSecret,
	}}
	testenv.Until(t, "MinIO is ready", func() bool {
		status, _, _ := get(store.endpoint + "/minio/health/cluster")
		return status == http.StatusOK
	})
	store.run("create-bucket", "--bucket", "firmware")
	store.run("put-bucket-versioning", "--bucket", "firmware",
		"--versioning-configuration", "Status=Enabled")
	return store
}

// startBroker starts a broker for a store, and connects a device.
func startBroker(t *testing.T, store cli) (cli, *servertest.Client) {
	port := testenv.FreePort(t)
	config := nodetest.OnPort(t, "allow_anonymous true", "things true",
		"things_s3_endpoint "+store.endpoint,
		"things_s3_key_file "+clitest.File(t, storeUser+":"+storeSecret+"\n"),
		fmt.Sprint("listener ", port, " 127.0.0.1"), "protocol aws_api")
	config.DataDir = config.Dir
	node := clitest.NewNode(t, config)
	node.Start()
	status, key, errs := clitest.Unio("thing", "key", "add", "test", "--admin", "-c", config.File())
	if status != 0 {
		t.Fatal(errs)
	}
	iot := cli{
		t, "iot", fmt.Sprint("http://127.0.0.1:", port),
		strings.Fields(strings.ReplaceAll(key, "export ", "")),
	}
	return iot, servertest.MustConnect(t, servertest.Addr(node.Address()),
		mqtt.Connect{Version: mqtt.V311, ClientID: "lamp", CleanStart: true})
}

func TestADeviceGetsFirmwareFromMinIO(t *testing.T) {
	store := startMinIO(t)
	iot, device := startBroker(t, store)
	image := []byte(strings.Repeat(rand.Text(), 12_345))
	version := store.put(imageKey, image)

	downloadByJob(t, store, iot, device, image)

	store.put(imageKey, []byte("a later version"))
	createStream := func(key, version string) ([]byte, error) {
		return iot.try("create-stream", "--stream-id", "s", "--role-arn", "arn:aws:iam::1:role/any",
			"--files", fmt.Sprintf(
				`[{"fileId":0,"s3Location":{"bucket":"firmware","key":%q,"version":%q}}]`,
				key, version))
	}
	for _, c := range [][3]string{
		{"none", "", "ResourceNotFound"}, {imageKey, "x", "InvalidRequest"},
	} {
		if out, _ := createStream(c[0], c[1]); !bytes.Contains(out, []byte(c[2])) {
			t.Errorf("%v: got %s", c, out)
		}
	}
	if out, err := createStream(imageKey, version); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if got := downloadStream(t, device, len(image)); !bytes.Equal(got, image) {
		t.Error("the stream does not have the version of the image that it names")
	}
}

// downloadByJob makes a job from a template whose document is in the store, and follows its URL.
func downloadByJob(t *testing.T, store, iot cli, device *servertest.Client, image []byte) {
	store.put("job.json", []byte(`{"url":"${aws:iot:s3-presigned-url-v2:`+imageLink+`}"}`))
	iot.run("create-thing", "--thing-name", "lamp")
	iot.run("create-job-template", "--job-template-id", "t", "--description", "update",
		"--document-source", "s3://firmware/job.json")
	device.Subscribe(thing+"jobs/notify-next", 0)
	iot.run("create-job", "--job-id", "j", "--targets", "arn:aws:iot:r:1:thing/lamp",
		"--job-template-arn", "arn:aws:iot:r:1:jobtemplate/t")
	// A small device takes the text between the quotation marks as it is.
	_, url, _ := strings.Cut(string(device.Message().Payload), `"url":"`)
	url, _, _ = strings.Cut(url, `"`)
	if status, body, err := get(url); !bytes.Equal(body, image) {
		t.Fatalf("%s: status %d, %v: %.300s", url, status, err, body)
	}
	other := store.endpoint + "/firmware/job.json" + url[strings.IndexByte(url, '?'):]
	if status, _, err := get(other); status != http.StatusForbidden {
		t.Errorf("the signature for another object: status %d, %v", status, err)
	}
}

// downloadStream reads the file of the stream s, in blocks that do not fit the broker's reads.
func downloadStream(t *testing.T, device *servertest.Client, size int) (content []byte) {
	const blockSize = 5000
	for len(content) < size {
		device.Publish(thing+"streams/s/get/json",
			fmt.Sprintf(`{"s":1,"f":0,"l":%d,"o":%d,"n":7}`, blockSize, len(content)/blockSize), 0)
		blocks := device.Ping()
		if len(blocks) == 0 {
			t.Fatal("no block has arrived")
		}
		for _, p := range blocks {
			var block struct{ P []byte }
			decode(t, p.Payload, &block)
			if len(block.P) == 0 {
				t.Fatalf("got %s %s", p.Topic, p.Payload)
			}
			content = append(content, block.P...)
		}
	}
	return content
}
