package schemas

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Confluent's registry and its Java serializers read Protobuf with a parser that links nothing. So they write and store
// texts that protoc refuses, and records exist that only such a text describes. This file reads their dialect:
//
//   - A map is a repeated field and a nested message with "option map_entry = true".
//   - A built-in file, such as confluent/meta.proto or google/protobuf/timestamp.proto, needs no import, and its names
//     are found also within a package such as io.confluent.shop.
//   - An option need not be defined.
//   - Two enums of one scope may have a value of the same name.
//   - Two fields may have the same JSON name, as user_id and userId do.
//   - A file of an edition has lost its first line and is read as proto2, but still has the option "features".
//   - The serializer for Go writes an infinite default as +Inf or -Inf.
//
// A text is read in this way only if protoc's rules refuse it. The descriptor is then repaired and linked without its
// syntax tree, so errors of that step have no line.

// toleratedErrors are parts of the library's messages about what the dialect allows.
var toleratedErrors = []string{
	"map_entry option should not be set explicitly", "JSON name", "camel-case name", "may only be used with editions",
}

var infiniteDefault = regexp.MustCompile(`([\[ ]default = )(?:\+|(-))Inf([,\]])`)

// withUsualInfinity spells infinite defaults as the grammar of Protobuf has them.
func withUsualInfinity(text string) string {
	return infiniteDefault.ReplaceAllString(text, "${1}${2}inf${3}")
}

// tolerating runs a check of the library, and returns its first error that the dialect does not allow.
func tolerating(check func(*reporter.Handler)) (first error) {
	note := func(err reporter.ErrorWithPos) error {
		says := func(words string) bool { return strings.Contains(err.Unwrap().Error(), words) }
		if slices.ContainsFunc(toleratedErrors, says) {
			return nil
		}
		first = err
		return err
	}
	check(reporter.NewHandler(reporter.NewReporter(note, nil)))
	return first
}

// linkDialect links a file that has been parsed without validation.
func (c *protobufCompiler) linkDialect(tree *ast.FileNode, descriptor *descriptorpb.FileDescriptorProto) (linker.Result, error) {
	validate := func(h *reporter.Handler) { _, _ = parser.ResultFromAST(tree, true, h) } // h gets every error
	if err := tolerating(validate); err != nil {
		return nil, withLine(err)
	}
	markMapEntries(descriptor.GetMessageType())
	imported, err := c.importAll(descriptor.GetDependency())
	if err != nil {
		return nil, err
	}
	descriptor.Dependency = append(descriptor.Dependency, missingBuiltIns(descriptor, imported)...)
	if imported, err = c.importAll(descriptor.GetDependency()); err != nil {
		return nil, err
	}
	defined := definedNames(descriptor, imported)
	qualifyHiddenBuiltIns(descriptor, defined)
	c.takeOptions(descriptor, func(option *descriptorpb.UninterpretedOption) bool {
		if first, _, _ := strings.Cut(optionName(option), "."); first == "features" && descriptor.Edition == nil {
			return true
		}
		return slices.ContainsFunc(option.GetName(), func(part *descriptorpb.UninterpretedOption_NamePart) bool {
			return part.GetIsExtension() && !defined[part.GetNamePart()]
		})
	})
	restoreNames := c.renameRepeatedEnumValues(descriptor)
	file, err := linker.Link(parser.ResultWithoutAST(descriptor), imported, &c.symbols, reporter.NewHandler(nil))
	if err != nil {
		return nil, withLine(err)
	}
	restoreNames()
	if _, err := options.InterpretOptionsLenient(file); err != nil {
		return nil, withLine(err)
	}
	c.takeOptions(descriptor, func(*descriptorpb.UninterpretedOption) bool { return true })
	if err := tolerating(func(h *reporter.Handler) { _ = file.ValidateOptions(h, &c.symbols) }); err != nil {
		return nil, withLine(err)
	}
	return file, nil
}

// markMapEntries gives the messages with "option map_entry = true" the form that a map field gives them. One that is
// not shaped or used like an entry becomes an ordinary message, which is the same on the wire.
func markMapEntries(messages []*descriptorpb.DescriptorProto) {
	for _, message := range messages {
		takeMapEntryOption(message) // a message of the first level cannot be an entry
		users := map[string][]*descriptorpb.FieldDescriptorProto{}
		for _, field := range message.GetField() {
			typeName := field.GetTypeName()
			shortName := typeName[strings.LastIndexByte(typeName, '.')+1:]
			users[shortName] = append(users[shortName], field)
		}
		for _, nested := range message.GetNestedType() {
			if takeMapEntryOption(nested) && isMapEntry(nested, users[nested.GetName()]) {
				nested.Options = &descriptorpb.MessageOptions{MapEntry: proto.Bool(true)}
				nested.OneofDecl = nil // those of "optional"
				for _, field := range nested.GetField() {
					field.OneofIndex = nil
					field.Proto3Optional = nil
				}
			}
		}
		markMapEntries(message.GetNestedType())
	}
}

