package timeline

// Add changes a counter. One that reaches 0 is removed.
func Add[K comparable](m Map[K, int], offset int64, k K, by int) {
	n, _ := m.Get(k, Latest)
	if n += by; n == 0 {
		m.Delete(offset, k)
	} else {
		m.Set(offset, k, n)
	}
}
