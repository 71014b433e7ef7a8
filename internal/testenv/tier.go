package testenv

// Size returns how much a test does in the tier that runs, for example its number of seeds.
func Size[T any](quick, full T) T {
	if Full {
		return full
	}
	return quick
}
