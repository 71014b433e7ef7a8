package jobs

import (
	"cmp"
	"encoding/json"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/lru"
	"github.com/uniomq/unio/internal/lib/plainjson"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/s3"
	"github.com/uniomq/unio/internal/things/shard"
)

const (
	// maxDocument is the size of the largest job document, in bytes.
	maxDocument = 32 << 10
	// maxSource is the length of the longest documentSource, in bytes.
	maxSource = 1350
	// maxPlaceholders is the number of presigned URLs in one document.
	maxPlaceholders = 20
	// maxCached is the number of documents in the cache.
	maxCached = 256
	// lifetimeRefresh is how long the cache keeps the lifetime of presigned URLs, which UpdateJob
	// may change.
	lifetimeRefresh = 5 * time.Second
)

// placeholder matches what is replaced by a presigned URL. Its group is the link to the object. It
// cannot reach beyond a string of JSON.
var placeholder = lazyregexp.New(`\$\{aws:iot:s3-presigned-url(?:-v2)?:([^}"\\]*)\}`)

// document is the stored form of a job's document.
type document struct {
	// Text is the JSON object that the job sends to its things.
	Text string `json:"text"`
}

// Content has the parameters that give a job or a template its document. Only one of them is set.
type Content struct {
	// Document is the JSON object that the things get.
	Document string `json:"document"`
	// Source is the URL of an object in the S3 store that has the document.
	Source string `json:"documentSource"`
}

// documentReader reads the documents of new jobs and templates, and those for devices.
type documentReader struct {
	// shards reads the stored documents and jobs.
	shards *shard.Service
	// store has the objects that documents come from and link to.
	store *s3.Store
	// cache has the documents of recently used jobs.
	cache documentCache
}

// load reads the document from its source if there is one, removes a byte order mark from it, and
// checks it.
func (r *documentReader) load(c iot.Call, in *Content) error {
	if in.Source != "" {
		if err := r.readSource(c, in); err != nil {
			return err
		}
	}
	in.Document = strings.TrimPrefix(in.Document, "\ufeff")
	if err := iot.CheckDepth([]byte(in.Document)); err != nil {
		return err
	}
	switch {
	case len(in.Document) > maxDocument || !json.Valid([]byte(in.Document)) ||
		!strings.HasPrefix(strings.TrimSpace(in.Document), "{"):
		return errNoDocument
	case strings.Count(in.Document, "[")+strings.Count(in.Document, "{") > 5000:
		return iot.InvalidRequest.Errorf(
			"expected a document with at most 5,000 objects and arrays")
	}
	return r.checkPlaceholders(c, in.Document)
}

var errNoDocument = iot.InvalidRequest.Errorf(
	"expected a document that is a JSON object of at most 32 KiB")

// readSource sets the document to the content of its source.
func (r *documentReader) readSource(c iot.Call, in *Content) error {
	if in.Document != "" || len(in.Source) > maxSource {
		return iot.InvalidRequest.Errorf("expected either a document, or a documentSource of at " +
			"most 1,350 bytes")
	}
	object, err := r.store.Locate(c.Tenant, in.Source)
	if err != nil {
		return err
	}
	part, err := r.store.Read(c, object, "", 0, maxDocument)
	if err != nil {
		return err
	}
	if part.Size > maxDocument {
		return errNoDocument
	}
	if !utf8.Valid(part.Data) {
		return iot.InvalidRequest.Errorf("%.200q: expected a document in UTF-8", object)
	}
	in.Document = string(part.Data)
	return nil
}

// checkPlaceholders returns an error unless the broker can fill in all placeholders of a document.
// The objects need not exist yet.
func (r *documentReader) checkPlaceholders(c iot.Call, document string) error {
	document = unescape(document)
	all := placeholder.FindAllStringSubmatch(document, -1)
	switch {
	case strings.Count(document, "${aws:iot:") > len(all):
		return iot.InvalidRequest.Errorf("of ${aws:iot:...}, Unio fills in only "+
			"${aws:iot:s3-presigned-url:URL} and its -v2: put any other value there; %s",
			escapeHint)
	case len(all) > maxPlaceholders:
		return iot.InvalidRequest.Errorf("expected at most %d presigned URLs", maxPlaceholders)
	case len(all) == 0:
		return nil
	}
	for text := range strings.SplitSeq(document, `"`) {
		if hasBraceInLink(text) {
			return iot.InvalidRequest.Errorf("%.200q: a link ends at its first brace; %s", text,
				escapeHint)
		}
	}
	for _, match := range all {
		if _, err := r.store.Locate(c.Tenant, match[1]); err != nil {
			return err
		}
	}
	return nil
}

