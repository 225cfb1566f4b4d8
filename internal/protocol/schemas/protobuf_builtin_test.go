package schemas

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write builtin_names.txt")

// wellKnownFiles are the files of Protobuf itself that define the types of fields and the targets of options.
var wellKnownFiles = []string{
	"any", "api", "descriptor", "duration", "empty", "field_mask", "source_context", "struct", "timestamp", "type", "wrappers",
}

func TestBuiltInNamesAreThoseOfTheBuiltInFiles(t *testing.T) {
	var files []string
	for _, file := range wellKnownFiles {
		files = append(files, "google/protobuf/"+file+".proto")
	}
	for line := range strings.Lines(imports) {
		if file, isName := strings.CutPrefix(line, "-- "); isName {
			files = append(files, strings.TrimSuffix(file, " --\n"))
		}
	}
	compiled, err := newProtobufCompiler(nil).importAll(files)
	if err != nil {
		t.Fatal(err)
	}
	fileOf := map[string]string{}
	for _, file := range slices.Backward(compiled) {
		for name := range namesIn(file) {
			fileOf[name] = file.Path()
		}
	}
	var want strings.Builder
	want.WriteString("# Written by \"make docs\".\n")
	for _, name := range sortedKeys(fileOf) {
		want.WriteString(name + " " + fileOf[name] + "\n")
	}
	if *update {
		if err := os.WriteFile("builtin_names.txt", []byte(want.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if builtInNames != want.String() {
		t.Error(`builtin_names.txt is out of date; run "make docs"`)
	}
}
