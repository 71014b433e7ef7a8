package things_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// bucket serves objects as an S3 store does, but checks no signatures. The package
// internal/e2e/interop/firmware uses a real store.
type bucket struct {
	// objects has the content of each path, as a []byte.
	objects sync.Map
	reads   atomic.Int64
	broken  atomic.Bool
	// pause delays all responses while a test holds it.
	pause sync.RWMutex
}

func (b *bucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.reads.Add(1)
	b.pause.RLock()
	defer b.pause.RUnlock()
	content, ok := b.objects.Load(r.URL.Path)
	switch {
	case b.broken.Load():
		w.WriteHeader(http.StatusInternalServerError)
	case !ok:
		http.NotFound(w, r)
	default:
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, sha256.Sum256(content.([]byte))))
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content.([]byte)))
	}
}

// startWithBucket starts a site whose store has the object fw/image, and returns that too.
func startWithBucket(t *testing.T, imageSize int) (*site, *bucket, []byte) {
	t.Helper()
	b := new(bucket)
	server := httptest.NewServer(b)
	t.Cleanup(server.Close)
	image := make([]byte, imageSize)
	for i := range image {
		image[i] = byte(i + i>>8 + i>>16)
	}
	b.objects.Store("/fw/image", image)
	key := testenv.WriteFile(t, t.TempDir()+"/key", "id:secret")
	s := start(t, "things_s3_endpoint "+server.URL, "things_s3_key_file "+key,
		"things_s3_tenant_folder fw/tenants", "things_s3_device_endpoint https://files.test")
	return s, b, image
}

const lampJobs = "$aws/things/lamp/jobs/"

func TestADeviceGetsAJobDocumentWithoutNeedlessEscapes(t *testing.T) {
	t.Parallel()
	s := start(t)
	c := s.connect("lamp", "", lampJobs+"notify-next")
	s.script(`POST /things/lamp
		PUT /jobs/j {"targets":["thing/lamp"],"document":` +
		quote(`{"url":"a\/b?c&d\u0026<e>"}`) + "}")
	const want = `{"url":"a/b?c&d&<e>"}`
	s.gets(c, want)
	c.Publish(lampJobs+"j/update",
		`{"status":"IN_PROGRESS","statusDetails":{"k":"&"},"includeJobDocument":true}`, 0)
	s.gets(c, "update/accepted ..."+want)
	s.script(`iot-jobs-data GET /things/lamp/jobs/j => "{\"url\":\"a/b?c&d&<e>\"}"..."k":"&"`)
}

func TestAJobWithADocumentSourceAndPresignedURLs(t *testing.T) {
	t.Parallel()
	s, b, _ := startWithBucket(t, 40_000)
	b.objects.Store("/fw/job.json", []byte(`{"a":"${aws:iot:s3-presigned-url:s3://fw/image}",
		"b":"get ${aws:iot:s3-presigned-url-v2:https://s3.eu-west-1.amazonaws.com/fw/a%20b}"}`))
	b.objects.Store("/fw/latin1", []byte("{\"a\":\"\xe4\"}"))
	b.objects.Store("/fw/brace", []byte(`{"a":"${aws:iot:s3-presigned-url:s3://fw/a}b}"}`))
	b.objects.Store("/fw/braces", []byte(`{"a":"${aws:iot:s3-presigned-url:s3://fw/{a}b}"}`))
	c := s.connect("lamp", "", lampJobs+"notify-next")
	const create = `PUT /jobs/j {"targets":["thing/lamp"],`
	s.script(`POST /things/lamp
		` + create + `"documentSource":"s3://fw/none"} => 404 ..."fw/none\": the S3 store has no
		` + create + `"documentSource":"s3://fw/image"} => 400 ...at most 32 KiB
		` + create + `"documentSource":"s3://fw/latin1"} => 400 ...in UTF-8
		` + create + `"documentSource":"s3://fw/brace"} => 400 ...%7D
		` + create + `"documentSource":"s3://fw/braces"} => 400 ...%7D
		` + create + `"documentSource":"s3://fw/job.json","document":"{}"} => 400 ...either
		` + create + `"document":"{\"a\":\"${aws:iot:parameter:x}\"}"} => 400 ...fills in only
		` + create + `"documentSource":"s3://fw/job.json","presignedUrlConfig":{"expiresInSec":90}}
		GET /jobs/j => {"documentSource":"s3://fw/job.json"..."expiresInSec":90
		GET /jobs/j/job-document => ${aws:iot:s3-presigned-url:s3://fw/image}`)
	s.gets(c, `{"a":"https://files.test/fw/image?X-Amz-Algorithm=AWS4-HMAC-SHA256&`+
		`X-Amz-Credential=id...&X-Amz-Expires=90&...","b":"get https://files.test/fw/a%20b?`)

	// The store leaves the configuration while the job is in progress.
	s.config.Lines = slices.DeleteFunc(s.config.Lines,
		func(line string) bool { return strings.HasPrefix(line, "things_s3_") })
	s.restart()
	s.script(`iot-jobs-data PUT /things/lamp/jobs/$next => 400 ...things_s3_endpoint
		GET /things/lamp/jobs/j => "status":"QUEUED"
		DELETE /things/lamp/jobs/j/executionNumber/1?force=true`)
	s.has(s.get("/problems"), "no presigned URL for the job j")
}