// escapeHint says how a placeholder names an object whose key it cannot contain.
const escapeHint = "for a key with braces or quotes, use the object's https:// URL, " +
	"with %7B, %7D and %22"

// hasBraceInLink reports whether a string of a document has a placeholder whose link seems to
// contain a brace. Such a link would be cut short.
func hasBraceInLink(text string) bool {
	all := placeholder.FindAllStringSubmatch(text, -1)
	for _, match := range all {
		if strings.Contains(match[1], "{") {
			return true
		}
	}
	return len(all) > 0 && strings.Count(text, "}") > strings.Count(text, "{")
}

// unescape removes the needless escapes that the author of a document may have used.
func unescape(document string) string { return string(plainjson.Unescape([]byte(document))) }

// cachedDocument is what is needed to give a job's document to a device.
type cachedDocument struct {
	// text is the document without needless escapes.
	text string
	// lifetime is how long presigned URLs are valid. It is zero if text has no placeholder.
	lifetime time.Duration
	// readAt is when lifetime was read.
	readAt time.Time
}

// documentCache has the documents of recently used jobs. The zero value is empty.
type documentCache struct {
	// mu guards byJobUID.
	mu sync.Mutex
	// byJobUID has the documents by the random id of their job.
	byJobUID lru.Cache[string, cachedDocument]
}

func (c *documentCache) get(uid string, now time.Time) (cachedDocument, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, ok := c.byJobUID.Get(uid)
	return d, ok && (d.lifetime == 0 || now.Sub(d.readAt).Abs() < lifetimeRefresh)
}

func (c *documentCache) put(uid string, d cachedDocument) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byJobUID.Put(uid, d, maxCached)
}

// forDevice returns the document of an execution's job as a device gets it, with new presigned
// URLs. The error says that the configuration no longer allows one of them.
func (r *documentReader) forDevice(tx *shard.Tx, e *Execution) (string, error) {
	d, ok := r.cache.get(e.JobUID, tx.Now)
	if !ok {
		d = r.readStored(tx, e)
	}
	if d.lifetime == 0 {
		return d.text, nil
	}
	var failure iot.FirstError
	text := placeholder.ReplaceAllStringFunc(d.text, func(match string) string {
		link := placeholder.FindStringSubmatch(match)[1]
		signed, err := r.store.Presign(tx.Tenant, link, d.lifetime)
		failure.Add(err)
		return signed
	})
	if err := failure.Err(); err != nil {
		r.store.ReportUnsigned(e.jobID, tx.Tenant, err)
		return "", err
	}
	return text, nil
}

// readStored reads the document of an execution's job, which may be in another shard, and adds it
// to the cache.
func (r *documentReader) readStored(tx *shard.Tx, e *Execution) cachedDocument {
	stored, err := documents.Read(r.shards, tx.Call(), e.jobID)
	tx.Fail(err)
	if stored == nil {
		// The job is being deleted.
		return cachedDocument{text: "{}"}
	}
	d := cachedDocument{text: unescape(stored.Text), readAt: tx.Now}
	if placeholder.MatchString(d.text) {
		job, err := Records.Read(r.shards, tx.Call(), e.jobID)
		tx.Fail(err)
		d.lifetime = cmp.Or(job, new(Job)).Settings.urlLifetime()
	}
	r.cache.put(e.JobUID, d)
	return d
}

// GetJobDocument returns the text of a job's document, with its placeholders.
func (j *Jobs) GetJobDocument(c iot.Call, in *JobID) (iot.Object, error) {
	d, err := documents.Require(j.shards, c, "job", in.ID)
	if err != nil {
		return nil, err
	}
	return iot.Object{"document": d.Text}, nil
}
