package lockd

// These functions stand in for the package slices, and for min and max, which need Go 1.21.

func min[T ~int | ~int64](a, b T) T {
	if a < b {
		return a
	}
	return b
}

func max[T ~int | ~int64](a, b T) T {
	if a > b {
		return a
	}
	return b
}

func contains[T comparable](list []T, value T) bool {
	return some(list, func(each T) bool { return each == value })
}

func some[T any](list []T, matches func(T) bool) bool {
	for _, each := range list {
		if matches(each) {
			return true
		}
	}
	return false
}

// filter returns a new list, so a loop over the old one can continue.
func filter[T any](list []T, matches func(T) bool) (kept []T) {
	for _, each := range list {
		if matches(each) {
			kept = append(kept, each)
		}
	}
	return kept
}
