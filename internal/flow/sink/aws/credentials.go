package aws

import (
	"cmp"
	"context"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/uniomq/unio/internal/flow/sink"
)

// identity are the keys of a connector that say whose credentials it uses.
type identity struct {
	Key         string `toml:"access_key_id"`
	Credentials string `toml:"credentials"`
	Profile     string `toml:"profile"`
	TokenFile   string `toml:"web_identity_token_file"`
	Role        string `toml:"role_arn"`
	ExternalID  string `toml:"external_id"`
}

// provider returns where the credentials come from, or nil after a mistake. It connects to nothing.
func (o *identity) provider(t sink.Table, region string) aws.CredentialsProvider {
	secret, session := t.Secret("secret_access_key"), t.Secret("session_token")
	keys := credentials.NewStaticCredentialsProvider(o.Key, secret, session)
	if !o.check(t, secret, session) {
		return nil
	}
	if o.Key != "" && o.Role == "" {
		return keys
	}
	early := func(c *aws.CredentialsCacheOptions) { c.ExpiryWindow = time.Minute }
	options := []func(*config.LoadOptions) error{
		config.WithRegion(region), config.WithSharedConfigProfile(o.Profile),
		config.WithCredentialsCacheOptions(early),
	}
	switch {
	case o.Key != "":
		options = append(options, config.WithCredentialsProvider(keys))
	case o.TokenFile != "":
		options = append(options, config.WithCredentialsProvider(aws.AnonymousCredentials{}))
	case o.Credentials == "": // a profile without credentials must not become the instance's role
		options = append(options, config.WithEC2IMDSClientEnableState(imds.ClientDisabled))
	}
	cfg, err := config.LoadDefaultConfig(context.Background(), options...)
	if err != nil {
		t.Wrong("profile", "the configuration of AWS: %v", err)
		return nil
	}
	const name = "unio" // of the session
	switch client := sts.NewFromConfig(cfg); {
	case o.TokenFile != "":
		return aws.NewCredentialsCache(stscreds.NewWebIdentityRoleProvider(client, o.Role,
			stscreds.IdentityTokenFile(o.TokenFile),
			func(w *stscreds.WebIdentityRoleOptions) { w.RoleSessionName = name }), early)
	case o.Role != "":
		return aws.NewCredentialsCache(stscreds.NewAssumeRoleProvider(client, o.Role,
			func(a *stscreds.AssumeRoleOptions) {
				if a.RoleSessionName = name; o.ExternalID != "" {
					a.ExternalID = &o.ExternalID
				}
			}), early)
	}
	return cfg.Credentials
}

func (o *identity) check(t sink.Table, secret, session string) bool {
	sources := 0
	for _, s := range []string{o.Key + secret + session, o.Credentials + o.Profile, o.TokenFile} {
		sources += min(len(s), 1)
	}
	switch {
	case t.Reach().Confined && cmp.Or(o.Credentials, o.Profile, o.TokenFile, o.Role) != "":
		t.Wrong("access_key_id", "expected a key: only a connector in flow_file may use profiles "+
			"and roles")
	case sources != 1 || (o.Key == "") != (secret == "") || o.Key == "" && session != "":
		t.Wrong("access_key_id", "expected one of: access_key_id and the secret secret_access_key; "+
			`profile; web_identity_token_file; credentials = "default"`)
	case o.Credentials != "" && o.Credentials != "default":
		t.Wrong("credentials", `expected "default", not %q`, o.Credentials)
	case o.Role == "" && o.TokenFile+o.ExternalID != "":
		t.Wrong("role_arn", "expected the role for web_identity_token_file or external_id")
	case o.TokenFile != "" && o.ExternalID != "":
		t.Wrong("external_id", "expected none with web_identity_token_file")
	default:
		return t.Uses("web_identity_token_file", o.TokenFile)
	}
	return false
}
