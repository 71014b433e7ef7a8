package sql

import (
	"context"

	"github.com/uniomq/unio/internal/flow/sink"
)

// Products describes the keys.
func Products() []sink.Product {
	product := func(name string, schemes ...string) sink.Product {
		return sink.Product{
			Name: name, Type: "sql", Schemes: schemes,
			Connector: []sink.ProductKey{
				sink.Required("url", "URL", schemes[0]+"://user@host/database"),
				sink.PasswordKey, sink.TLSKey, sink.CAKey,
			},
			Action: []sink.ProductKey{
				sink.Required("statement", "INSERT statement",
					"INSERT INTO readings (id, temp) VALUES (${id}, ${temp})").WithSyntax("sql"),
			},
		}
	}
	return []sink.Product{
		product("PostgreSQL", "postgres", "postgresql"),
		product("MySQL or MariaDB", "mysql", "mariadb"),
	}
}

// Ping implements sink.Pinger.
func (c *connector) Ping(ctx context.Context) (bool, error) {
	return true, c.db.PingContext(ctx)
}
