package admin

import (
	"context"
	"fmt"
	"net/http"
	"reflect"
)

// minAnswerBytes is the size that an answer to a tenant may always have. It fits a page of 500
// messages, and the payload of a packet of 2 MB.
const minAnswerBytes = 3 << 20

// CheckAnswerSize returns an error if the caller has a tenant, and the texts and payloads of an
// answer are too large for its share of memory_limit. Add checks each answer to a GET. A handler
// that copies much from the store calls it while it collects the rows.
func CheckAnswerSize(ctx context.Context, bytes int) error {
	c := CallerOf(ctx)
	if c == nil || c.maxAnswer == 0 || bytes <= c.maxAnswer {
		return nil
	}
	return NewProblem(http.StatusUnprocessableEntity, "answer_too_large", fmt.Sprintf(
		"the answer is larger than the limit of %d bytes, which grows with memory_limit: ask for "+
			"fewer rows", c.maxAnswer))
}

// CheckAnswer is CheckAnswerSize for an answer that is not encoded yet.
func CheckAnswer(ctx context.Context, answer any) error {
	c := CallerOf(ctx)
	if c == nil || c.maxAnswer == 0 {
		return nil
	}
	return CheckAnswerSize(ctx, sizeOf(reflect.ValueOf(answer), c.maxAnswer))
}

// sizeOf returns the bytes of the strings and byte slices that the JSON of v has, and one for each
// element. It stops counting above limit.
func sizeOf(v reflect.Value, limit int) (size int) {
	switch kind := v.Kind(); {
	case kind == reflect.String, kind == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		return v.Len()
	case kind == reflect.Pointer, kind == reflect.Interface:
		return sizeOf(v.Elem(), limit)
	case kind == reflect.Slice, kind == reflect.Array:
		for i := 0; i < v.Len() && size <= limit; i++ {
			size += 1 + sizeOf(v.Index(i), limit-size)
		}
	case kind == reflect.Map:
		for member := v.MapRange(); member.Next() && size <= limit; {
			size += 1 + sizeOf(member.Key(), limit) + sizeOf(member.Value(), limit-size)
		}
	case kind == reflect.Struct:
		for i := 0; i < v.NumField() && size <= limit; i++ {
			if field := v.Type().Field(i); field.IsExported() || field.Anonymous {
				size += sizeOf(v.Field(i), limit-size)
			}
		}
	}
	return size
}
