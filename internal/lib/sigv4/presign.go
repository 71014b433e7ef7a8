package sigv4

import (
	"encoding/hex"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// S3Key is an access key for an S3-compatible store, with the store's region.
type S3Key struct{ ID, Secret, Region string }

// PresignGet returns a URL that lets anybody GET an object for some time from now. u has the path
// without escapes, and may have a query.
func (k S3Key) PresignGet(u url.URL, now time.Time, lifetime time.Duration) string {
	at := now.UTC().Format(timeLayout)
	scope := at[:8] + "/" + k.Region + "/s3/aws4_request"
	query := u.Query()
	query.Set("X-Amz-Algorithm", algorithm)
	query.Set("X-Amz-Credential", k.ID+"/"+scope)
	query.Set("X-Amz-Date", at)
	query.Set("X-Amz-Expires", strconv.Itoa(int(lifetime.Seconds())))
	query.Set("X-Amz-SignedHeaders", "host")
	// Unlike other services, S3 signs a path that is escaped only once.
	path := strings.ReplaceAll(escape(u.Path), "%2F", "/")
	sortedQuery := strings.ReplaceAll(query.Encode(), "+", "%20")
	request := strings.Join([]string{
		http.MethodGet, path, sortedQuery, "host:" + u.Host + "\n", "host", "UNSIGNED-PAYLOAD",
	}, "\n")
	sum := sign(signingKey(k.Secret, scope), at, scope, hash([]byte(request)))
	return u.Scheme + "://" + u.Host + path + "?" + sortedQuery + "&X-Amz-Signature=" +
		hex.EncodeToString(sum)
}
