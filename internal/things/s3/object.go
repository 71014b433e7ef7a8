package s3

import (
	"cmp"
	"net/url"
	"strings"
	"unicode"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/things/iot"
)

// Object names an object in the store, as AWS's S3Location does.
type Object struct {
	// Bucket is the name of the bucket.
	Bucket string `json:"bucket"`
	// Key is the object's name in the bucket, without escapes.
	Key string `json:"key"`
	// Version is the id of one version of the object. It is empty for the latest version.
	Version string `json:"version,omitempty"`
}

// String returns BUCKET/KEY.
func (o Object) String() string { return o.Bucket + "/" + o.Key }

// maxKey is the length of the longest key, and of the longest id of a version, in bytes.
const maxKey = 1024

var bucketName = iot.NameRule{Field: "bucket", Punctuation: "._-", MaxLength: 63}

// check refuses an object whose path a store or a proxy might read as that of another object.
func (o Object) check() error {
	if err := bucketName.Check(o.Bucket); err != nil {
		return err
	}
	isUnsafe := func(r rune) bool { return r == '\\' || unicode.IsControl(r) }
	if len(o.Key) > maxKey || len(o.Version) > maxKey || strings.ContainsFunc(o.Key, isUnsafe) {
		return iot.InvalidRequest.Errorf("%.200q: expected a key and a version of at most 1,024 "+
			"bytes, without backslashes and control characters", o)
	}
	for level := range strings.SplitSeq(o.String(), "/") {
		// Some servers ignore spaces around a level, and what follows a semicolon.
		level, _, _ = strings.Cut(level, ";")
		if strings.Trim(level, ". ") == "" {
			return iot.InvalidRequest.Errorf("%.200q: expected a name between all slashes, "+
				"and not only dots", o)
		}
	}
	return nil
}

// awsHost matches the hosts of Amazon S3. Its group is the bucket, if the host names it.
var awsHost = lazyregexp.New(`^(?:(.+)\.)?s3(?:[.-][a-z0-9-]+)*\.amazonaws\.com(?:\.cn)?$`)

// parseLink returns the object that a URL names. The host only says where the URL has the bucket:
// the object is always in the configured store.
func (s *settings) parseLink(link string) (Object, error) {
	if path, ok := strings.CutPrefix(link, "s3://"); ok {
		// As in AWS's tools, the key has no escapes.
		var o Object
		path, o.Version, _ = strings.Cut(path, "?versionId=")
		o.Bucket, o.Key, _ = strings.Cut(path, "/")
		return o, nil
	}
	errLink := iot.InvalidRequest.Errorf("expected s3://BUCKET/KEY, or the URL of an object at "+
		"Amazon S3 or in the broker's store, with a percent-encoded key and no parameter but "+
		"versionId, not %.200q", link)
	u, err := url.Parse(link)
	if err != nil || u.User != nil || u.Fragment != "" {
		return Object{}, errLink
	}
	query, err := url.ParseQuery(u.RawQuery)
	o := Object{Key: strings.TrimPrefix(u.Path, "/"), Version: query.Get("versionId")}
	query.Del("versionId")
	host := withoutDefaultPort(*u).Host
	aws := awsHost.FindStringSubmatch(host)
	if aws != nil {
		o.Key = keyAtAmazon(u)
	}
	switch {
	case err != nil || len(query) > 0:
		return Object{}, errLink
	case aws != nil && aws[1] != "":
		o.Bucket = aws[1]
	case aws != nil || host == s.endpoint.Host || host == s.deviceEndpoint.Host:
		o.Bucket, o.Key, _ = strings.Cut(o.Key, "/")
	default:
		return Object{}, errLink
	}
	return o, nil
}

// keyAtAmazon returns the path of a URL as Amazon S3 reads it, for which a + is a space.
func keyAtAmazon(u *url.URL) string {
	path, _ := url.QueryUnescape(cmp.Or(u.RawPath, u.EscapedPath())) // url.Parse has checked it.
	return strings.TrimPrefix(path, "/")
}

// withoutDefaultPort removes a port that clients leave out of the Host header, which is signed.
func withoutDefaultPort(u url.URL) url.URL {
	switch u.Scheme {
	case "http":
		u.Host = strings.TrimSuffix(u.Host, ":80")
	case "https":
		u.Host = strings.TrimSuffix(u.Host, ":443")
	}
	return u
}
