package s3

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/things/iot"
)

const (
	// readTimeout limits one request to the store, with its response.
	readTimeout = 10 * time.Second
	// requestLifetime is how long the signature of such a request is valid. It allows for a clock
	// that is behind the store's.
	requestLifetime = 15 * time.Minute
	// maxETag is the length of the longest ETag that is accepted, in bytes.
	maxETag = 256
)

// The kinds of errors that only this package returns.
const (
	// Denied says that the store does not let the broker read an object.
	Denied iot.Kind = "Unauthorized"
	// Changed says that an object no longer has the expected ETag.
	Changed iot.Kind = "ETagMismatch"
)

// Part is a range of the bytes of an object.
type Part struct {
	// Data has the bytes. It is shorter than requested if the object ends before.
	Data []byte
	// Size is the size of the whole object, in bytes.
	Size int64
	// ETag identifies the object's content.
	ETag string
}

// Read returns up to length bytes of an object, from an offset within it. Unless etag is empty, the
// object must still have that ETag. An empty object is an error.
func (s *Store) Read(c iot.Call, o Object, etag string, offset, length int64) (Part, error) {
	settings := s.settings.Load()
	if err := settings.allow(c.Tenant, o); err != nil {
		return Part{}, err
	}
	if s.readSlots.Acquire(c, c.Tenant) != nil {
		return Part{}, iot.Throttling.Errorf("too many reads of S3 are under way: try again")
	}
	defer s.readSlots.Release(c.Tenant)
	ctx, cancel := context.WithTimeout(c, readTimeout)
	defer cancel()
	signed := settings.presign(settings.endpoint, o, requestLifetime)
	part, err := s.get(ctx, signed, offset, length)
	if e, isAboutObject := errors.AsType[*iot.Error](err); isAboutObject {
		s.setFault(nil)
		return Part{}, e.Kind.Errorf("%.200q: %s", o, e.Message)
	}
	// The store is not to blame if the caller has left, or has used up its time before.
	if c.Err() == nil {
		s.setFault(err)
	}
	if err != nil {
		// The cause may name hosts, so only the operator gets it.
		return Part{}, iot.Unavailable.Errorf("the S3 store does not work: see the broker's log")
	}
	if etag != "" && part.ETag != etag {
		return Part{}, Changed.Errorf("%.200q has changed in the S3 store", o)
	}
	return part, nil
}

// get requests a range of an object. An *iot.Error is about the object, and any other error is a
// failure of the store.
func (s *Store) get(ctx context.Context, signed string, offset, length int64) (Part, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, signed, nil)
	if err != nil {
		return Part{}, withoutURL(err)
	}
	r.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+length-1))
	response, err := s.client.Do(r)
	if err != nil {
		return Part{}, withoutURL(err)
	}
	defer response.Body.Close()
	part := Part{ETag: response.Header.Get("ETag"), Size: response.ContentLength}
	var first, last int64
	switch response.StatusCode {
	case http.StatusOK:
		// A server may send the whole object in place of a range.
	case http.StatusPartialContent:
		_, err = fmt.Sscanf(response.Header.Get("Content-Range"), "bytes %d-%d/%d",
			&first, &last, &part.Size)
	case http.StatusRequestedRangeNotSatisfiable:
		return Part{}, shortObjectError(offset)
	default:
		return Part{}, errorOf(response)
	}
	switch {
	case part.Size == 0:
		return Part{}, shortObjectError(offset)
	case err != nil || first != offset || part.Size <= offset:
		return Part{}, errors.New("the response does not have the requested range")
	case part.ETag == "" || len(part.ETag) > maxETag:
		return Part{}, errors.New("the response has no valid ETag")
	}
	part.Data = make([]byte, min(length, part.Size-offset))
	if _, err := io.ReadFull(response.Body, part.Data); err != nil {
		return Part{}, err
	}
	if response.StatusCode == http.StatusOK {
		return part, nil
	}
	if last != offset+int64(len(part.Data))-1 {
		return Part{}, errors.New("the response does not have the requested range")
	}
	return part, expectEnd(response.Body)
}

// expectEnd returns an error unless the body of a response has been read to its end.
func expectEnd(body io.Reader) error {
	extra, err := io.ReadAll(io.LimitReader(body, 1))
	if len(extra) > 0 {
		return errors.New("the response is longer than its range")
	}
	return err
}

// shortObjectError returns the error for an object that has no byte at an offset.
func shortObjectError(offset int64) error {
	if offset == 0 {
		return iot.InvalidRequest.Errorf("the object is empty")
	}
	return Changed.Errorf("the object has become shorter")
}

// withoutURL removes the signed URL from an error, because it gives access to the object.
func withoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

// errorOf returns the error for a response without an object.
func errorOf(response *http.Response) error {
	var body struct{ Code string }
	// Without a code, the status decides.
	_ = xml.NewDecoder(io.LimitReader(response.Body, 4<<10)).Decode(&body)
	switch {
	case response.StatusCode == http.StatusNotFound:
		return iot.NotFound.Errorf("the S3 store has no such object")
	case body.Code == "AccessDenied":
		return Denied.Errorf("the S3 store does not let the broker read it")
	case slices.Contains(badNameCodes, body.Code):
		return iot.InvalidRequest.Errorf("the S3 store refuses the name or the version (%s)",
			body.Code)
	}
	return fmt.Errorf("status %d %.60q: check things_s3_endpoint, things_s3_region and the key",
		response.StatusCode, body.Code)
}

// badNameCodes are the codes with which Amazon S3 and MinIO blame the name or the version of an
// object. Callers choose those, so they are no failures of the store.
var badNameCodes = []string{
	"InvalidArgument", "InvalidBucketName", "InvalidURI", "InvalidObjectState", "KeyTooLongError",
	"MethodNotAllowed", "XMinioInvalidObjectName", "XMinioInvalidResourceName",
}
