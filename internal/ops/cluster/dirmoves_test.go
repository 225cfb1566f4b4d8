package cluster

import "testing"

func TestADirectoryIsFoundByItsRelativeName(t *testing.T) {
	dirs := []Dir{{Broker: 2, Path: "/srv/one"}, {Broker: 1, Path: "/srv/one"}, {Broker: 1, Path: "/a/data"}, {Broker: 1, Path: "/b/data"}}
	for name, want := range map[string]int{"/srv/one/": 1, "./one": 1, "../b/data": 3, "data": -1, "/one": -1, "ne": -1, "": -1} {
		if got := IndexOfDir(dirs, 1, name); got != want {
			t.Errorf("%q: %d, want %d", name, got, want)
		}
	}
}
