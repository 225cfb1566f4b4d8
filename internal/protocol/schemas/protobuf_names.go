package schemas

import (
	"fmt"

	"google.golang.org/protobuf/types/descriptorpb"
)

// maxProtobufNameBytes limits a name, together with those of the package and the messages around it. The libraries
// keep the full name of every field, so one long name would be in memory many thousand times.
const maxProtobufNameBytes = 1000

var errLongName = fmt.Errorf("a name has more than %d bytes with its package and the messages around it",
	maxProtobufNameBytes)

// checkProtobufNames refuses a file in which something that has parts has too long a name.
func checkProtobufNames(file *descriptorpb.FileDescriptorProto) error {
	longest := max(longestMessage(file.GetMessageType()), longestName(file.GetEnumType()), longestName(file.GetService()))
	if len(file.GetPackage())+longest > maxProtobufNameBytes {
		return errLongName
	}
	return nil
}

func longestMessage(messages []*descriptorpb.DescriptorProto) (sizeBytes int) {
	for _, message := range messages {
		inner := max(longestMessage(message.GetNestedType()), longestName(message.GetEnumType()))
		sizeBytes = max(sizeBytes, len(message.GetName())+inner)
	}
	return sizeBytes
}

func longestName[T interface{ GetName() string }](all []T) (sizeBytes int) {
	for _, one := range all {
		sizeBytes = max(sizeBytes, len(one.GetName()))
	}
	return sizeBytes
}

func isWordByte(b byte) bool {
	return b == '_' || 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' || '0' <= b && b <= '9'
}
