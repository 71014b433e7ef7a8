// Package firmware sends firmware from MinIO to a device, by presigned URL and by file stream. It
// uses the built broker and the aws CLI. It has only tests.
package firmware