func TestATenantUsesOnlyItsOwnObjects(t *testing.T) {
	t.Parallel()
	s, b, _ := startWithBucket(t, 300)
	s.script(`POST /streams/s {"files":[{"s3Location":{"bucket":"fw","key":"image"}}]}`)
	b.objects.Store("/fw/tenants/a/own",
		[]byte(`{"a":"${aws:iot:s3-presigned-url:s3://fw/image}"}`))
	c := s.addTenant("a")
	b.reads.Store(0)
	const refused = " => 400 ...expected an object below fw/tenants/a/"
	s.script(`POST /things/lamp
		PUT /jobs/j {"targets":["thing/lamp"],"documentSource":"s3://fw/image"}` + refused + `
		PUT /job-templates/t {"documentSource":"s3://fw/tenants/a/own"}` + refused + `
		POST /streams/s {"files":[{"s3Location":{"bucket":"fw","key":"tenants/b/x"}}]}` +
		refused + `
		POST /streams/own {"files":[{"s3Location":{"bucket":"fw","key":"tenants/a/own"}}]}`)
	if n := b.reads.Load(); n != 2 {
		t.Errorf("the store got %d requests, want those for the tenant's own object", n)
	}
	c.Publish(lampStream+"get/json", `{"f":0,"l":256}`, 0)
	s.gets(c, lampStream+`rejected/json ..."o":"ResourceNotFound"`)
	c.Publish("$aws/things/lamp/streams/own/get/json", `{"f":0,"l":256}`, 0)
	s.gets(c, `own/data/json {"f":0,"i":0,"l":49,`)
	s.do("DELETE", "/tenants/a", nil, nil)
	testenv.Until(t, "the stream is purged", func() bool {
		_, found, err := s.Broker().Store().Get("things/a/stream", "own")
		return err == nil && !found
	})
}

const (
	lampStream   = "$aws/things/lamp/streams/s/"
	createStream = `POST /streams/s {"description":"d","roleArn":"r",` +
		`"files":[{"fileId":7,"s3Location":{"bucket":"fw","key":"image"}}]}`
)

// blocksOf sends a request for blocks, and returns the numbers of those that arrive. It checks
// their content.
func (s *site) blocksOf(c *servertest.Client, image []byte, format string, in object) (all []int) {
	s.Helper()
	marshal, unmarshal := json.Marshal, json.Unmarshal
	if format == "cbor" {
		marshal, unmarshal = cbor.Marshal, cbor.Unmarshal
	}
	in["f"] = 7
	payload, err := marshal(in)
	s.check(err)
	c.Publish(lampStream+"get/"+format, string(payload), 0)
	for _, p := range c.Ping() {
		var block struct {
			F, I, L int
			P       []byte
		}
		s.has(string(p.Topic), lampStream+"data/"+format)
		s.check(unmarshal(p.Payload, &block))
		size := in["l"].(int)
		want := image[block.I*size : min((block.I+1)*size, len(image))]
		if block.F != 7 || block.L != len(want) || !bytes.Equal(block.P, want) {
			s.Fatalf("the block %d is wrong", block.I)
		}
		all = append(all, block.I)
	}
	return all
}

