package schemas

import "fmt"

// Policy is a registry's compatibilityPolicy. Only JSON Schema has a use for it.
type Policy int

const (
	// Strict demands that the reader accepts all that the writer allows.
	Strict Policy = iota
	// Lenient assumes that a writer sends only the properties that it declares, and that a value fits only one branch
	// of a oneOf. It also lets a reader drop an optional property.
	Lenient
)

// Refusal says where and why a reader cannot read a writer.
type Refusal struct {
	Path   string // such as customer.address; "" for the schema as a whole
	Reason string
	Remedy string // may be ""
	// Undecided means that no fault was proved, and that the comparison cannot rule one out.
	Undecided bool
}

// String returns the refusal as a part of a sentence.
func (r *Refusal) String() string {
	text := r.Reason
	if r.Undecided {
		text = "cannot be decided: " + text
	}
	if r.Path != "" {
		text = "at " + shorten(r.Path) + ": " + text
	}
	if r.Remedy != "" {
		text += "; " + r.Remedy
	}
	return text
}

// CanRead returns nil if a reader with one schema can read all that is written with the other, and otherwise the first
// obstacle. BACKWARD asks this with the new schema as the reader, and FORWARD with the new schema as the writer.
func CanRead(reader, writer *Schema, policy Policy) *Refusal {
	switch {
	case reader.kind != writer.kind:
		return otherType(reader, writer)
	case reader.kind == Avro:
		return compareAvro(reader.avro, writer.avro)
	case reader.kind == Protobuf:
		return compareProtobuf(reader.protobuf.file, writer.protobuf.file)
	}
	return compareJSON(reader.json, writer.json, policy)
}

func otherType(reader, writer *Schema) *Refusal {
	return &Refusal{
		Reason: fmt.Sprintf("the reader is %s and the writer is %s", reader.kind, writer.kind),
		Remedy: "use another subject",
	}
}

func tooManySteps() *Refusal {
	return &Refusal{
		Reason:    fmt.Sprintf("the comparison takes more than %d steps", MaxSteps),
		Remedy:    "simplify the schema, or set the compatibility to NONE",
		Undecided: true,
	}
}

// below returns the refusal as seen from one step further up. It leaves r as it is, which a comparison may have kept.
func (r *Refusal) below(step string) *Refusal {
	if r == nil {
		return nil
	}
	out := *r
	out.Path = shorten(step)
	if r.Path != "" {
		out.Path = shorten(step + "." + r.Path)
	}
	return &out
}
