// Package alerts tests that problems of the built broker reach a webhook in Node.js. A problem is
// resolved only after a minute, so the tests belong to the long tier.
package alerts
