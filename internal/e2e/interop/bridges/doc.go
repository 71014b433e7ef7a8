// Package bridges tests bridges between the built broker and Debian's Mosquitto, with real networks
// that fail and processes that are killed. It has only tests.
package bridges
