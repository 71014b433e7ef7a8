package sql

import (
	"net/url"
	"testing"
	"time"
)

func TestAURLOfMySQLSetsOnlyHarmlessParameters(t *testing.T) {
	query, err := url.ParseQuery("timeout=3s&readTimeout=soon&maxAllowedPacket=9000&strict=1&" +
		"allowAllFiles=true&allowCleartextPasswords=true&multiStatements=true&sql_mode=x&" +
		"connectionAttributes=a:b/c%26allowAllFiles=true")
	if err != nil {
		t.Fatal(err)
	}
	c := mysqlConfig(query)
	if c.Timeout != 3*time.Second || c.MaxAllowedPacket != 9000 || c.ReadTimeout != 0 ||
		c.ConnectionAttributes != "a:b/c&allowAllFiles=true" || c.AllowAllFiles ||
		c.AllowCleartextPasswords || c.MultiStatements || c.Params != nil {
		t.Errorf("%+v", c)
	}
}
