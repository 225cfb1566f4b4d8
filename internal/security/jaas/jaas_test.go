package jaas

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const secret = "hunter2"

func TestEntriesAreReadAsPeopleWriteThem(t *testing.T) {
	want := Module{Class: "a.B", Options: map[string]string{"username": "ann", "password": secret}}
	for _, text := range []string{
		`a.B required username="ann" password="hunter2";`,
		`a.B REQUIRED username = 'ann' password=hunter2`,
		`"a.B sufficient username=ann password='hunt\145r2';"`,
		"KafkaClient {\r\n // who\n a.B optional /* ; */ username=\"ann\"\n\"password\"=\"hunter2\";\n};",
	} {
		if got, err := ParseEntry(text); err != nil || got.Name() != "B" || !cmp.Equal(got, want) {
			t.Errorf("%s: %v %v, %v", text, got, got.Options, err)
		}
	}
}

func TestBadTextIsExplainedAndNotQuoted(t *testing.T) {
	for text, want := range map[string]string{
		``:                                   "must begin with the class",
		`a.B password="hunter2";`:            "the word required",
		`a.B required password="hunter2;`:    "option 1 has a quote that is not closed",
		`a.B required password=“hunter2”;`:   "typographic",
		"a.B\u00a0required x=hunter2;":       "no-break space",
		`a.B required password=;`:            "has no value",
		`a.B required password="a"hunter2";`: "what follows option 1",
		`a.B required; a.C required;`:        "one login module",
		`S { a.B required x=hunter2;`:        "must end with }",
	} {
		if _, err := ParseEntry(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("entry %s: %v, want %q", text, err, want)
		}
	}
	for text, want := range map[string]string{
		`a.B required x=hunter2;`:               "line 1: a section must begin",
		"S {\na.B required x=\"hunter2\"\n};":   "line 3: what follows option 1",
		"S { a.B required; };\nS { };":          "line 2: an earlier section",
		"S {\u00a0a.B required x=hunter2; };":   "no-break space",
		"S { a.B required x=hunter2;":           "does not end",
		"S { a.B required; }; /* hunter2 S {};": "a section must begin",
	} {
		if _, err := ParseFile(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("file %s: %v, want %q", text, err, want)
		}
	}
}

func TestAFileHasSectionsOfSeveralModules(t *testing.T) {
	got, err := ParseFile(`/* servers */ sasl_ssl.KafkaServer {
		a.B required user_ann@example.com="1" "user_b c"="2";
		a.C required useKeyTab=true;
	};
	"Client" { };`)
	want := map[string][]Module{
		"sasl_ssl.KafkaServer": {
			{"a.B", map[string]string{"user_ann@example.com": "1", "user_b c": "2"}},
			{"a.C", map[string]string{"useKeyTab": "true"}},
		},
		"Client": nil,
	}
	if err != nil || !cmp.Equal(got, want) {
		t.Errorf("%v, %v", got, err)
	}
}

func TestAModulePrintsNoOption(t *testing.T) {
	m := map[string]Module{"PLAIN": {Class: "a.B", Options: map[string]string{"password": secret}}}
	if text := fmt.Sprintf("%v %+v %#v %s", m, m, m, m); strings.Contains(text, secret) || !strings.Contains(text, "a.B") {
		t.Error(text)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(`a.B required x="1\101\"" /* c */ y=2;`, `pa"ss\`)
	f.Add(`"KafkaClient { a optional x='1' };"`, "ü\n")
	f.Fuzz(func(t *testing.T, text, password string) {
		if m, err := ParseEntry(text); err == nil && (m.Class == "" || m.Options == nil) {
			t.Fatalf("%q: %v", text, m)
		}
		if sections, err := ParseFile(text); (err == nil) == (sections == nil) {
			t.Fatalf("%q: %v, %v", text, sections, err)
		}
		entry := `a.B required password="` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(password) + `";`
		m, err := ParseEntry(entry)
		file, fileErr := ParseFile("S {" + entry + "};")
		if err != nil || fileErr != nil || m.Options["password"] != password || file["S"][0].Options["password"] != password {
			t.Fatalf("the password %q comes back as %q, %v, %v", password, m.Options["password"], err, fileErr)
		}
	})
}
