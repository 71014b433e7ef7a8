package goauth

import "strconv"

func (c *converter) redis(asked checks) backend {
	if c.take("redis_mode") == "cluster" {
		c.fail("redis_mode", "Unio cannot use Redis Cluster")
	}
	number, err := strconv.Atoi(c.take("redis_db"))
	if err != nil {
		number = 1 // go-auth's manual names database 2 as the default, but its source has 1.
	}
	b := backend{link: "redis", lines: []Line{
		{
			Option: "auth_redis_url",
			Value:  "redis://" + c.address("redis", "6379") + "/" + strconv.Itoa(number),
		},
		c.secret("auth_redis_password_file", c.take("redis_password")),
		{Option: "auth_redis_layout", Value: "go-auth"},
	}}
	check := func(name string) Line { return Line{Option: "auth_redis_check", Value: name} }
	if asked.user {
		hash := Line{Option: "auth_redis_hash", Value: string(c.hasher("redis"))}
		b.login = []Line{check("user"), hash}
	}
	if !c.isTrue("redis_disable_superuser") && asked.superuser {
		b.rights = append(b.rights, check("superuser"))
	}
	if asked.acl {
		b.rights = append(b.rights, check("acl"))
	}
	return b
}
