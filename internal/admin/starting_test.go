package admin

import (
	"errors"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestAStartThatNeedsAnOperatorLetsNodesBeListedAndRemoved(t *testing.T) {
	t.Parallel()
	for request, isAboutNodes := range map[string]bool{
		"GET /api/v1/nodes":          true,
		"DELETE /api/v1/nodes/7":     true,
		"POST /api/v1/nodes/7/drain": false,
		"DELETE /api/v1/clients/7":   false,
		"GET /readyz":                false,
	} {
		for _, needsOperator := range []bool{true, false} {
			s := &starting{
				patience: time.Second, why: func() error { return errors.New("it waits") },
				needsOperator: func() bool { return needsOperator },
			}
			method, target, _ := strings.Cut(request, " ")
			w := httptest.NewRecorder()
			isRefused := s.answers(w, httptest.NewRequest(method, target, nil), nil)
			if isRefused == (isAboutNodes && needsOperator) ||
				isRefused != strings.Contains(w.Body.String(), "it waits") {
				t.Errorf("%s, needing an operator %t: refused %t with %q", request, needsOperator,
					isRefused, w.Body)
			}
		}
	}
}
