package registry

import (
	"cmp"
	"encoding/json"
	"strings"
)

// Mode says which changes a scope takes.
type Mode string

// The modes.
const (
	ReadWrite Mode = "READWRITE"
	ReadOnly  Mode = "READONLY"
	// ReadOnlyOverride is ReadOnly. Despite its name, Confluent's registry lets the mode of a subject win over it too.
	ReadOnlyOverride Mode = "READONLY_OVERRIDE"
	// Import takes schemas with the ids and versions that they have in another registry.
	Import Mode = "IMPORT"
)

func (m Mode) known() bool {
	return m == ReadWrite || m == ReadOnly || m == ReadOnlyOverride || m == Import
}

// ParseMode reads the body of a request that sets a mode. It returns "" for the mode null, which removes the mode.
func ParseMode(body []byte) (Mode, error) {
	var value modeValue
	var fields map[string]json.RawMessage
	if err := cmp.Or(decodeBody(body, &value), decodeBody(body, &fields)); err != nil {
		return "", err
	}
	if string(fields["mode"]) == "null" {
		return "", nil
	}
	mode := Mode(strings.ToUpper(string(value.Mode)))
	if !mode.known() {
		return "", Refuse(InvalidMode, "the mode is %.40q, and must be READWRITE, READONLY or IMPORT", value.Mode)
	}
	return mode, nil
}

// scopesOf returns a scope and those from which it inherits, the nearest first.
func scopesOf(scope string) [3]string {
	return [...]string{scope, Qualify(ContextOf(scope), ""), globalScope}
}

// Mode returns the mode that is in force in a scope.
func (s *State) Mode(scope string) Mode {
	for _, from := range scopesOf(scope) {
		if mode, ok := s.modes.Get(from); ok {
			return mode
		}
	}
	return ReadWrite
}

// alwaysHasSettings is true of the two scopes that answer with the defaults while nothing is set for them.
func alwaysHasSettings(scope string) bool { return scope == "" || scope == globalScope }

// OwnMode returns the mode that is set for a scope itself.
func (s *State) OwnMode(scope string) (Mode, error) {
	if _, ok := s.modes.Get(scope); !ok && !alwaysHasSettings(scope) {
		return "", Refuse(ModeNotSet, "%s has no mode of its own", describe(scope))
	}
	return s.Mode(scope), nil
}

func (s *State) checkWritable(scope string) error {
	if mode := s.Mode(scope); mode == ReadOnly || mode == ReadOnlyOverride {
		return Refuse(NotPermitted, "%s is in mode %s; set its mode to READWRITE to change it", describe(scope), mode)
	}
	return nil
}

func describe(scope string) string {
	switch {
	case scope == "":
		return "the registry"
	case IsContext(scope):
		return "context " + string(encode(ContextOf(scope)))
	}
	return "subject " + string(encode(scope))
}

// SetMode decides on a new mode. Without force, an import begins only in a scope that has no live version. The
// mode "" lets the scope inherit its mode again.
func (s *State) SetMode(scope string, mode Mode, force bool) ([]Record, error) {
	if mode == "" {
		return s.dropMode(scope), nil
	}
	if err := s.checkSetting(scope); err != nil {
		return nil, err
	}
	if mode == Import && !force && s.Mode(scope) != Import {
		for v := range s.inScope(scope) {
			if !v.Deleted {
				return nil, Refuse(NotPermitted, "%s has schemas; to import all the same, add ?force=true", describe(scope))
			}
		}
	}
	return []Record{recordOf(key{Type: modeRecord, Subject: scope}, modeValue{scope, mode})}, nil
}

// DeleteMode decides to let a scope inherit its mode again. It also returns the mode that the scope had.
func (s *State) DeleteMode(scope string) (Mode, []Record, error) {
	if _, ok := s.modes.Get(scope); ok {
		return s.Mode(scope), s.dropMode(scope), nil
	}
	if !IsContext(scope) {
		return "", nil, noSubject(scope)
	}
	return s.Mode(scope), nil, nil
}

// dropMode returns the records that remove the mode of a scope, or nothing if the scope has none.
func (s *State) dropMode(scope string) []Record {
	if _, ok := s.modes.Get(scope); !ok {
		return nil
	}
	return s.tombstones(key{Type: modeRecord, Subject: scope})
}

// DeleteModesWithin decides to remove the modes of all subjects of a whole context, and returns these subjects. For a
// scope that is a subject, it returns nothing.
func (s *State) DeleteModesWithin(scope string) (subjects []string, records []Record) {
	for subject := range s.modes.Scan {
		if !IsContext(subject) && Qualify(ContextOf(subject), "") == scope {
			subjects = append(subjects, subject)
			records = append(records, s.dropMode(subject)...)
		}
	}
	return subjects, records
}

// checkSetting refuses a config or a mode that cannot be stored. A full registry still takes those of contexts and
// subjects that have schemas, or one that is READONLY could never be emptied.
func (s *State) checkSetting(scope string) error {
	if err := checkScope(scope); err != nil {
		return err
	}
	if scope == "" || First(s.inScope(scope)) != nil {
		return nil
	}
	return s.checkRoom(settingBytes(scope))
}

func (s *State) replayMode(scope string, encoded []byte) (found *Trouble) {
	if _, had := s.modes.Delete(scope); had {
		s.uncountSetting(modeRecord, scope)
	}
	if len(encoded) == 0 {
		return nil
	}
	var value modeValue
	if err := json.Unmarshal(encoded, &value); err != nil {
		return trouble(UnknownRecord, "the mode of %.200s: %v", describe(scope), err)
	}
	if value.Mode == "" {
		return nil
	}
	if !value.Mode.known() {
		found = trouble(IgnoredSetting, "%.200s has the mode %.40q, and counts as READONLY", describe(scope), value.Mode)
		value.Mode = ReadOnly
	}
	s.modes.Set(scope, value.Mode)
	s.countSetting(modeRecord, scope, 0)
	return found
}
