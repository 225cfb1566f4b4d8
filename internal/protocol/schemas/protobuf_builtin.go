package schemas

import (
	_ "embed"
	"maps"
	"strings"

	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// imports has the Protobuf files for which serializers register no reference, each below a line "-- NAME --".
//
//go:embed imports.txt
var imports string

// builtInNames has a line "NAME FILE" for each message, enum and extension of a built-in file. "make docs" writes it.
//
//go:embed builtin_names.txt
var builtInNames string

// builtInFileOf returns the built-in file that defines a full name, or "".
func builtInFileOf(name string) string {
	_, rest, _ := strings.Cut(builtInNames, "\n"+strings.TrimPrefix(name, ".")+" ")
	file, _, _ := strings.Cut(rest, "\n")
	return file
}

// namesIn returns the full names of the messages, enums and extensions of a file.
func namesIn(file protoreflect.FileDescriptor) map[string]bool {
	names := map[string]bool{}
	_ = walk.Descriptors(file, func(d protoreflect.Descriptor) error { // this function has no error
		switch d := d.(type) {
		case protoreflect.MessageDescriptor, protoreflect.EnumDescriptor:
			names[string(d.FullName())] = true
		case protoreflect.FieldDescriptor:
			if d.IsExtension() {
				names[string(d.FullName())] = true
			}
		}
		return nil
	})
	return names
}

// definedNames returns every way to name a message, an enum or an extension of a file or its imports: the full name
// with and without a dot before it, and each of its ends.
func definedNames(file *descriptorpb.FileDescriptorProto, imported linker.Files) map[string]bool {
	full := map[string]bool{}
	seen := map[string]bool{}
	var addImport func(protoreflect.FileDescriptor)
	addImport = func(other protoreflect.FileDescriptor) {
		if seen[other.Path()] {
			return
		}
		seen[other.Path()] = true
		maps.Copy(full, namesIn(other))
		for i := range other.Imports().Len() {
			if further := other.Imports().Get(i); further.IsPublic {
				addImport(further.FileDescriptor)
			}
		}
	}
	for _, other := range imported {
		addImport(other)
	}
	walkDescriptor(file.ProtoReflect(), "", func(part protoreflect.Message, path string) {
		switch part := part.Interface().(type) {
		case *descriptorpb.DescriptorProto, *descriptorpb.EnumDescriptorProto:
		case *descriptorpb.FieldDescriptorProto:
			if part.Extendee == nil {
				return
			}
		default:
			return
		}
		full[strings.TrimPrefix(file.GetPackage()+path, ".")] = true
	})
	defined := map[string]bool{}
	for name := range full {
		defined["."+name] = true
		for more := true; more && !defined[name]; _, name, more = strings.Cut(name, ".") {
			defined[name] = true
		}
	}
	return defined
}

// missingBuiltIns returns the built-in files that a file uses and does not import.
func missingBuiltIns(file *descriptorpb.FileDescriptorProto, imported linker.Files) []string {
	defined := definedNames(file, imported)
	missing := map[string]bool{}
	use := func(name string) {
		if name != "" && !defined[name] && builtInFileOf(name) != "" {
			missing[builtInFileOf(name)] = true
		}
	}
	walkDescriptor(file.ProtoReflect(), "", func(part protoreflect.Message, _ string) {
		switch part := part.Interface().(type) {
		case *descriptorpb.FieldDescriptorProto:
			use(part.GetTypeName())
			use(part.GetExtendee())
		case *descriptorpb.MethodDescriptorProto:
			use(part.GetInputType())
			use(part.GetOutputType())
		case *descriptorpb.UninterpretedOption_NamePart:
			use(part.GetNamePart())
		}
	})
	for _, name := range file.GetDependency() {
		delete(missing, name) // a reference of that name lacks the type, which the linker will say
	}
	return sortedKeys(missing)
}

// qualifyHiddenBuiltIns puts a dot before each built-in name that a part of the file's package hides. Within the package
// io.confluent.shop, protoc takes confluent.field_meta for io.confluent.field_meta, and looks no further.
func qualifyHiddenBuiltIns(file *descriptorpb.FileDescriptorProto, defined map[string]bool) {
	qualify := func(name *string) {
		if name == nil || strings.HasPrefix(*name, ".") || builtInFileOf(*name) == "" {
			return
		}
		first, _, _ := strings.Cut(*name, ".")
		scope, _, hidden := strings.Cut(file.GetPackage()+".", "."+first+".")
		if hidden && !defined["."+scope+"."+*name] {
			*name = "." + *name
		}
	}
	walkDescriptor(file.ProtoReflect(), "", func(part protoreflect.Message, _ string) {
		switch part := part.Interface().(type) {
		case *descriptorpb.FieldDescriptorProto:
			qualify(part.TypeName)
		case *descriptorpb.UninterpretedOption_NamePart:
			qualify(part.NamePart)
		}
	})
}