// takeMapEntryOption removes the option map_entry as a text has it, and reports whether it was true.
func takeMapEntryOption(message *descriptorpb.DescriptorProto) (isTrue bool) {
	if message.Options == nil {
		return false
	}
	message.Options.UninterpretedOption = slices.DeleteFunc(message.Options.UninterpretedOption,
		func(option *descriptorpb.UninterpretedOption) bool {
			found := optionName(option) == "map_entry"
			isTrue = isTrue || found && option.GetIdentifierValue() == "true"
			return found
		})
	return isTrue
}

func isMapEntry(entry *descriptorpb.DescriptorProto, users []*descriptorpb.FieldDescriptorProto) bool {
	const repeated = descriptorpb.FieldDescriptorProto_LABEL_REPEATED
	fields := entry.GetField()
	if len(users) != 1 || users[0].GetLabel() != repeated || len(fields) != 2 {
		return false
	}
	for i, name := range []string{"key", "value"} {
		isOptional := fields[i].GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL
		if fields[i].GetName() != name || int(fields[i].GetNumber()) != i+1 || !isOptional {
			return false
		}
	}
	switch fields[0].GetType() {
	case descriptorpb.FieldDescriptorProto_TYPE_DOUBLE, // also that of a field whose type is a name
		descriptorpb.FieldDescriptorProto_TYPE_FLOAT, descriptorpb.FieldDescriptorProto_TYPE_BYTES:
		return false
	default:
	}
	return entry.GetName() == mapEntryName(users[0].GetName())
}

// mapEntryName returns the name that protoc gives the entries of a map field.
func mapEntryName(field string) string {
	var name strings.Builder
	for word := range strings.SplitSeq(field, "_") {
		if word != "" {
			name.WriteString(strings.ToUpper(word[:1]) + word[1:])
		}
	}
	return name.String() + "Entry"
}

func optionName(option *descriptorpb.UninterpretedOption) string {
	var parts []string
	for _, part := range option.GetName() {
		if part.GetIsExtension() {
			parts = append(parts, "("+strings.TrimPrefix(part.GetNamePart(), ".")+")")
		} else {
			parts = append(parts, part.GetNamePart())
		}
	}
	return strings.Join(parts, ".")
}

// takeOptions removes some of the options that are not interpreted, because no client can load a descriptor that has
// them. They stay in the text, and go into unknownOptions, so that a change of one makes a new version.
func (c *protobufCompiler) takeOptions(file *descriptorpb.FileDescriptorProto, take func(*descriptorpb.UninterpretedOption) bool) {
	walkDescriptor(file.ProtoReflect(), "", func(part protoreflect.Message, path string) {
		holder := part.Descriptor().Fields().ByName("options")
		if holder == nil || !part.Has(holder) {
			return
		}
		all := part.Mutable(holder).Message()
		list := all.Mutable(all.Descriptor().Fields().ByName("uninterpreted_option")).List()
		kept := 0
		for i := range list.Len() {
			option := list.Get(i).Message().Interface().(*descriptorpb.UninterpretedOption)
			if !take(option) {
				list.Set(kept, list.Get(i))
				kept++
				continue
			}
			if file.GetName() == mainFile {
				encoded, _ := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(option)
				c.unknownOptions = append(c.unknownOptions, fmt.Sprintf("%s %q", path, encoded))
			}
		}
		list.Truncate(kept)
		clearEmptyOptions(part, path)
	})
}

// renameRepeatedEnumValues gives a value of an enum another name if its scope has that name already. Protobuf puts
// the values beside their enum and not into it, so the linker would refuse them. It returns the function that puts
// the names back.
func (c *protobufCompiler) renameRepeatedEnumValues(file *descriptorpb.FileDescriptorProto) (restore func()) {
	renamed := map[*descriptorpb.EnumValueDescriptorProto]string{}
	walkDescriptor(file.ProtoReflect(), "", func(part protoreflect.Message, path string) {
		enum, isEnum := part.Interface().(*descriptorpb.EnumDescriptorProto)
		if !isEnum {
			return
		}
		scope := file.GetPackage() + strings.TrimSuffix(path, enum.GetName())
		for _, value := range enum.GetValue() {
			name := value.GetName()
			if c.enumValues[scope+name] {
				renamed[value] = name
				value.Name = proto.String(enum.GetName() + "__" + name)
			}
			c.enumValues[scope+name] = true
		}
	})
	return func() {
		for value, name := range renamed {
			value.Name = proto.String(name)
		}
	}
}

// walkDescriptor visits a part of a descriptor and all parts within it. path has the names from the file down to the
// visited part, each after a dot.
func walkDescriptor(part protoreflect.Message, path string, visit func(part protoreflect.Message, path string)) {
	_, isFile := part.Interface().(*descriptorpb.FileDescriptorProto)
	if named, hasName := part.Interface().(interface{ GetName() string }); hasName && !isFile {
		path += "." + named.GetName()
	}
	visit(part, path)
	fields := part.Descriptor().Fields()
	for n := range fields.Len() {
		field := fields.Get(n)
		switch {
		case field.Message() == nil || field.IsMap() || !part.Has(field):
		case field.IsList():
			list := part.Get(field).List()
			for i := range list.Len() {
				walkDescriptor(list.Get(i).Message(), path, visit)
			}
		default:
			walkDescriptor(part.Get(field).Message(), path, visit)
		}
	}
}
