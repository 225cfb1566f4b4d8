package registry

import (
	"bytes"
	"encoding/json"
)

// Record is a record of _schemas. One without a value is a tombstone.
type Record struct{ Key, Value []byte }

// The values of keytype.
const (
	schemaRecord        = "SCHEMA"
	configRecord        = "CONFIG"
	modeRecord          = "MODE"
	deleteSubjectRecord = "DELETE_SUBJECT"
	clearSubjectRecord  = "CLEAR_SUBJECT"
	contextRecord       = "CONTEXT"
	noopRecord          = "NOOP"
)

const defaultTenant = "default"

// key is what the key of a record means, however it is spelled.
type key struct {
	Type    string `json:"keytype"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	Context string `json:"context"`
}

func versionKey(subject string, number int32) key {
	return key{Type: schemaRecord, Subject: subject, Version: number}
}

// spelled returns the key byte for byte as Confluent's registry writes it, because compaction compares bytes.
func (k key) spelled() []byte {
	out := append([]byte(`{"keytype":`), encode(k.Type)...)
	switch {
	case k.Type == noopRecord:
	case k.Type == contextRecord:
		out = append(out, `,"tenant":"`+defaultTenant+`","context":`...)
		out = append(out, encode(k.Context)...)
	case k.Subject == "":
		out = append(out, `,"subject":null`...)
	default:
		out = append(out, `,"subject":`...)
		out = append(out, encode(k.Subject)...)
	}
	if k.Type != schemaRecord {
		return append(out, `,"magic":0}`...)
	}
	out = append(out, `,"version":`...)
	out = append(out, encode(k.Version)...)
	return append(out, `,"magic":1}`...)
}

// schemaValue is the value of a SCHEMA record.
type schemaValue struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	ID      int32  `json:"id"`
	MD5     []byte `json:"md5,omitempty"` // the GUID, unless it is the usual one
	Schema
	Deleted bool `json:"deleted"`
}

// modeValue is the value of a MODE record.
type modeValue struct {
	Subject string `json:"subject,omitempty"`
	Mode    Mode   `json:"mode"`
}

// deletionValue is the value of a DELETE_SUBJECT record.
type deletionValue struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"` // the highest that it deletes
}

// contextValue is the value of a CONTEXT record.
type contextValue struct {
	Tenant  string `json:"tenant"`
	Context string `json:"context"`
}

// noopValue is the value of our NOOP records. Other registries do not read it.
type noopValue struct {
	HighestIDs map[string]int32  `json:"highestIds"`          // by context
	EmptiedBy  map[string]string `json:"emptiedBy,omitempty"` // as State.emptiedBy
}

func recordOf[V any](k key, value V) Record { return Record{Key: k.spelled(), Value: encode(value)} }

// record returns the record that stores a version.
func (v *Version) record() Record {
	value := schemaValue{Subject: v.Subject, Version: v.Number, ID: v.ID, Schema: *v.Schema, Deleted: v.Deleted}
	if v.GUID != usualGUID(v.Schema) {
		value.MD5 = v.GUID[:]
	}
	return recordOf(versionKey(v.Subject, v.Number), value)
}

// encode returns JSON without spaces, in which <, > and & stand for themselves.
func encode[V any](value V) []byte {
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	_ = e.Encode(value) // the types of this package have nothing that it refuses
	return bytes.TrimSuffix(out.Bytes(), []byte("\n"))
}
