package config

import (
	"net/url"
	"strings"
)

// S3 describes the S3-compatible store that has the files of jobs and file streams.
type S3 struct {
	// Endpoint is the store's URL; empty: there is no store.
	Endpoint string
	// DeviceEndpoint replaces Endpoint in presigned URLs, unless it is empty.
	DeviceEndpoint string
	// Region is the region in signatures; empty for us-east-1.
	Region string
	// KeyFile has the access key, as ID:SECRET.
	KeyFile string
	// TenantFolder is BUCKET or BUCKET/FOLDER. Each tenant may read the folder with its name in it.
	// If it is empty, tenants may read nothing.
	TenantFolder string
}

// s3Options are the options of the store for the files of things.
var s3Options = []Option{
	s3URL("things_s3_device_endpoint", "The URL at which devices reach the store, for presigned "+
		"URLs. Default: things_s3_endpoint.",
		func(c *Config) *string { return &c.ThingsS3.DeviceEndpoint }),
	s3URL("things_s3_endpoint", "The URL of an S3-compatible store with job documents and "+
		"firmware, such as https://minio.plant:9000. See docs/things-jobs.md.",
		func(c *Config) *string { return &c.ThingsS3.Endpoint }),
	brokerText("things_s3_key_file", "A file with the access key for the store, as one line "+
		"ID:SECRET. The key needs only the right to read objects.",
		func(c *Config) *string { return &c.ThingsS3.KeyFile }),
	brokerText("things_s3_region", "The region of the store. Default: us-east-1.",
		func(c *Config) *string { return &c.ThingsS3.Region }),
	{
		Name: "things_s3_tenant_folder", Kind: Text,
		Doc: "A bucket, or BUCKET/FOLDER, that has a folder for each tenant with the tenant's " +
			"name. A tenant can use only the objects in its folder. Without this option, tenants " +
			"cannot use the store.",
		set: func(t *target, v value) error {
			folder := strings.Trim(v.text, "/")
			if folder == "" || strings.Contains(folder, ":/") {
				return expected("BUCKET or BUCKET/FOLDER")
			}
			return setOnce(&t.cfg.ThingsS3.TenantFolder, folder)
		},
	},
}

// s3URL returns an option whose value is the URL of a store.
func s3URL(name, doc string, field func(*Config) *string) Option {
	return Option{Name: name, Kind: Text, Doc: doc, set: func(t *target, v value) error {
		text := strings.TrimSuffix(v.text, "/")
		u, err := url.Parse(text)
		if err != nil || u.Host == "" || text != "http://"+u.Host && text != "https://"+u.Host {
			return expected("http://HOST[:PORT] or https://HOST[:PORT], without a path")
		}
		return setOnce(field(t.cfg), text)
	}}
}

// checkS3 finds options of the store that need each other.
func (p *parser) checkS3(cfg *Config) {
	const endpoint = "things_s3_endpoint"
	s := cfg.ThingsS3
	switch {
	case s.Endpoint != "" && (s.KeyFile == "" || !cfg.Things):
		p.failAt(cfg.Origin(endpoint, -1), endpoint,
			expected("things_s3_key_file and 'things true' as well"))
	case s.Endpoint == "" && s != S3{}:
		for _, o := range s3Options {
			if at := cfg.Origin(o.Name, -1); at.Line > 0 {
				p.failAt(at, o.Name, expected(endpoint+" as well"))
			}
		}
	}
}
