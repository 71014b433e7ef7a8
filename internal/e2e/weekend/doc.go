// Package weekend plays a weekend without a link: a site's broker queues readings, and its bridge
// brings them to a hub over a slow link that drops. The gate has a small size and a Unio as the
// hub. `make fullsize` has 200,000 messages, and a Mosquitto, too.
package weekend
