package schemas

import "fmt"

// RecordCheck tells, record by record, whether a reader can read what a writer has written. CanRead asks that about
// all that the writer could write. But a reader that lacks an enum's symbol, for example, fails only on the records
// that have it.
//
// data is a key or a value without the schema's id. For Protobuf it begins with the indexes of its message. A
// RecordCheck must not be used concurrently.
type RecordCheck func(data []byte) *Refusal

// maxDataDepth bounds the values within each other in a record. The data of a recursive schema has no limit of its own.
const maxDataDepth = 10 * MaxDepth

// CheckRecords returns the check for one writer. writer is nil for records that name no schema, which only JSON Schema
// can do without.
func CheckRecords(reader, writer *Schema) RecordCheck {
	switch {
	case writer == nil && reader.kind != JSON:
		return always(&Refusal{Reason: "the data names no schema"})
	case writer != nil && writer.kind != reader.kind:
		return always(otherType(reader, writer))
	case reader.kind == Avro:
		return checkAvroRecords(reader.avro, writer.avro)
	case reader.kind == Protobuf:
		return checkProtobufRecords(reader.protobuf.file, writer.protobuf.file)
	}
	validator, err := reader.Validator()
	if err != nil {
		return always(&Refusal{Reason: shorten(err.Error()), Undecided: true})
	}
	return func(data []byte) *Refusal {
		if err := validator.Validate(data); err != nil {
			return &Refusal{Reason: err.Error()}
		}
		return nil
	}
}

func always(r *Refusal) RecordCheck { return func([]byte) *Refusal { return r } }

func malformedData() *Refusal {
	return &Refusal{Reason: "the data does not fit the schema that it names"}
}

func dataTooDeep() *Refusal {
	return &Refusal{Reason: fmt.Sprintf("the data is nested more than %d levels deep", maxDataDepth), Undecided: true}
}
