package jaas

import "strings"

// FileProperty is the system property that tells Java its JAAS file.
const FileProperty = "java.security.auth.login.config"

// OptionVariables are the variables whose options reach the JVM of Kafka's scripts. The first wins.
var OptionVariables = []string{"KAFKA_OPTS", "EXTRA_ARGS", "JAVA_TOOL_OPTIONS"}

// SystemProperty returns the value that -DNAME=VALUE gives a property, and the variable that has this option. Both
// are "" if none has it.
func SystemProperty(getenv func(string) string, name string) (value, variable string) {
	for _, variable := range OptionVariables {
		for option := range strings.FieldsSeq(getenv(variable)) {
			if rest, ok := strings.CutPrefix(strings.Trim(option, `"'`), "-D"+name+"="); ok {
				value = strings.Trim(rest, `"'`)
			}
		}
		if value != "" {
			return value, variable
		}
	}
	return "", ""
}

// FileOf returns the path of the JAAS file that the environment names, and the variable that does so.
func FileOf(getenv func(string) string) (path, variable string) {
	path, variable = SystemProperty(getenv, FileProperty)
	path = strings.Trim(strings.TrimPrefix(path, "="), `"'`) // a second equals sign tells Java to read no other file
	return strings.TrimPrefix(path, "file:"), variable
}

// HasSystemProperty reports whether a value has ${...}. In a JAAS file, Java puts a system property there.
func (m Module) HasSystemProperty() bool {
	for _, value := range m.Options {
		if _, after, opens := strings.Cut(value, "${"); opens && strings.Contains(after, "}") {
			return true
		}
	}
	return false
}

// Quote writes the name or the value of an option so that ParseEntry reads it back.
func Quote(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(text) + `"`
}
