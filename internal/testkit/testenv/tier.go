package testenv

// Size returns how much a test does in the tier that runs, for example its number of seeds.
func Size[T any](quick, full T) T {
	if Full {
		return full
	}
	return quick
}

// Sample is Size for simulations and for tests that try every fault. They take about 15 times as
// long with the race detector, so they have the small size there, too. `make fullsize` runs the
// packages that call Sample without it.
func Sample[T any](small, full T) T {
	if race {
		return small
	}
	return Size(small, full)
}

// Race reports whether the race detector is on. It slows tests down, and makes pools forget.
const Race = race
