package registry

import (
	"fmt"
	"slices"
)

// DeleteVersion decides on the deletion of one version, and returns it. Only a soft-deleted version can be deleted
// permanently.
func (s *State) DeleteVersion(subject string, number int32, permanent bool) (*Version, []Record, error) {
	filter := WithDeleted
	if number == Latest && !permanent {
		filter = Live
	}
	v, err := s.Version(subject, number, filter)
	switch {
	case err != nil:
		return nil, nil, err
	case v.Deleted && !permanent:
		return nil, nil, Refuse(VersionSoftDeleted, "version %d of subject %q is soft-deleted already; "+
			"add ?permanent=true to delete it for good", v.Number, subject)
	case !v.Deleted && permanent:
		return nil, nil, Refuse(VersionNotSoftDeleted, "version %d of subject %q must be soft-deleted first; "+
			"send the request without ?permanent=true", v.Number, subject)
	}
	records, err := s.beginDeletion([]*Version{v}, permanent)
	if err != nil || permanent {
		return v, records, err
	}
	return v, append(records, v.softDeleted().record()), nil
}

// DeleteSubject decides on the deletion of all versions of a subject, and returns them.
func (s *State) DeleteSubject(subject string, permanent bool) ([]*Version, []Record, error) {
	all, err := s.Versions(subject, WithDeleted)
	if err != nil {
		return nil, nil, err
	}
	live, _ := s.Versions(subject, Live)
	switch {
	case len(live) == 0 && !permanent:
		return nil, nil, Refuse(SubjectSoftDeleted, "subject %q is soft-deleted already; "+
			"add ?permanent=true to delete it for good", subject)
	case len(live) > 0 && permanent:
		return nil, nil, Refuse(SubjectNotSoftDeleted, "subject %q must be soft-deleted first; "+
			"send the request without ?permanent=true", subject)
	case permanent:
		records, err := s.beginDeletion(all, true)
		return all, records, err
	}
	records, err := s.beginDeletion(live, false)
	if err != nil {
		return nil, nil, err
	}
	// Compaction replaces the subject's last deletion by this one, so it also covers what that one has deleted.
	upTo := deletionValue{subject, all[len(all)-1].Number}
	return live, append(records, recordOf(key{Type: deleteSubjectRecord, Subject: subject}, upTo)), nil
}

// beginDeletion checks that some versions of one subject may go, which are in order. It returns all records of a
// permanent deletion, or those that come first in a soft one.
func (s *State) beginDeletion(versions []*Version, permanent bool) ([]Record, error) {
	subject := versions[0].Subject
	if err := s.checkWritable(subject); err != nil {
		return nil, err
	}
	ids := map[int32]bool{}
	for _, v := range versions {
		ids[v.ID] = true
		// The id of a soft-deleted version still answers, so its references must too.
		for from := range s.Referrers(subject, v.Number) {
			_, goesToo := slices.BinarySearchFunc(versions, from, compareVersions)
			if !goesToo && (permanent || !from.Deleted) {
				return nil, &Error{Code: ReferenceExists, Referrer: from, Message: fmt.Sprintf(
					"the schema with id %d refers to version %d of subject %q, and must first be deleted in the same way",
					from.ID, v.Number, subject)}
			}
		}
	}
	var records []Record
	for _, h := range s.hidden.Scan {
		if h.Subject == subject || ids[h.ID] && h.context == versions[0].context {
			records = append(records, s.tombstones(versionKey(h.Subject, h.Number))...)
		}
	}
	if !permanent {
		return records, nil
	}
	records = append(records, recordOf(key{Type: noopRecord}, s.historyWithout(versions)))
	for _, v := range versions {
		records = append(records, s.tombstones(versionKey(subject, v.Number))...)
	}
	if all, _ := s.Versions(subject, WithDeleted); len(all) == len(versions) {
		records = append(records, s.dropSettings(subject)...)
	}
	return records, nil
}

// dropSettings returns the records that remove the config and the mode of a subject whose last version is deleted
// permanently. As in Confluent's registry, a soft deletion keeps both.
func (s *State) dropSettings(subject string) (records []Record) {
	if _, ok := s.configs.Get(subject); ok {
		records = s.tombstones(key{Type: configRecord, Subject: subject})
	}
	return append(records, s.dropMode(subject)...)
}

// DeleteContext decides to take an empty context off the list. Its ids stay taken.
func (s *State) DeleteContext(context string) ([]Record, error) {
	if context == DefaultContext || First(s.inScope(Qualify(context, ""))) != nil {
		return nil, Refuse(ContextNotEmpty, "context %q has subjects, or is the default one", context)
	}
	if _, ok := s.contexts.Get(context); !ok {
		return nil, nil
	}
	return s.tombstones(key{Type: contextRecord, Context: context}), nil
}
