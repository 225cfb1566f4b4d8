package schemas

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// maxProtobufSteps limits the work of linking a schema with its references, which nothing can interrupt. It is about
// two seconds, and allows a message with 5,000 optional fields.
const maxProtobufSteps = 30_000_000

var errTooCostly = fmt.Errorf("%w: it has too many fields together with oneofs, optional fields, reserved numbers, "+
	"extensions, defaults or options; split its largest message", ErrTooLarge)

// protobufCost estimates the steps of the libraries. They search lists from their beginning, such as all fields of a
// message for each of its oneofs. So their time grows with the square of the size, and a limit of bytes is not enough.
// The files must be added after those that they import.
type protobufCost struct {
	steps int
	// The longest lists of all files so far.
	mostFields, mostEnumValues, mostExtensionRanges int
	extensions                                      int
	// mostOptionFields is mostFields as of the last file with extensions. A custom option has no larger message.
	mostOptionFields int
}

// protobufUses counts what one file looks up in the lists of protobufCost.
type protobufUses struct{ extensions, defaults, optionWords int }

// add adds a file, and fails if the schema has become too costly.
func (c *protobufCost) add(file *descriptorpb.FileDescriptorProto) error {
	var uses protobufUses
	walkDescriptor(file.ProtoReflect(), "", func(part protoreflect.Message, _ string) { c.count(part, &uses) })
	if uses.extensions > 0 {
		c.extensions += uses.extensions
		c.mostOptionFields = max(c.mostFields, c.extensions)
	}
	c.steps += uses.extensions * (c.mostExtensionRanges + c.extensions)
	c.steps += uses.defaults * c.mostEnumValues
	c.steps += uses.optionWords * c.mostOptionFields
	if c.steps > maxProtobufSteps {
		return errTooCostly
	}
	return nil
}

func (c *protobufCost) count(part protoreflect.Message, uses *protobufUses) {
	switch part := part.Interface().(type) {
	case *descriptorpb.DescriptorProto:
		fields := len(part.GetField())
		reserved := len(part.GetReservedRange()) + len(part.GetReservedName()) + len(part.GetExtensionRange())
		c.steps += fields*len(part.GetOneofDecl()) + (fields+reserved)*reserved
		c.mostFields = max(c.mostFields, fields)
		c.mostExtensionRanges = max(c.mostExtensionRanges, len(part.GetExtensionRange()))
	case *descriptorpb.EnumDescriptorProto:
		c.steps += (len(part.GetValue()) + len(part.GetReservedName())) * len(part.GetReservedName())
		c.mostEnumValues = max(c.mostEnumValues, len(part.GetValue()))
	case *descriptorpb.FieldDescriptorProto:
		if part.Extendee != nil {
			uses.extensions++
		}
		if part.DefaultValue != nil {
			uses.defaults++
		}
	case *descriptorpb.UninterpretedOption:
		if name := part.GetName(); len(name) == 1 && name[0].GetNamePart() == "default" {
			uses.defaults++
		}
		uses.optionWords += len(part.GetName()) + strings.Count(part.GetAggregateValue(), " ")
	}
}
