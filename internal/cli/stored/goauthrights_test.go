//go:build unix

package stored_test

import (
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

func TestTheBackendsOfGoAuthSeeTheMountPoint(t *testing.T) {
	t.Parallel()
	b := migrateGoAuth(t, sqlOptions+aclQuery, map[string]string{
		"users.sql": userRow("ann", pbkdf2Hash) +
			"INSERT INTO acl VALUES ('ann', 'guest/lamp'), ('ann', 'plant/#');",
	}, "mount_point guest/")
	b.expect(b.connect("1", "ann", "pw", 0), "write lamp", "!write plant/valve",
		"!write guest/lamp", "subscribe lamp", "read guest/lamp", "!subscribe plant/#")

	service := serviceOptions(t, "http", "POST", "")
	b = migrateGoAuth(t, service, nil, "mount_point plant/")
	b.expect(b.connect("1", "ann", "pw", 0), "write a", "subscribe a/+", "read plant/a/b",
		"!read plant/b")
	b = migrateGoAuth(t, service, nil, "mount_point guest/")
	b.expect(b.connect("1", "ann", "pw", 0), "!write plant/a", "!subscribe plant/#")
}

func TestAWillThatGoAuthDeniesIsDropped(t *testing.T) {
	t.Parallel()
	texts := map[string]string{
		"passwords": "ann:" + pbkdf2Hash, "acl": "topic plant/#",
		"users.sql": userRow("ann", pbkdf2Hash) + "INSERT INTO acl VALUES ('ann', 'plant/#');",
	}
	for _, options := range []string{
		filesOptions, sqlOptions + aclQuery, serviceOptions(t, "http", "POST", ""),
	} {
		b := migrateGoAuth(t, options, texts)
		observer := servertest.MustConnect(t, b.Addrs()[1],
			mqtt.Connect{Version: mqtt.V5, CleanStart: true})
		observer.Subscribe("#", 0)
		// Each connection takes the session over, and so ends the one before it.
		for _, topic := range []string{"other", "$SYS/a", "plant/gone", "plant/last"} {
			servertest.MustConnect(t, b.Addrs()[0], mqtt.Connect{
				Version: mqtt.V5, CleanStart: true, ClientID: "lamp", Username: "ann",
				HasUsername: true, Password: []byte("pw"), HasPassword: true,
				Will: &mqtt.Will{Topic: topic},
			})
		}
		if first := observer.Message(); string(first.Topic) != "plant/gone" {
			t.Errorf("the will on %s is published", first.Topic)
		}
		if n := b.Broker().Stats().Dropped[broker.DropUnauthorized]; n != 2 {
			t.Errorf("%d wills are counted as dropped, want 2", n)
		}
	}
}

func TestSQLiteReadsDoubleQuotesAsForGoAuth(t *testing.T) {
	t.Parallel()
	b := migrateGoAuth(t, sqlOptions+
		`sqlite_userquery SELECT hash FROM active WHERE name = ? AND date("now") > "2000"`,
		map[string]string{"users.sql": userRow("ann", pbkdf2Hash) + userRow("bob", pbkdf2Hash) +
			`CREATE VIEW active AS SELECT * FROM users WHERE "name" <> "bob";`})
	b.connect("1", "ann", "pw", 0)
	b.connect("2", "bob", "pw", mqtt.NotAuthorized)
}
