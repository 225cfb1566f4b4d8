package types

import (
	"bytes"
	"crypto/rand"
	"strings"
	"testing"
)

func TestUUIDRoundTrip(t *testing.T) {
	for range 1000 {
		u, err := NewUUID(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		got, err := ParseUUID(u.String())
		if err != nil || got != u {
			t.Fatalf("ParseUUID(%q) = %v, %v", u, got, err)
		}
		if strings.HasPrefix(u.String(), "-") {
			t.Fatalf("%q would be read as a flag", u)
		}
	}
}

func TestUUIDRejects(t *testing.T) {
	for _, s := range []string{"", "x", "AAAAAAAAAAAAAAAAAAAAAA!", strings.Repeat("A", 24)} {
		if u, err := ParseUUID(s); err == nil {
			t.Errorf("ParseUUID(%q) = %v, want an error", s, u)
		}
	}
	if _, err := NewUUID(bytes.NewReader(make([]byte, 1600))); err != nil {
		t.Errorf("version bits keep an all-zero draw from being reserved: %v", err)
	}
	if _, err := NewUUID(bytes.NewReader(nil)); err == nil {
		t.Error("an empty source gave an id")
	}
}

func TestReservedUUIDs(t *testing.T) {
	for _, u := range []UUID{ZeroUUID, MetadataTopicID, LostDir} {
		if !u.Reserved() {
			t.Errorf("%v is not reserved", u)
		}
	}
	if got := MetadataTopicID.String(); got != "AAAAAAAAAAAAAAAAAAAAAQ" {
		t.Errorf("metadata topic id prints %s", got)
	}
}

func TestMayBeTellsADamagedIDFromAnotherOne(t *testing.T) {
	id := UUID{0x40, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15}
	for bit := range 8 * len(id) {
		damaged := id
		damaged[bit/8] ^= 1 << (bit % 8)
		if !id.MayBe(damaged) || !damaged.MayBe(id) {
			t.Errorf("%v is not taken for a damaged copy of %v", damaged, id)
		}
	}
	if !id.MayBe(UUID{}) || !(UUID{}).MayBe(id) {
		t.Error("an unknown id may be any")
	}
	halfOther := id
	copy(halfOther[:], "another")
	if id.MayBe(halfOther) || (UUID{15: 1}).MayBe(UUID{15: 2}) {
		t.Error("another id is taken for a damaged copy")
	}
}
