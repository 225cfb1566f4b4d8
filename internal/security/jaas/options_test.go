package jaas

import (
	"strings"
	"testing"
)

func TestTheFileIsFoundAmongTheOptionsForJava(t *testing.T) {
	const option = "-D" + FileProperty + "="
	for _, c := range []struct{ kafka, java, want string }{
		{"-Xmx1G " + option + "/a -Dother=1", option + "/b", "/a"},
		{option + "/old " + option + "=/a", "", "/a"},
		{`"` + option + `file:/a"`, "", "/a"},
		{"-Xmx1G", option + "'/b'", "/b"},
		{"-D" + FileProperty + ".other=/a", "", ""},
	} {
		env := map[string]string{"KAFKA_OPTS": c.kafka, "JAVA_TOOL_OPTIONS": c.java}
		if got, _ := FileOf(func(name string) string { return env[name] }); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

// FuzzOptions: a path is a part of the options, and what Quote writes is read back.
func FuzzOptions(f *testing.F) {
	f.Add("-D" + FileProperty + `=="file:/a"`)
	f.Add("a\\1\"; b=\n/* ü")
	f.Fuzz(func(t *testing.T, text string) {
		if path, _ := FileOf(func(string) string { return text }); !strings.Contains(text, path) {
			t.Errorf("the path %q", path)
		}
		name := "user_" + text
		m, err := ParseEntry("x required " + Quote(name) + "=" + Quote(text) + ";")
		if err != nil || len(m.Options) != 1 || m.Options[name] != text {
			t.Errorf("%q, %v", m.Options, err)
		}
	})
}
