package registry

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// Level says which earlier versions a new one must get along with, and in which direction.
type Level string

// DefaultLevel holds where no config names one.
const DefaultLevel Level = "BACKWARD"

var levels = []Level{
	"NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE",
}

// backward reports whether a new version must read what earlier ones have written.
func (l Level) backward() bool { return l != "NONE" && !strings.HasPrefix(string(l), "FORWARD") }

// forward reports whether earlier versions must read what a new one writes.
func (l Level) forward() bool { return l != "NONE" && !strings.HasPrefix(string(l), "BACKWARD") }

// transitive reports whether all earlier versions count, and not only the latest.
func (l Level) transitive() bool { return strings.HasSuffix(string(l), "_TRANSITIVE") }

// The values of compatibilityPolicy.
const (
	strictPolicy  = "STRICT"
	lenientPolicy = "LENIENT"
)

// Config has the settings of a scope. A field that is empty is inherited.
type Config struct {
	Level  Level  `json:"compatibilityLevel,omitempty"`
	Policy string `json:"compatibilityPolicy,omitempty"`
	// Normalize is stored and served. Schemas are compared in their normal form whatever it says.
	Normalize *bool `json:"normalize,omitempty"`

	// foreign has the other fields of the record. They are written again with each change, for the way back.
	foreign map[string]json.RawMessage
}

// or returns c with its empty fields taken from another.
func (c Config) or(other Config) Config {
	c.Level = cmp.Or(c.Level, other.Level)
	c.Policy = cmp.Or(c.Policy, other.Policy)
	c.Normalize = cmp.Or(c.Normalize, other.Normalize)
	return c
}

// ConfigUpdate is the body of a request that sets a config, and of its answer. The level has another name here.
type ConfigUpdate struct {
	Level     Level  `json:"compatibility,omitempty"`
	Policy    string `json:"compatibilityPolicy,omitempty"`
	Normalize *bool  `json:"normalize,omitempty"`
}

// ParseConfigUpdate reads the body of a request. It refuses a setting that would have no effect here.
func ParseConfigUpdate(body []byte) (ConfigUpdate, error) {
	var u ConfigUpdate
	var fields map[string]json.RawMessage
	if err := cmp.Or(decodeBody(body, &u), decodeBody(body, &fields)); err != nil {
		return u, err
	}
	for _, name := range []string{"compatibility", "compatibilityPolicy", "normalize"} {
		delete(fields, name)
	}
	u.Level = Level(strings.ToUpper(string(u.Level)))
	u.Policy = strings.ToUpper(u.Policy)
	switch unknown := inEffect(fields); {
	case len(unknown) > 0:
		return u, Refuse(InvalidConfig, "this registry has no setting %.60q; it has compatibility, "+
			"compatibilityPolicy and normalize", unknown[0])
	case u == ConfigUpdate{} || u.Level != "" && !slices.Contains(levels, u.Level):
		return u, Refuse(InvalidConfig, "Invalid compatibility level %.40q; it must be one of %v", u.Level, levels)
	case u.Policy != "" && u.Policy != strictPolicy && u.Policy != lenientPolicy:
		return u, Refuse(InvalidConfig, "compatibilityPolicy is %.40q, and must be STRICT or LENIENT", u.Policy)
	}
	return u, nil
}

// inEffect returns the names of the fields that ask for something, in order.
func inEffect(fields map[string]json.RawMessage) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(fields)), func(name string) bool {
		return slices.Contains([]string{"null", "false", `""`}, string(fields[name]))
	})
}

// Config returns the config that is in force in a scope.
func (s *State) Config(scope string) Config {
	var c Config
	for _, from := range scopesOf(scope) {
		own, _ := s.configs.Get(from)
		c = c.or(own)
	}
	return c.or(Config{Level: DefaultLevel})
}

// OwnConfig returns the config that is set for a subject itself. A context always has one.
func (s *State) OwnConfig(scope string) (Config, error) {
	if IsContext(scope) {
		return s.Config(scope), nil
	}
	c, ok := s.configs.Get(scope)
	if !ok {
		return c, Refuse(ConfigNotSet, "Subject '%s' does not have subject-level compatibility configured", scope)
	}
	return c, nil
}

// SetConfig decides on a change of the settings that the update names. The others stay.
func (s *State) SetConfig(scope string, u ConfigUpdate) ([]Record, error) {
	if err := cmp.Or(s.checkSetting(scope), s.checkWritable(scope)); err != nil {
		return nil, err
	}
	old, _ := s.configs.Get(scope)
	fields := map[string]json.RawMessage{}
	maps.Copy(fields, old.foreign)
	changed := Config{Level: u.Level, Policy: u.Policy, Normalize: u.Normalize}.or(old)
	if err := json.Unmarshal(encode(changed), &fields); err != nil {
		return nil, err
	}
	if scope != "" {
		fields["subject"] = encode(scope)
	}
	return []Record{recordOf(key{Type: configRecord, Subject: scope}, fields)}, nil
}

// DeleteConfig decides to let a scope inherit its config again. It also returns the config that was in force.
func (s *State) DeleteConfig(scope string) (Config, []Record, error) {
	if _, ok := s.configs.Get(scope); ok {
		return s.Config(scope), s.tombstones(key{Type: configRecord, Subject: scope}), s.checkWritable(scope)
	}
	if !IsContext(scope) {
		return Config{}, nil, noSubject(scope)
	}
	return s.Config(scope), nil, nil
}

func (s *State) replayConfig(scope string, encoded []byte) *Trouble {
	if _, had := s.configs.Delete(scope); had {
		s.uncountSetting(configRecord, scope)
	}
	if len(encoded) == 0 {
		return nil
	}
	var c Config
	if err := cmp.Or(json.Unmarshal(encoded, &c), json.Unmarshal(encoded, &c.foreign)); err != nil {
		return trouble(UnknownRecord, "the config of %.200s: %v", describe(scope), err)
	}
	for _, name := range []string{"subject", "compatibilityLevel", "compatibilityPolicy", "normalize"} {
		delete(c.foreign, name)
	}
	ignored := inEffect(c.foreign)
	if c.Level != "" && !slices.Contains(levels, c.Level) {
		ignored = append(ignored, "compatibilityLevel")
		c.Level = ""
	}
	s.configs.Set(scope, c)
	s.countSetting(configRecord, scope)
	if len(ignored) > 0 {
		return trouble(IgnoredSetting, "the config of %.200s has %.200q", describe(scope), strings.Join(ignored, ", "))
	}
	return nil
}
