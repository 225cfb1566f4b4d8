package registry

// Target returns the subject for which a name stands: the one that the config of the name has as its alias, or else
// the name itself. As in Confluent's registry, an alias of the target is not followed.
func (s *State) Target(subject string) string {
	config, _ := s.configs.Get(subject)
	if config.Alias == "" || IsContext(subject) {
		return subject
	}
	return Qualify(ContextOf(subject), config.Alias)
}

// Aliases returns the aliases with a prefix (see HasPrefix), in order, by the subjects that they stand for.
func (s *State) Aliases(prefix string) map[string][]string {
	aliases := map[string][]string{}
	for name := range s.configs.Scan {
		if target := s.Target(name); target != name && HasPrefix(name, prefix) {
			aliases[target] = append(aliases[target], name)
		}
	}
	return aliases
}
