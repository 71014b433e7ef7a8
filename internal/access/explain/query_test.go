package explain

import (
	"net/url"
	"reflect"
	"testing"

	"github.com/uniomq/unio/mqtt"
)

func TestQuestionsFromElsewhereAreRead(t *testing.T) {
	t.Parallel()
	q, err := ParseQuestion(url.Values{
		"role": {"r"}, "group": {"g"}, "user": {""}, "clean-start": {"1"},
	})
	want := Question{
		Username: "", CleanStart: true, Version: mqtt.V5,
		Attributes: map[string][]string{"role": {"r"}, "group": {"g"}},
	}
	if !reflect.DeepEqual(q, want) || err != nil {
		t.Errorf("%v: got %+v, want %+v", err, q, want)
	}
}
