package app

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestOnlyMissingDataIsNull(t *testing.T) {
	got, err := json.Marshal([]Data{nil, {}, Data("ä"), {0xff, 0}})
	if want := `[null,"","ä",{"base64":"/wA="}]`; err != nil || string(got) != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}

func TestClientsCannotControlTheTerminal(t *testing.T) {
	const name, shown = "ä\x1b[2J\r\u009b\nLOST\u202e", `ä\x1b[2J\x0d\x9b\nLOST\u202e`
	var out strings.Builder
	a := &App{Out: &out, Err: &out}
	table := NewTable("GROUP")
	table.Row(name)
	a.Print(table)
	a.Printf("%s\n", name)
	a.Note("%s", name)
	a.Report(Failed("%s", name))
	if err := a.EmitLine("\u009b\u202e"); err != nil {
		t.Fatal(err)
	}
	if want := "GROUP\n" + strings.Repeat(shown+"\n", 3) + "tidemark: " + shown + "\n" + `"\u009b\u202e"` + "\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
