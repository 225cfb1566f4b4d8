package change

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEveryListOfTopicsGetsADirectoryOfItsOwn(t *testing.T) {
	parent, many := t.TempDir(), strings.Repeat("shop.events,", 30)
	for _, topics := range []string{"orders", many + "a", many + "b", strings.Repeat("x", 248), strings.Repeat("x", 249)} {
		dir := defaultDir("cutover", topics)
		if err := os.Mkdir(filepath.Join(parent, dir), 0o700); err != nil || !strings.HasPrefix(dir, "change-cutover-"+topics[:6]) {
			t.Errorf("%s: %v", dir, err)
		}
	}
	if got := defaultDir("cutover", "a,b"); got != "change-cutover-a,b" {
		t.Errorf("a short name became %s", got)
	}
}
