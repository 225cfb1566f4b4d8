package schemas

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// protobufComparison compares each pair of messages once.
type protobufComparison struct {
	seen  map[[2]protoreflect.FullName]bool
	steps int
}

func compareProtobuf(reader, writer protoreflect.FileDescriptor) *Refusal {
	if refusal := comparePackages(reader, writer); refusal != nil {
		return refusal
	}
	c := protobufComparison{seen: map[[2]protoreflect.FullName]bool{}}
	return c.declared(reader.Messages(), writer.Messages())
}

func comparePackages(reader, writer protoreflect.FileDescriptor) *Refusal {
	if reader.Package() == writer.Package() {
		return nil
	}
	return &Refusal{
		Reason: fmt.Sprintf("the reader's package is %q and the writer's %q",
			shorten(string(reader.Package())), shorten(string(writer.Package()))),
		Remedy: "keep the package",
	}
}

func messageMissing(written protoreflect.MessageDescriptor) *Refusal {
	return &Refusal{Path: string(written.FullName()), Reason: "the reader lacks this message", Remedy: "keep the message"}
}

// declared compares the messages that a file or a message declares.
func (c *protobufComparison) declared(reader, writer protoreflect.MessageDescriptors) *Refusal {
	byName := map[protoreflect.Name]protoreflect.MessageDescriptor{}
	for i := range reader.Len() {
		byName[reader.Get(i).Name()] = reader.Get(i)
	}
	for i := range writer.Len() {
		written := writer.Get(i)
		if written.IsMapEntry() {
			continue // it is compared with its field
		}
		read := byName[written.Name()]
		if read == nil {
			return messageMissing(written)
		}
		if refusal := c.message(read, written); refusal != nil {
			return refusal
		}
		if refusal := c.declared(read.Messages(), written.Messages()); refusal != nil {
			return refusal
		}
	}
	return nil
}

// fieldsByNumber exists because the compiler's own look-up goes through all fields.
func fieldsByNumber(message protoreflect.MessageDescriptor) map[protoreflect.FieldNumber]protoreflect.FieldDescriptor {
	fields := message.Fields()
	out := make(map[protoreflect.FieldNumber]protoreflect.FieldDescriptor, fields.Len())
	for i := range fields.Len() {
		out[fields.Get(i).Number()] = fields.Get(i)
	}
	return out
}

func (c *protobufComparison) message(reader, writer protoreflect.MessageDescriptor) *Refusal {
	pair := [2]protoreflect.FullName{reader.FullName(), writer.FullName()}
	if c.seen[pair] {
		return nil
	}
	c.seen[pair] = true
	c.steps += 1 + reader.Fields().Len() + writer.Fields().Len()
	if c.steps > MaxSteps {
		return tooManySteps()
	}
	if refusal := compareRemoved(reader, writer); refusal != nil {
		return refusal
	}
	if refusal := compareOneofs(reader, writer); refusal != nil {
		return refusal
	}
	writerFields := fieldsByNumber(writer)
	for i := range reader.Fields().Len() {
		read := reader.Fields().Get(i)
		written := writerFields[read.Number()]
		if isRequired(read) && (written == nil || !isRequired(written)) {
			return requiredMissing(read)
		}
		if written == nil {
			continue
		}
		refusal := compareFields(read, written)
		if refusal == nil && read.Message() != nil {
			refusal = c.message(read.Message(), written.Message())
		}
		if refusal != nil {
			return refusal
		}
	}
	return nil
}

func isRequired(field protoreflect.FieldDescriptor) bool {
	return field.Cardinality() == protoreflect.Required
}

func requiredMissing(read protoreflect.FieldDescriptor) *Refusal {
	return atField(read, "the reader requires this field, and the writer does not", "make it optional")
}

func atField(field protoreflect.FieldDescriptor, reason, remedy string) *Refusal {
	return &Refusal{Path: string(field.FullName()), Reason: reason, Remedy: remedy}
}

// oneofName returns the name of the field's oneof, or "". The oneof behind "optional" does not count.
func oneofName(field protoreflect.FieldDescriptor) protoreflect.Name {
	if field == nil || field.ContainingOneof() == nil || field.ContainingOneof().IsSynthetic() {
		return ""
	}
	return field.ContainingOneof().Name()
}

