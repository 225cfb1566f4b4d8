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

// maxOptionsBytes limits the record of a config that gets options.
const maxOptionsBytes = 64 << 10

// Options are the settings that a scope does not inherit one by one. As in Confluent's registry, those of the nearest
// scope that has a config apply.
type Options struct {
	// Alias is the subject for which the name of this subject stands. It is never inherited.
	Alias string `json:"alias,omitempty"`
	// Group names a property of the metadata. A new version is compared only with those that have its value there.
	Group string `json:"compatibilityGroup,omitempty"`
	// The defaults and the overrides are merged into the metadata and the rules of each new version.
	DefaultMetadata  *Metadata `json:"defaultMetadata,omitempty"`
	OverrideMetadata *Metadata `json:"overrideMetadata,omitempty"`
	DefaultRuleSet   *RuleSet  `json:"defaultRuleSet,omitempty"`
	OverrideRuleSet  *RuleSet  `json:"overrideRuleSet,omitempty"`
}

// SizeBytes returns what the options count for in the limits of the registry. It is 0 if none is set.
func (o Options) SizeBytes() int { return len(encode(o)) - len("{}") }

func (o Options) changesContracts() bool {
	return cmp.Or(o.DefaultMetadata, o.OverrideMetadata) != nil || cmp.Or(o.DefaultRuleSet, o.OverrideRuleSet) != nil
}

// settingNames are the fields that are obeyed, apart from the level, which has two names.
var settingNames = []string{
	"compatibilityPolicy", "normalize", "alias", "compatibilityGroup", "defaultMetadata", "overrideMetadata",
	"defaultRuleSet", "overrideRuleSet",
}

// Config has the settings of a scope. A level, a policy or a Normalize that is empty is inherited.
type Config struct {
	Level  Level  `json:"compatibilityLevel,omitempty"`
	Policy string `json:"compatibilityPolicy,omitempty"`
	// Normalize is stored and served. Schemas are compared in their normal form whatever it says.
	Normalize *bool `json:"normalize,omitempty"`
	Options

	// foreign has the other fields of the record. They are written again with each change, for the way back.
	foreign map[string]json.RawMessage
}

// or returns c with the settings that it inherits from another config.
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
	Options
	// Confluent's further checks of new schemas can only be turned off. That is stored for the way back.
	ValidateFields     *bool `json:"validateFields,omitempty"`
	ValidateNewSchemas *bool `json:"validateNewSchemas,omitempty"`
	ValidateRules      *bool `json:"validateRules,omitempty"`

	// Removed are the settings that the request sets to null or "", under their names in a Config.
	Removed []string `json:"-"`
}

// alwaysOff are the fields that are accepted only as false.
var alwaysOff = []string{"validateFields", "validateNewSchemas", "validateRules"}

// ParseConfigUpdate reads the body of a request. It refuses a setting that would have no effect here.
func ParseConfigUpdate(body []byte) (ConfigUpdate, error) {
	var u ConfigUpdate
	var fields map[string]json.RawMessage
	if err := cmp.Or(decodeBody(body, &u), decodeBody(body, &fields)); err != nil {
		return u, err
	}
	u.Level = Level(strings.ToUpper(string(u.Level)))
	u.Policy = strings.ToUpper(u.Policy)
	if string(fields["compatibility"]) == "null" {
		u.Removed = append(u.Removed, "compatibilityLevel")
	}
	delete(fields, "compatibility")
	for _, name := range settingNames {
		if value := string(fields[name]); value == "null" || value == `""` {
			u.Removed = append(u.Removed, name)
		}
		delete(fields, name)
	}
	asksNothing := len(u.Removed) == 0 && string(encode(u)) == "{}"
	switch unknown := inEffect(fields); {
	case len(unknown) > 0 && slices.Contains(alwaysOff, unknown[0]):
		return u, Refuse(InvalidConfig, "%s can only be false, because this registry does not make those checks", unknown[0])
	case len(unknown) > 0:
		return u, Refuse(InvalidConfig, "this registry has no setting %.60q; it has compatibility, %s",
			unknown[0], strings.Join(settingNames, ", "))
	case asksNothing || u.Level != "" && !slices.Contains(levels, u.Level):
		return u, Refuse(InvalidConfig, "Invalid compatibility level %.40q; it must be one of %v", u.Level, levels)
	case u.Policy != "" && u.Policy != strictPolicy && u.Policy != lenientPolicy:
		return u, Refuse(InvalidConfig, "compatibilityPolicy is %.40q, and must be STRICT or LENIENT", u.Policy)
	case u.Alias != "":
		return u, checkSubject(u.Alias)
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
	c := Config{Level: DefaultLevel}
	scopes := scopesOf(scope)
	for _, from := range slices.Backward(scopes[:]) {
		if nearer, ok := s.configs.Get(from); ok {
			c = nearer.or(c)
		}
	}
	if s.Target(scope) == scope {
		c.Alias = ""
	}
	return c
}

// OwnConfig returns the config that is set for a scope itself.
func (s *State) OwnConfig(scope string) (Config, error) {
	if alwaysHasSettings(scope) {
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
	if err := cmp.Or(json.Unmarshal(encode(old), &fields), json.Unmarshal(encode(u), &fields)); err != nil {
		return nil, err
	}
	if level, named := fields["compatibility"]; named {
		fields["compatibilityLevel"] = level
		delete(fields, "compatibility")
	}
	for _, name := range u.Removed {
		delete(fields, name)
	}
	if scope != "" {
		fields["subject"] = encode(scope)
	}
	record := recordOf(key{Type: configRecord, Subject: scope}, fields)
	if u.SizeBytes() == 0 {
		return []Record{record}, nil
	}
	if len(record.Value) > maxOptionsBytes {
		return nil, Refuse(TooLarge, "the config of %s would have %d bytes, and may have %d",
			describe(scope), len(record.Value), maxOptionsBytes)
	}
	if err := s.checkRoom(u.SizeBytes()); err != nil {
		return nil, err
	}
	return []Record{record}, nil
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
	for _, name := range append([]string{"subject", "compatibilityLevel"}, settingNames...) {
		delete(c.foreign, name)
	}
	ignored := inEffect(c.foreign)
	if c.Level != "" && !slices.Contains(levels, c.Level) {
		ignored = append(ignored, "compatibilityLevel")
		c.Level = ""
	}
	s.configs.Set(scope, c)
	s.countSetting(configRecord, scope, c.SizeBytes())
	if len(ignored) > 0 {
		return trouble(IgnoredSetting, "the config of %.200s has %.200q", describe(scope), strings.Join(ignored, ", "))
	}
	return nil
}
