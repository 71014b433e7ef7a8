package sigv4

import "testing"

func TestChinaHasItsOwnDomain(t *testing.T) {
	t.Parallel()
	got := Host("sqs", "cn-north-1") + " " + Host("sqs", "eu-west-1")
	if got != "sqs.cn-north-1.amazonaws.com.cn sqs.eu-west-1.amazonaws.com" {
		t.Error(got)
	}
}
