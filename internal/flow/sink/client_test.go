package sink

import (
	"net/http"
	"testing"
	"time"
)

func TestRetryAfterHasSecondsOrADate(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"120": 2 * time.Minute, "": 0, "-1": 0, "soon": 0,
		"99999999999999999999":          (1<<32 - 1) * time.Second,
		"Sun, 01 Jan 2006 00:00:30 GMT": 30 * time.Second,
		"Sat, 31 Dec 2005 00:00:00 GMT": 0,
	} {
		h := http.Header{"Retry-After": {text}, "Date": {"Sun, 01 Jan 2006 00:00:00 GMT"}}
		a := Answer{Status: http.StatusServiceUnavailable, Pause: retryAfter(h)}
		if got := RetryAfter(a.Err()); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}
