package config

import "testing"

func TestAURLIsShownWithoutItsSecrets(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"http://localhost:4318/v1":             "http://localhost:4318/v1",
		"HTTPS://ann:p@ss@h/a@b":               "HTTPS://xxxxx@h/a@b",
		"https://token@h?key=k&token":          "https://xxxxx@h?key=xxxxx&xxxxx",
		"postgres://ann@h:1/db?sslmode=prefer": "postgres://ann@h:1/db?sslmode=prefer",
		"postgres://ann:p@h?sslpassword=p&a=b": "postgres://ann:xxxxx@h?sslpassword=xxxxx&a=b",
		"/mqtt?token=t":                        "/mqtt?token=xxxxx",
	} {
		if got := redact("auth_http_url", text); got != want {
			t.Errorf("%s is shown as %s", text, got)
		}
	}
}