func TestTheBlocksOfAFileStream(t *testing.T) {
	t.Parallel()
	s, b, image := startWithBucket(t, 1_500_000)
	s.script(createStream + ` => "streamVersion":1`)
	c := s.connect("lamp", "")
	for _, test := range []struct {
		format string
		in     object
		want   string
	}{
		{"json", object{"l": 256, "n": 2, "s": 1}, "[0 1]"},
		{"json", object{"l": 50_000, "o": 2}, "[2 3]"},
		{"cbor", object{"l": 131_072, "o": 11, "n": 5}, "[11]"},
		{"json", object{"l": 256, "o": 5, "b": "0x0601"}, "[6 7 13]"},
		{"cbor", object{"l": 256, "o": 5, "b": []byte{6, 1}, "n": 2}, "[6 7]"},
		{"cbor", object{"l": 256, "o": 5858, "b": "ff"}, "[5858 5859]"},
		// Each of these blocks is in another chunk, and a request may use eight.
		{"json", object{"l": 16_384, "b": strings.Repeat("01", 11)}, "[0 8 16 24 32 40 48 56]"},
		{
			"json",
			object{"l": 256, "b": strings.Repeat("01"+strings.Repeat("00", 63), 11)},
			"[0 512 1024 1536 2048 2560 3072 3584]",
		},
	} {
		if got := fmt.Sprint(s.blocksOf(c, image, test.format, test.in)); got != test.want {
			t.Errorf("%v: got %s, want %s", test.in, got, test.want)
		}
	}
	for offset := 0; offset*4096 < len(image); {
		offset += len(s.blocksOf(c, image, "cbor", object{"l": 4096, "o": offset}))
	}
	if n := b.reads.Load(); n != 1+12 {
		t.Errorf("the store got %d requests, want one for the size and one for each chunk", n)
	}
}

func TestTheLifeOfAFileStream(t *testing.T) {
	t.Parallel()
	s, b, _ := startWithBucket(t, 300)
	c := s.connect("lamp", "")
	ask := func(path, payload, want string) {
		t.Helper()
		c.Publish(lampStream+path, payload, 0)
		s.gets(c, lampStream+want)
	}
	b.objects.Store("/fw/large", make([]byte, 24<<20+1))
	s.script(strings.Replace(createStream, "image", "none", 1) + ` => 404
		` + strings.Replace(createStream, "image", "large", 1) + ` => 410 ...24 MiB
		` + strings.Replace(createStream, "7", "256", 1) + ` => 400
		` + createStream + `
		` + createStream + ` => 409
		GET /streams?isAscendingOrder=true => {"streams":[{"description":"d"..."streamId":"s"
		GET /streams/s => "files":[{"fileId":7,"s3Location":{"bucket":"fw","key":"image"}}]`)
	ask("describe/json", `{"c":"t"}`,
		`description/json {"c":"t","d":"d","r":[{"f":7,"z":300}],"s":1}`)
	for payload, code := range map[string]string{
		`{`: "InvalidJson", `{"l":256}`: "InvalidRequest",
		`{"f":7,"l":256,"b":"x"}`: "InvalidRequest",
		`{"f":7,"l":255}`:         "BlockSizeOutOfBounds", `{"f":7,"l":256,"o":-1}`: "OffsetOutOfBounds",
		`{"f":7,"l":256,"n":98305}`: "BlockCountLimitExceeded",
		`{"f":0,"l":256}`:           "ResourceNotFound",
		`{"f":7,"l":256,"o":2}`:     "ResourceNotFound", `{"f":7,"l":256,"s":2}`: "VersionMismatch",
	} {
		ask("get/json", payload, `rejected/json ..."o":"`+code+`"`)
	}
	ask("get/cbor", "{}", "rejected/cbor ...InvalidCbor")

	const first = `{"f":7,"l":256,"n":1}`
	b.broken.Store(true)
	ask("get/json", first, `rejected/json ..."o":"InternalError"`)
	s.has(s.get("/problems"), "S3 store...status 500")
	b.broken.Store(false)
	b.objects.Store("/fw/image", []byte("new"))
	ask("get/json", first, `rejected/json ..."o":"ETagMismatch"`)
	s.script(strings.Replace(createStream, "POST", "PUT", 1) + ` => "streamVersion":2
		PUT /streams/s {"description":"e"} => "description":"e"..."streamVersion":3`)
	ask("get/json", first, `data/json {"f":7,"i":0,"l":3,"p":"bmV3"}`)
	s.script(`DELETE /streams/s
		PUT /streams/s {} => 404`)
	ask("describe/json", "", `rejected/json ..."o":"ResourceNotFound"`)
}

