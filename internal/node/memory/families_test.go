package memory

import (
	"maps"
	"strings"
	"testing"
)

func TestNamesThatAProgramMakesUpAreOneFamily(t *testing.T) {
	got := Families{}
	for _, name := range []string{
		"console-consumer-17", "console-consumer-90211", "job1", "job22", "k8s-sink-0-1", "k8s-sink-7-2", "billing-2",
		"ab129034-1b2c-4d5e-8f90-a1b2c3d4e5f6", "0c129e3f-1b2c-4d5e-8f90-a1b2c3d4e5f6", "x7kq2z",
	} {
		one := Families{}
		one.Add(name, 10)
		got.Merge(one)
	}
	want := Families{
		"console-consumer-*": {"console-consumer-*", 2, 20}, "job*": {"job*", 2, 20}, "k8s-sink-*": {"k8s-sink-*", 2, 20},
		"billing-*": {"billing-2", 1, 10}, "*": {"*", 3, 30},
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func FuzzAFamilyIsAPrefix(f *testing.F) {
	f.Add("sink-0-1")
	f.Fuzz(func(t *testing.T, name string) {
		if family := familyOf(name); !strings.HasPrefix(name, strings.TrimSuffix(family, wildcard)) {
			t.Errorf("%q belongs to %q", name, family)
		}
	})
}
