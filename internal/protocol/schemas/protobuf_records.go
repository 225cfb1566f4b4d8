package schemas

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// ProtobufMessage returns the message that data begins by naming, and the rest of the data. The name is a count and
// that many indexes, from the first level of the file down. A count of 0 stands for the first message.
func ProtobufMessage(file protoreflect.FileDescriptor, data []byte) (protoreflect.MessageDescriptor, []byte, error) {
	count, n := binary.Varint(data)
	if n <= 0 || count < 0 || count > MaxDepth {
		return nil, nil, errors.New("the data names no message")
	}
	data = data[n:]
	list := file.Messages()
	var found protoreflect.MessageDescriptor
	for range max(1, count) {
		var index int64
		if count > 0 {
			index, n = binary.Varint(data)
			data = data[max(0, n):]
		}
		found = messageAt(list, index)
		if n <= 0 || found == nil {
			return nil, nil, fmt.Errorf("it has no message with the index %d", index)
		}
		list = found.Messages()
	}
	return found, data, nil
}

// messageAt returns nil if there is no such message. A map field declares a nested message for its entries. Python's
// serializer counts those, and JavaScript's does not. No record is an entry, so an index that leads to one was counted
// in the second way.
func messageAt(list protoreflect.MessageDescriptors, index int64) protoreflect.MessageDescriptor {
	if index < 0 || index >= int64(list.Len()) {
		return nil
	}
	if found := list.Get(int(index)); !found.IsMapEntry() {
		return found
	}
	for i := range list.Len() {
		if list.Get(i).IsMapEntry() {
			continue
		}
		if index == 0 {
			return list.Get(i)
		}
		index--
	}
	return nil
}

// protobufWalk applies the rules of a comparison only to the fields that a record has.
type protobufWalk struct {
	matches map[[2]protoreflect.FullName]protobufMatch
}

// protobufMatch is how a reader takes one message of a writer.
type protobufMatch struct {
	fields   map[protowire.Number]protobufField
	required []protoreflect.FieldDescriptor
}

type protobufField struct {
	read, written protoreflect.FieldDescriptor
	refusal       *Refusal
}

func checkProtobufRecords(reader, writer protoreflect.FileDescriptor) RecordCheck {
	if refusal := comparePackages(reader, writer); refusal != nil {
		return always(refusal)
	}
	declared := map[protoreflect.FullName]protoreflect.MessageDescriptor{}
	addMessages(declared, reader.Messages())
	w := protobufWalk{matches: map[[2]protoreflect.FullName]protobufMatch{}}
	return func(data []byte) *Refusal {
		written, data, err := ProtobufMessage(writer, data)
		if err != nil {
			return malformedData()
		}
		read := declared[written.FullName()]
		if read == nil {
			return messageMissing(written)
		}
		return w.message(read, written, data, 0)
	}
}

func addMessages(to map[protoreflect.FullName]protoreflect.MessageDescriptor, list protoreflect.MessageDescriptors) {
	for i := range list.Len() {
		to[list.Get(i).FullName()] = list.Get(i)
		addMessages(to, list.Get(i).Messages())
	}
}

func (w *protobufWalk) match(reader, writer protoreflect.MessageDescriptor) protobufMatch {
	pair := [2]protoreflect.FullName{reader.FullName(), writer.FullName()}
	m, known := w.matches[pair]
	if known {
		return m
	}
	m.fields = map[protowire.Number]protobufField{}
	readerFields := fieldsByNumber(reader)
	for _, number := range sortedKeys(readerFields) {
		if isRequired(readerFields[number]) {
			m.required = append(m.required, readerFields[number])
		}
	}
	for number, written := range fieldsByNumber(writer) {
		field := protobufField{read: readerFields[number], written: written}
		if field.read == nil {
			continue
		}
		// On the wire, the name of a message does not count, and one number is a list of one.
		sameGroup := wireGroup(field.read.Kind()) == wireGroup(written.Kind())
		if !sameGroup || written.Message() == nil && written.IsList() {
			field.refusal = compareFields(field.read, written)
		}
		m.fields[number] = field
	}
	w.matches[pair] = m
	return m
}

func (w *protobufWalk) message(reader, writer protoreflect.MessageDescriptor, data []byte, depth int) *Refusal {
	if depth > maxDataDepth {
		return dataTooDeep()
	}
	m := w.match(reader, writer)
	missing := slices.Clone(m.required)
	var inOneofs []protobufField // the first that the record has of each oneof of the reader
	for len(data) > 0 {
		number, wireType, size := protowire.ConsumeField(data)
		if size < 0 {
			return malformedData()
		}
		encoded := data[:size]
		data = data[size:]
		field, known := m.fields[number]
		if !known {
			continue
		}
		if field.refusal != nil {
			return field.refusal
		}
		missing = slices.DeleteFunc(missing, func(f protoreflect.FieldDescriptor) bool { return f.Number() == number })
		if oneof := oneofName(field.read); oneof != "" {
			at := slices.IndexFunc(inOneofs, func(f protobufField) bool { return oneofName(f.read) == oneof })
			if at < 0 {
				inOneofs = append(inOneofs, field)
			} else if inOneofs[at].read.Number() != number {
				return movedIntoOneof(field.read)
			}
		}
		if field.read.Message() != nil && wireType == protowire.BytesType {
			_, _, tagSize := protowire.ConsumeTag(encoded)
			inner, _ := protowire.ConsumeBytes(encoded[tagSize:])
			if refusal := w.message(field.read.Message(), field.written.Message(), inner, depth+1); refusal != nil {
				return refusal
			}
		}
	}
	if len(missing) > 0 {
		return requiredMissing(missing[0])
	}
	return nil
}
