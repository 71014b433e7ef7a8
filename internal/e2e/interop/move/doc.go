// Package move tests the move of a running fleet from AWS IoT Core, for which a second Unio stands
// in. The tests need the build tag e2e.
package move
