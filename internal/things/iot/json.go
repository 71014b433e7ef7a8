package iot

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/uniomq/unio/internal/lib/jsondepth"
)

// maxDepth is how deeply the JSON of a request or of a document in it may be nested.
const maxDepth = 64

// CheckDepth refuses JSON that is nested too deeply. Call it before any parser.
func CheckDepth(text []byte) error {
	if err := jsondepth.Check(text, maxDepth); err != nil {
		return InvalidRequest.Errorf("%v", err)
	}
	return nil
}

// Decode decodes JSON into to, and refuses members that to has no field for.
func Decode(text []byte, to any) error {
	if err := CheckDepth(text); err != nil {
		return err
	}
	return DecodeStored(text, to)
}

// DecodeStored is Decode without a limit of depth, for a text that was accepted earlier.
func DecodeStored(text []byte, to any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(to); err != nil {
		return InvalidRequest.Errorf("%s", DescribeJSONError(err))
	}
	if !json.Valid(text) {
		return InvalidRequest.Errorf("expected nothing after the JSON")
	}
	return nil
}

// DescribeJSONError describes an error of package json without the names of Go's types.
func DescribeJSONError(err error) string {
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Sprintf("%.100s: a %.40s does not fit here",
			strings.TrimSpace("JSON "+e.Field), e.Value)
	}
	if name, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok {
		return fmt.Sprintf("Unio does not support %.100s: leave it out", name)
	}
	return fmt.Sprintf("expected JSON: %.200s", strings.TrimPrefix(err.Error(), "json: "))
}