func oneofNames(message protoreflect.MessageDescriptor) map[protoreflect.Name]bool {
	names := map[protoreflect.Name]bool{}
	for i := range message.Fields().Len() {
		if name := oneofName(message.Fields().Get(i)); name != "" {
			names[name] = true
		}
	}
	return names
}

// compareRemoved looks for fields of the writer that the reader may not drop.
func compareRemoved(reader, writer protoreflect.MessageDescriptor) *Refusal {
	readerFields := fieldsByNumber(reader)
	readerOneofs := oneofNames(reader)
	// A oneof that has got another name is still the same one.
	for i := range writer.Fields().Len() {
		written := writer.Fields().Get(i)
		if oneofName(written) != "" && oneofName(readerFields[written.Number()]) != "" {
			readerOneofs[oneofName(written)] = true
		}
	}
	for i := range writer.Fields().Len() {
		written := writer.Fields().Get(i)
		read := readerFields[written.Number()]
		if read == nil && isRequired(written) {
			return atField(written, "the writer requires this field, and the reader lacks it", "keep the field")
		}
		if read == nil && readerOneofs[oneofName(written)] {
			return atField(written, "the reader's oneof lacks this field, and would seem not to be set", "keep the field")
		}
	}
	return nil
}

// compareOneofs looks for fields that a writer can set together, and of which the reader would keep only one.
func compareOneofs(reader, writer protoreflect.MessageDescriptor) *Refusal {
	writerFields := fieldsByNumber(writer)
	writerOneofs := oneofNames(writer)
	first := map[protoreflect.Name]protoreflect.FieldDescriptor{} // of the writer, for each oneof of the reader
	for i := range reader.Fields().Len() {
		read := reader.Fields().Get(i)
		oneof := oneofName(read)
		written := writerFields[read.Number()]
		if oneof == "" || written == nil || oneofName(written) == oneof {
			continue
		}
		other := first[oneof]
		together := other != nil && (oneofName(written) == "" || oneofName(written) != oneofName(other))
		if together || writerOneofs[oneof] {
			return movedIntoOneof(read)
		}
		first[oneof] = written
	}
	return nil
}

func movedIntoOneof(read protoreflect.FieldDescriptor) *Refusal {
	return atField(read, "the writer can set this field together with another of the reader's oneof, and one would be lost",
		"leave it outside the oneof")
}

// compareFields compares two fields of one number, but not what lies in their messages.
func compareFields(read, written protoreflect.FieldDescriptor) *Refusal {
	const remedy = "give the new field a new number"
	group := wireGroup(read.Kind())
	same := group == wireGroup(written.Kind())
	if same && read.Message() != nil && !read.IsMap() && !written.IsMap() {
		same = nameInPackage(read.Message()) == nameInPackage(written.Message())
	}
	if !same {
		return atField(read, fmt.Sprintf("the reader's %s cannot hold the writer's %s", typeName(read), typeName(written)), remedy)
	}
	isNumber := read.Message() == nil && group != protoreflect.BytesKind
	if isNumber && read.IsList() != written.IsList() {
		return atField(read, "the number is repeated in only one of the schemas", remedy)
	}
	return nil
}

// nameInPackage leaves the package out, because an imported message may move to another one.
func nameInPackage(message protoreflect.MessageDescriptor) string {
	return strings.TrimPrefix(string(message.FullName()), string(message.ParentFile().Package())+".")
}

func typeName(field protoreflect.FieldDescriptor) string {
	if field.Kind() == protoreflect.GroupKind {
		return "group " + shorten(string(field.Message().FullName()))
	}
	if field.Message() != nil {
		return shorten(string(field.Message().FullName()))
	}
	return field.Kind().String()
}

// wireGroup returns one kind for all that are written in the same way.
func wireGroup(kind protoreflect.Kind) protoreflect.Kind {
	switch kind {
	case protoreflect.Int32Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.BoolKind, protoreflect.EnumKind:
		return protoreflect.Int64Kind
	case protoreflect.Sint32Kind:
		return protoreflect.Sint64Kind
	case protoreflect.Sfixed32Kind:
		return protoreflect.Fixed32Kind
	case protoreflect.Sfixed64Kind:
		return protoreflect.Fixed64Kind
	case protoreflect.StringKind:
		return protoreflect.BytesKind
	default:
		return kind
	}
}
