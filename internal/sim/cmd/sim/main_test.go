package main

import (
	"strings"
	"testing"
)

func TestASearchNeedsAJob(t *testing.T) {
	err := start(t.Context(), []string{"search", "-jobs", "0", "-player", "unused"})
	if err == nil || !strings.Contains(err.Error(), "must be at least 1") {
		t.Errorf("got %v", err)
	}
}