func TestAPausedStoreDelaysOnlyTheRequestsThatNeedIt(t *testing.T) {
	t.Parallel()
	// This is more than the number of requests that a tenant may have under way.
	const many = 70
	const files = ` {"files":[{"s3Location":{"bucket":"fw","key":"tenants/a/doc"}}]}`
	s, b, _ := startWithBucket(t, 1)
	b.objects.Store("/fw/tenants/a/doc", []byte("{}"))
	lamp := s.addTenant("a")
	s.script("POST /things/lamp\nPOST /streams/s" + files)
	var devices []*servertest.Client
	for i := range many {
		devices = append(devices, s.connect(fmt.Sprint("d", i), "ann@a:x"))
	}
	b.reads.Store(0)
	var creations sync.WaitGroup
	defer creations.Wait()
	b.pause.Lock()
	resume := sync.OnceFunc(b.pause.Unlock)
	defer resume()
	for i, c := range devices {
		c.Publish(fmt.Sprintf("$aws/things/d%d/streams/s/get/json", i), `{"f":0,"l":256}`, 0)
	}
	for i := range many {
		creations.Go(func() {
			s.script(fmt.Sprintf(`PUT /jobs/j%d {"targets":["thing/lamp"],`+
				`"documentSource":"s3://fw/tenants/a/doc"}`, i))
		})
		creations.Go(func() { s.script(fmt.Sprint("POST /streams/s", i, files)) })
	}
	for _, c := range devices {
		s.gets(c, `rejected/json ...again","o":"InternalError"`)
	}
	s.script("GET /things")
	lamp.Publish(lampJobs+"get", "{}", 0)
	s.gets(lamp, "get/accepted")

	resume()
	creations.Wait()
	lamp.Publish(lampStream+"get/json", `{"f":0,"l":256}`, 0)
	s.gets(lamp, lampStream+"data/json")
	if n := b.reads.Load(); n != 1+2*many {
		t.Errorf("the store got %d requests, want one for the chunk and one for each creation", n)
	}
}

// storedFirmware returns the records of a template, a stream and a job that use all new members.
func storedFirmware(t *testing.T) []byte {
	s, b, _ := startWithBucket(t, 300)
	b.objects.Store("/fw/job.json", []byte(`{"a":"${aws:iot:s3-presigned-url:s3://fw/image}"}`))
	const fail = ` {"status":"FAILED"}`
	s.script(createStream + `
		POST /thing-groups/g
		POST /things/a
		POST /things/b
		POST /things/c
		PUT /thing-groups/addThingToThingGroup {"thingName":"a","thingGroupName":"g"}
		PUT /job-templates/t {"documentSource":"s3://fw/job.json",\
			"presignedUrlConfig":{"roleArn":"r","expiresInSec":90},"jobExecutionsRetryConfig":\
			{"criteriaList":[{"failureType":"ALL","numberOfRetries":1}]}}
		PUT /jobs/j {"targets":["thinggroup/g","thing/b","thing/c"],\
			"targetSelection":"CONTINUOUS","jobTemplateArn":"jobtemplate/t"}
		GET /jobs/j ~> "numberOfQueuedThings":3
		DELETE /things/c/jobs/j/executionNumber/1?force=true
		iot-jobs-data POST /things/a/jobs/j` + fail + `
		iot-jobs-data POST /things/a/jobs/j` + fail + `
		iot-jobs-data POST /things/b/jobs/j` + fail + `
		PUT /thing-groups/removeThingFromThingGroup {"thingName":"a","thingGroupName":"g"}`)
	var text []byte
	for table := range strings.FieldsSeq(
		"thing group stream job-template job document continuous execution/j tally/j queue") {
		s.check(s.Broker().Store().Scan(store.Range{Table: "things//" + table},
			func(key string, data []byte) bool {
				text = fmt.Appendf(text, "things//%s %s %s\n", table, key, data)
				return true
			}))
	}
	return text
}

func TestStoredFirmwareStaysReadable(t *testing.T) {
	t.Parallel()
	var now []byte
	if _, err := os.Stat("testdata/firmware-1.txt"); err != nil {
		now = storedFirmware(t)
	}
	s, _, image := startWithBucket(t, 300)
	s.check(state.Commit(s.Broker().Store(), func(tx *store.Tx) error {
		for line := range strings.Lines(string(golden.Read(t, "firmware-1.txt", now))) {
			words := strings.SplitN(strings.TrimSpace(line), " ", 3)
			s.check(tx.Put(words[0], words[1], []byte(words[2])))
		}
		return nil
	}))
	s.has(fmt.Sprint(s.blocksOf(s.connect("lamp", ""), image, "json", object{"l": 256})), "[0 1]")
	s.script(`GET /job-templates/t => "documentSource":"s3://fw/job.json"..."expiresInSec":90
		GET /jobs/j => "documentSource":"s3://fw/job.json"...jobtemplate/t
		PUT /thing-groups/addThingToThingGroup {"thingName":"a","thingGroupName":"g"}
		PUT /thing-groups/addThingToThingGroup {"thingName":"c","thingGroupName":"g"}
		GET /things/c/jobs/j => 404
		iot-jobs-data GET /things/a/jobs/j => "executionNumber":3...X-Amz-Expires=90
		PATCH /jobs/j {"abortConfig":{"criteriaList":[{"action":"CANCEL","failureType":"FAILED",\
			"thresholdPercentage":33,"minNumberOfExecutedThings":1}]}}
		GET /jobs/j ~> "status":"CANCELED"`)
}
